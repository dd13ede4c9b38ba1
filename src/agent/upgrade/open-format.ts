/** Connects the cluster's format to the rest of the agent. The migrations are loaded only if one has to run. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Services } from "../../apps/deploy/services/open.ts";
import type { AppsContext } from "../../apps/replicas/runtime/open.ts";
import { hasUnsealedVersions } from "../../apps/rollout/controller/core/sealed-values.ts";
import type { MigrationContext } from "../../apps/rollout/controller/shell/controller.ts";
import { messageOf } from "../../base/errors.ts";
import { highestFormat, lowestFormat } from "../../base/format.ts";
import { MemberId } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { formatKnownTo } from "../../base/previous-release/hosts.ts";
import { sleep } from "../../base/sleep.ts";
import { TaskLoop } from "../../base/task-loop.ts";
import { knownFormatOf } from "../../store/server/maintenance/known-format.ts";
import type { EngineContext } from "../../units/shell/engine-companion.ts";
import { allowedFormat, laterFormatError, oldHostError } from "./core/format.ts";
import { isUnfinished } from "./core/records.ts";
import { readUpgrade } from "./shell/store.ts";

/** How long the first migration waits for hosts to show their release, and how often it checks. */
const reportsMs = { max: 10_000, poll: 100 } as const;

/** Call it before the usage history is opened. */
export async function openFormat(context: AppsContext & Services): Promise<void> {
  const { units, migrations, server, security, kv, clock } = context;
  const logger = context.logger.child({ module: "upgrade" });
  units.view.onChange(() => {
    const error = laterFormatError(units.view.registry.format);
    if (error) context.fatal(error);
  });
  refuseOldHosts(context);
  migrations.provide(async (engine) => {
    const { format } = engine.view.registry;
    if (format === highestFormat && !(engine.valuesKey && hasUnsealedVersions(engine.view.registry))) return;
    if (format === 0) await awaitReports(engine, clock);
    const reporting = [...engine.table.machines.values()].map(({ report }) => report.machine);
    const error = format === 0 ? oldHostError(reporting) : laterFormatError(format);
    if (error) {
      context.fatal(error);
      // The controller must not start while the agent closes.
      return new Promise(() => {});
    }
    const { startMigrations } = await import("./shell/migrator.ts");
    // Only time shows that every host without a record has reported. Nothing is at stake in a store without records.
    const isUnused = engine.view.registry.records.size === 0;
    const allReportedAt = clock.now() + (isUnused ? 0 : context.config.agentTtlMs);
    const allowed = async (): Promise<number> => {
      const known =
        (await security?.knownFormats?.()) ??
        (await reportedFormats(engine, context, clock.now() < allReportedAt));
      const isUpgrading =
        server && security ? isUnfinished(await readUpgrade(server, "linearizable")) : false;
      return allowedFormat(known, isUpgrading);
    };
    return startMigrations(engine, { kv, allowedFormat: allowed, clock, logger });
  });
  await migrateFiles(context);
}

/** The engine's own wait is too short for this: it can end before the workers have reconnected to a server that has just started. */
async function awaitReports(engine: MigrationContext, clock: Clock): Promise<void> {
  const deadline = clock.now() + reportsMs.max;
  while (clock.now() < deadline && !engine.signal.aborted && isAnyUnreported(engine))
    await sleep(clock, reportsMs.poll, engine.signal);
}

function isAnyUnreported({ table, view }: EngineContext): boolean {
  return [...view.registry.machinesWithUnits].some((id) => !table.machines.has(id));
}

/** For a cluster without host records. A host that has not reported to this leader may run the previous release. */
async function reportedFormats(
  engine: EngineContext,
  { server, clock }: AppsContext,
  isEarly: boolean,
): Promise<number[]> {
  if (isEarly || isAnyUnreported(engine)) return [lowestFormat];
  const others = server?.store.members.list().filter(({ ID }) => ID !== server.identity.memberId) ?? [];
  const ofMembers = await Promise.all(
    others.map(({ ID }) => knownFormatOf(MemberId(ID), (...call) => server!.transport.call(...call), clock)),
  );
  const ofMachines = [...engine.table.machines.values()].map(({ report }) => formatKnownTo(report.machine));
  return [...ofMachines, ...ofMembers.map((format) => format ?? lowestFormat)];
}

/** Stops an agent that was installed by hand beside hosts that are too old. Once the cluster has a format, the leader guards it instead. */
function refuseOldHosts({ units, security, machineId, fatal, scope, clock, logger }: AppsContext): void {
  const { view } = units;
  const step = async (): Promise<number> => {
    await view.reached(1);
    const { format, engine } = view.registry;
    if (format === 0 && (security || engine)) {
      const others = (await units.machines()).filter(
        ({ id, condition }) => id !== machineId && condition === "live",
      );
      const error = oldHostError(others);
      if (error) fatal(error);
    }
    return Number.POSITIVE_INFINITY;
  };
  new TaskLoop(
    { action: "check the releases of the other hosts", step },
    { signal: scope.signal, clock, logger },
  );
}

/** The history is not worth a failed start, and the next start tries again. */
async function migrateFiles({ config, logger }: AppsContext): Promise<void> {
  const usage = join(config.dataDir, "usage");
  if (!existsSync(join(usage, "host"))) return;
  const { migrateUsageFiles } = await import("./host/usage-files.ts");
  await migrateUsageFiles(usage).catch((error: unknown) =>
    logger.warn({ problem: messageOf(error) }, "failed to migrate the usage history"),
  );
}
