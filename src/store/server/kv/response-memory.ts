/** Reserves memory for a client's response before it is built, and for a write before it is proposed, so a rejection changes nothing. */
import type { Claim } from "../../../base/memory-account.ts";
import type { Steps } from "../../../base/steps.ts";
import { KvError } from "../../state/errors.ts";
import type { CallOptions } from "../../state/kv.ts";
import { decodedForm } from "../../state/mvcc/range-size.ts";
import type { TxnResponse } from "../../state/wire/messages.ts";
import { responseRejected } from "../../state/wire/status.ts";
import type { Slices } from "./slices.ts";

/** Null if the memory is reserved already. Rejects with `kv.no-memory`. */
export function reserve(memory: Claim | undefined, bytes: number): Promise<void> | null {
  return (
    memory?.reserve(bytes)?.then((isGranted) => {
      if (!isGranted) throw new KvError("kv.no-memory", responseRejected);
    }) ?? null
  );
}

/** The same for a size that is estimated in steps. The agent's own calls are not limited. */
export function reserveSteps(
  size: Steps<number>,
  { memory, signal }: CallOptions,
  slices: Slices,
): Promise<void> | null {
  if (memory === undefined) return null;
  const first = size.next();
  if (first.done) return reserve(memory, first.value);
  return slices.run(size, signal).then(async (bytes) => {
    await reserve(memory, bytes);
  });
}

/**
 * Writes that were applied just before a txn can make its response larger than the estimate. Its values are still shared with the store,
 * so the rest is reserved before they are encoded.
 */
export function reserveShortfall(
  response: TxnResponse,
  { memory }: CallOptions,
): TxnResponse | Promise<TxnResponse> {
  const shortfall = memory ? decodedForm.copies * rangeBytes(response) - memory.responseBytes : 0;
  const reserving = shortfall > 0 ? memory?.reserve(shortfall) : null;
  if (!reserving) return response;
  return reserving.then((isGranted) => {
    if (isGranted) return response;
    throw new KvError(
      "kv.unknown",
      "argosy: the transaction was applied, but its response does not fit in memory; read fewer keys in it",
    );
  });
}

function rangeBytes({ responses }: TxnResponse): number {
  let sum = 0;
  for (const { response_range, response_txn } of responses) {
    if (response_txn) sum += rangeBytes(response_txn);
    for (const { key, value } of response_range?.kvs ?? []) sum += key.length + value.length;
  }
  return sum;
}
