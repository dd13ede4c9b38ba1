/** Runs the migrations on the leader. All progress is in the store, so the next leader continues wherever this one stops. */
import { Catalog } from "../../apps/services/core/catalog.ts";
import { highestFormat, lowestFormat } from "../../base/format.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import { TaskLoop } from "../../base/task-loop.ts";
import { migrationWrites } from "../../migrations/migrations.ts";
import type { KvClient } from "../../store/kv.ts";
import { claimed } from "../../units/core/registry-writes.ts";
import type { EngineContext } from "../../units/shell/engine-companion.ts";

export interface MigratorModules {
  readonly kv: Pick<KvClient, "txn">;
  /** The format that the hosts allow now (core/format.ts). Rejects with AgentError. */
  allowedFormat(): Promise<number>;
  /** Aborts when this agent stops leading. */
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** How often a leader looks whether the last host has been upgraded. */
const checkMs = 2000;
/** Time for this agent's copy of the registry to show another write. */
const conflictMs = 50;

/** Resolves when the service controller can read the records, or the leadership has ended. Later migrations run beside the controller. */
export function startMigrations(context: EngineContext, modules: MigratorModules): Promise<void> {
  const { registry } = context.view;
  const { signal } = modules;
  if (signal.aborted) return Promise.resolve();
  const readable = Promise.withResolvers<void>();
  signal.addEventListener("abort", () => readable.resolve());
  if (registry.format >= lowestFormat) readable.resolve();
  const step = async (): Promise<number> => {
    const target = await modules.allowedFormat();
    while (registry.format < target) if (!(await advance(target, context, modules))) return conflictMs;
    readable.resolve();
    return registry.format < highestFormat ? checkMs : Number.POSITIVE_INFINITY;
  };
  new TaskLoop({ action: "migrate the store", retryMs: { first: 200, max: checkMs }, step }, modules);
  return readable.promise;
}

/** False if something else wrote first. */
async function advance(
  target: number,
  { view, table, claim }: EngineContext,
  modules: MigratorModules,
): Promise<boolean> {
  const { kv, signal, clock, logger } = modules;
  const { registry } = view;
  const from = registry.format;
  const cluster = {
    catalog: new Catalog(registry),
    wallMs: Math.floor(clock.wallMs()),
    hostName: (machine: string) => table.nameOf(machine),
  };
  for (const { compare = [], success = [] } of migrationWrites(cluster, target)) {
    // The controller waits for this, and without it no command could free disk space.
    const options = { signal, onFullDisk: "command" } as const;
    const response = await kv.txn({ compare: [claimed(claim()), ...compare], success }, options);
    if (!response.succeeded) return false;
    await view.reached(response.header!.revision);
    if (signal.aborted) return false;
  }
  if (registry.format > from) logger.info({ from, to: registry.format }, "raised the cluster's format");
  return true;
}
