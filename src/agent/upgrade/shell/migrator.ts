/** Runs the migrations on the leader. All progress is in the store, so the next leader continues wherever this one stops. */

import { Catalog } from "../../../apps/rollout/controller/core/catalog.ts";
import {
  hasHadServices,
  hasUnsealedVersions,
  noCipher,
} from "../../../apps/rollout/controller/core/sealed-values.ts";
import type { MigrationContext } from "../../../apps/rollout/controller/shell/controller.ts";
import { AgentError } from "../../../base/errors.ts";
import { formats, highestFormat, lowestFormat } from "../../../base/format.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import { TaskLoop } from "../../../base/task-loop.ts";
import { type Init, type KvClient, KvError, type TxnRequest } from "../../../store/state/kv.ts";
import { claimed } from "../../../units/core/registry-writes.ts";
import type { StoredCluster } from "../../migrations/migration.ts";
import { encryptionWrites, isMigrated, migrationWrites } from "../../migrations/migrations.ts";

export interface MigratorModules {
  readonly kv: Pick<KvClient, "txn" | "compact">;
  /** The format that the hosts allow now (core/format.ts). Rejects with AgentError. */
  allowedFormat(): Promise<number>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** How often a leader looks whether the last host has been upgraded. */
const checkMs = 2000;
/** Time for this agent's copy of the registry to show another write. */
const conflictMs = 50;

/** Migrations above `lowestFormat` run beside the controller. */
export function startMigrations(context: MigrationContext, modules: MigratorModules): Promise<void> {
  const { view, signal } = context;
  const { registry } = view;
  if (signal.aborted) return Promise.resolve();
  const readable = Promise.withResolvers<void>();
  signal.addEventListener("abort", () => readable.resolve());
  if (registry.format >= lowestFormat) readable.resolve();
  const step = async (): Promise<number> => {
    try {
      const target = await modules.allowedFormat();
      while (registry.format < target) if (!(await advance(target, context, modules))) return conflictMs;
      if (!(await encryptRest(context, modules))) return conflictMs;
    } catch (error) {
      // A full store must not hold up the controller only because it cannot take the new number.
      if (isMigrated(storedCluster(context, modules), lowestFormat)) readable.resolve();
      else if (error instanceof AgentError) context.onFailure(error);
      throw error;
    }
    readable.resolve();
    return registry.format < highestFormat ? checkMs : Number.POSITIVE_INFINITY;
  };
  new TaskLoop(
    { action: "migrate the store", retryMs: { first: 200, max: checkMs }, step },
    { ...modules, signal },
  );
  return readable.promise;
}

function storedCluster(
  { view, table, valuesKey }: MigrationContext,
  { clock }: MigratorModules,
): StoredCluster {
  return {
    catalog: new Catalog(view.registry),
    cipher: valuesKey ?? noCipher,
    wallMs: Math.floor(clock.wallMs()),
    hostName: (machine) => table.nameOf(machine),
  };
}

/** False if something else wrote first. */
async function advance(
  target: number,
  context: MigrationContext,
  modules: MigratorModules,
): Promise<boolean> {
  const { registry } = context.view;
  const from = registry.format;
  // A store without services keeps its history, because its clients may watch from any revision.
  const key = target >= formats.closed && hasHadServices(registry) ? context.valuesKey : undefined;
  await key?.create();
  const cluster = storedCluster(context, modules);
  const writes = migrationWrites(cluster, target);
  // The format rises only afterwards, so no leader can skip this.
  if (key && from < formats.closed && isMigrated(cluster, target))
    await compactHistory(registry.revision, modules);
  if (!(await writeAll(writes, context, modules))) return false;
  if (registry.format > from)
    modules.logger.info({ from, to: registry.format }, "raised the cluster's format");
  return true;
}

/** Encrypts what was stored before the cluster had a key. False if something else wrote first. */
async function encryptRest(context: MigrationContext, modules: MigratorModules): Promise<boolean> {
  const { valuesKey, view } = context;
  if (!valuesKey || view.registry.format < formats.closed || !hasUnsealedVersions(view.registry)) return true;
  await valuesKey.create();
  const writes = encryptionWrites(storedCluster(context, modules));
  if (!(await writeAll(writes, context, modules))) return false;
  if (writes.length > 0) await compactHistory(view.registry.revision, modules);
  return true;
}

async function writeAll(
  writes: readonly Init<TxnRequest>[],
  { view, claim, signal }: MigrationContext,
  { kv }: MigratorModules,
): Promise<boolean> {
  for (const { compare = [], success = [] } of writes) {
    // The controller waits for this, and without it no command could free disk space.
    const options = { signal, onFullDisk: "command" } as const;
    const response = await kv.txn({ compare: [claimed(claim()), ...compare], success }, options);
    if (!response.succeeded) return false;
    await view.reached(response.header!.revision);
    if (signal.aborted) return false;
  }
  return true;
}

/** Snapshots include the history, in which the variables are not encrypted. */
async function compactHistory(revision: number, { kv }: MigratorModules): Promise<void> {
  await kv.compact({ revision, physical: true }).catch((error: unknown) => {
    if (!(error instanceof KvError && error.code === "kv.compacted")) throw error;
  });
}
