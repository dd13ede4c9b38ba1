/** Updates records: read, decide, and write unless something else wrote first. */

import { utf8 } from "../../base/bytes.ts";
import type { AgentError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports.ts";
import { sleep } from "../../base/sleep.ts";
import type { KvClient } from "../../store/state/kv.ts";
import type { KeyValue } from "../../store/state/wire/messages.ts";
import { decodeRecord, type RecordKey, RecordWrite, type Versioned } from "./core/record.ts";
import { ServiceError } from "./core/service-error.ts";

/** `local` reads this server's copy, which needs no quorum and may be stale. */
export type Consistency = "linearizable" | "local";

export interface RecordWriter<Write extends RecordWrite = RecordWrite> {
  readonly clock: Clock;
  /** No attempt starts once it has aborted. */
  readonly signal?: AbortSignal;
  begin(): Write;
  /** False if a comparison failed. */
  commit(write: Write): Promise<boolean>;
  /** The error after the last attempt. Nothing was written. */
  notWritten(): AgentError;
}

const attemptsMax = 40;
/** Time for an agent's copy of the registry to show the other write. */
const conflictMs = 50;

/** Commits what `decide` adds to the write, and calls it again after a conflict. A KvError is not retried, as its outcome may be unknown. */
export async function updateRecords<Write extends RecordWrite, Result>(
  writer: RecordWriter<Write>,
  decide: (write: Write) => Result | Promise<Result>,
): Promise<Result> {
  for (let attempt = 0; attempt < attemptsMax && !writer.signal?.aborted; attempt++) {
    const write = writer.begin();
    const result = await decide(write);
    if (write.isEmpty || (await writer.commit(write))) return result;
    await sleep(writer.clock, conflictMs);
  }
  throw writer.notWritten();
}

/** For records that any server may write. The leader's records go through the service controller, which also compares the leadership. */
export function writerTo(kv: Pick<KvClient, "txn">, clock: Clock): RecordWriter {
  return {
    clock,
    begin: () => new RecordWrite(),
    commit: async ({ transaction }) => (await kv.txn(transaction)).succeeded,
    notWritten: () => new ServiceError("services.busy", "too many concurrent changes; try again"),
  };
}

export async function readRecord<Value>(
  kv: Pick<KvClient, "range">,
  key: RecordKey<Value>,
  consistency: Consistency = "linearizable",
): Promise<Versioned<Value>> {
  const { kvs } = await kv.range({ key: utf8.encode(key), serializable: consistency === "local" });
  return recordOf(key, kvs[0]);
}

export function recordOf<Value>(key: RecordKey<Value>, pair: KeyValue | undefined): Versioned<Value> {
  return decodeRecord(key, pair && { value: utf8.decode(pair.value), revision: pair.mod_revision });
}
