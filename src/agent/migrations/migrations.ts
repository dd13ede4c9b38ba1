/** Every migration that there has been, and the transactions that apply them. None is ever deleted, because old stores keep opening. */

import { storeKey } from "../../apps/rollout/controller/core/records.ts";
import type { Init, TxnRequest } from "../../store/state/kv.ts";
import { type Registry, recordsPrefix, registryKeys } from "../../units/core/registry.ts";
import { put, remove, unchanged, unchangedBelow } from "../../units/core/registry-writes.ts";
import { migrateSlots } from "./001-slots.ts";
import { migrateProjects } from "./002-projects.ts";
import { migrateProgramOutput } from "./003-program-output.ts";
import { migrateToSlotsOnly } from "./005-slots-only.ts";
import { migratePrivateValues } from "./007-private-values.ts";
import { migrateEventLog } from "./010-event-log.ts";
import type { Migration, Rewrite, StoredCluster } from "./migration.ts";

/** The Nth leads to format N (base/format.ts). */
export const migrations: readonly Migration[] = [
  migrateSlots,
  migrateProjects,
  migrateProgramOutput,
  // 004-usage-files.ts changes only the hosts' files.
  () => [],
  migrateToSlotsOnly,
  // Format 6 only adds optional fields.
  () => [],
  migratePrivateValues,
  // Formats 8 and 9 only add optional fields.
  () => [],
  () => [],
  migrateEventLog,
  // Format 11 changes no record.
  () => [],
];

/** The next transactions on the way to the format `target`. The store's format rises only when no record of an older one is left. */
export function migrationWrites(cluster: StoredCluster, target: number): Init<TxnRequest>[] {
  const { registry } = cluster.catalog;
  for (let format = registry.format; format < target; format++) {
    const rewrites = migrations[format]!(cluster);
    if (rewrites.length === 0) continue;
    // A migration must not run again on what a later one has written.
    return format > registry.format
      ? [raise(format, registry)]
      : rewrites.map((each) => rewrite(each, registry));
  }
  return registry.format < target ? [raise(target, registry)] : [];
}

/** A store that reached its format without a key gets one from `agent init --from-snapshot`. The migration can be repeated for it. */
export function encryptionWrites(cluster: StoredCluster): Init<TxnRequest>[] {
  return migratePrivateValues(cluster).map((each) => rewrite(each, cluster.catalog.registry));
}

/** True if the records would need no change for the format `target`. */
export function isMigrated(cluster: StoredCluster, target: number): boolean {
  return migrations
    .slice(cluster.catalog.registry.format, target)
    .every((each) => each(cluster).length === 0);
}

function rewrite({ key, value, operations = [] }: Rewrite, { records }: Registry): Init<TxnRequest> {
  return {
    compare: [unchanged(storeKey(key), records.get(key)?.revision ?? 0)],
    success: [
      value === null ? remove(storeKey(key)) : put(storeKey(key), JSON.stringify(value)),
      ...operations,
    ],
  };
}

function raise(format: number, { revision, formatRevision }: Registry): Init<TxnRequest> {
  return {
    compare: [unchanged(registryKeys.format(), formatRevision), unchangedBelow(recordsPrefix, revision)],
    success: [put(registryKeys.format(), `${format}`)],
  };
}
