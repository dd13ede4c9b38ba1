/** Reads and writes the record of the upgrade. Both reject with ServiceError if it is from a later release. */

import { hex } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";
import { assertKnownFormat, type Versioned } from "../../../cluster/records/core/record.ts";
import { type Consistency, readRecord, updateRecords, writerTo } from "../../../cluster/records/update.ts";
import type { Server } from "../../../store/server/server-types.ts";
import { type Upgrade, upgradeKey } from "../core/records.ts";

type Store = Pick<Server, "kv" | "identity">;

export async function readUpgrade(server: Store, consistency: Consistency): Promise<Upgrade | null> {
  return upgradeIn(await readRecord(server.kv, upgradeKey, consistency), server);
}

/** `decide` runs again if the record changes before its `write` is committed. */
export function updateUpgrade<Result>(
  { server, clock }: { readonly server: Store; readonly clock: Clock },
  decide: (upgrade: Upgrade | null, write: (next: Upgrade) => void) => Result | Promise<Result>,
): Promise<Result> {
  return updateRecords(writerTo(server.kv, clock), async (write) => {
    const record = await readRecord(server.kv, upgradeKey);
    return decide(upgradeIn(record, server), (next) => write.set(record, next));
  });
}

function upgradeIn(record: Versioned<Upgrade>, { identity }: Store): Upgrade | null {
  assertKnownFormat(record);
  return record.value?.storeId === hex(identity.clusterId) ? record.value : null;
}
