/** Connects upgrades to the rest of the agent. Their code is loaded only when a request or an unfinished upgrade needs it. */

import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import type { AppsContext } from "../../apps/replicas/runtime/open.ts";
import { utf8 } from "../../base/bytes.ts";
import { unlessAgentError } from "../../base/errors.ts";
import { lazy } from "../../base/lazy.ts";
import { alignedTick } from "../../base/repeat.ts";
import { TaskLoop } from "../../base/task-loop.ts";
import { ServiceError } from "../../cluster/records/core/service-error.ts";
import { networkPrefix } from "../../cluster/trust/core/records.ts";
import { HostFiles } from "../../cluster/trust/host/host-files.ts";
import type { Security } from "../../cluster/trust/security.ts";
import { serveRoutes } from "../../host/routes/serve-routes.ts";
import { upgradeRoutes, upgradeUploadRoutes } from "./api/routes.ts";
import { UpgradeError } from "./core/errors.ts";
import { type Mandate, needsLeader } from "./core/records.ts";
import type { HostUpgrade } from "./host/host-upgrade.ts";
import type { LeaderModules } from "./shell/leader.ts";
import { readUpgrade } from "./shell/store.ts";

type Identity = Pick<LeaderModules, "name" | "dataDir">;

const checkMs = 1000;
const readTimeoutMs = 2000;

export function openUpgrades(context: AppsContext): {
  upgradeProblem(): Promise<string | undefined>;
  upgradeProgress(): Promise<{ host: string | null } | undefined>;
} {
  const { config, server, security, units, scope, clock } = context;
  const self = { name: config.name, dataDir: resolve(config.dataDir) };
  const logger = context.logger.child({ module: "upgrade" });
  const machines = () => units.machines();
  const ofServer = server &&
    security && { ...self, server, security, machines, signal: scope.signal, clock, logger };
  const parts = {
    operations: lazy(async () => {
      if (!ofServer) throw unsupported();
      const { UpgradeOperations } = await import("./shell/operations.ts");
      return new UpgradeOperations(ofServer);
    }),
    host: lazy(async () => {
      if (!security) throw unsupported();
      return openHost(self, security, { ...context, logger });
    }),
  };
  if (security && existsSync(join(self.dataDir, "upgrade", "id"))) void parts.host();
  if (ofServer) leadWhenNeeded(ofServer);
  security?.onRoleChange?.(async () => {
    const { state } = (await readUpgrade(server!, "linearizable")) ?? {};
    const isUnfinished = state === "running" || state === "stopped";
    return isUnfinished ? "an upgrade is unfinished; finish or cancel it first" : null;
  });
  context.serve(serveRoutes(upgradeRoutes, parts), serveRoutes(upgradeUploadRoutes, parts));
  return { upgradeProblem: () => problemOf(context), upgradeProgress: () => progressOf(context) };
}

async function progressOf({ server }: AppsContext): Promise<{ host: string | null } | undefined> {
  const upgrade = server && (await unlessAgentError(readUpgrade(server, "local")));
  return upgrade?.state === "running" ? { host: upgrade.current?.host ?? null } : undefined;
}

async function problemOf({ server, alarms }: AppsContext): Promise<string | undefined> {
  if (!server || alarms().includes("CORRUPT")) return undefined;
  try {
    const upgrade = await readUpgrade(server, "local");
    return upgrade?.state === "stopped" ? (upgrade.problem ?? "see its status") : undefined;
  } catch (error) {
    if (error instanceof ServiceError) return error.message;
    throw error;
  }
}

function unsupported(): UpgradeError {
  const advice = "replace the executable and restart the agent on one host after the other";
  return new UpgradeError(
    "upgrade.conflict",
    `agent upgrade needs a cluster created by agent init; ${advice}`,
  );
}

/** It follows Raft's leadership, and not the service controller's, so that an upgrade can replace a release whose controller fails. */
function leadWhenNeeded(modules: LeaderModules): void {
  const { server, clock } = modules;
  let takeStep: (() => Promise<number>) | null = null;
  /** The revision at which the store had no upgrade to lead. */
  let idleAt: number | null = null;
  const step = async (): Promise<number> => {
    const { revision } = server.store;
    if (server.shell.role === "leader" && revision !== idleAt) {
      const upgrade = await readUpgrade(server, "local");
      if (upgrade && needsLeader(upgrade)) {
        takeStep ??= (await import("./shell/leader.ts")).upgradeSteps(modules);
        return takeStep();
      }
      idleAt = revision;
    }
    takeStep = null;
    return alignedTick(clock, checkMs) - clock.now();
  };
  new TaskLoop({ action: "advance the upgrade", retryMs: { first: 500, max: checkMs }, step }, modules);
}

async function openHost(self: Identity, security: Security, context: AppsContext): Promise<HostUpgrade> {
  const { kv, runtime, network, tls, scope, clock, logger } = context;
  const { HostUpgrade } = await import("./host/host-upgrade.ts");
  const { download } = await import("./shell/download.ts");
  const { signal } = scope;
  return new HostUpgrade(self, {
    ...{ signal, clock, logger },
    mandate: async () => (await security.callLeader<{ mandate: Mandate | null }>("/self/upgrade")).mandate,
    download: (sha256) =>
      download(sha256, { servers: new HostFiles(self.dataDir).settings()?.servers ?? [], tls, signal }),
    async workingParts() {
      // On a server, a linearizable read also shows that it has caught up with the leader.
      const read = kv.range(
        { key: utf8.encode(`${networkPrefix}/config`), count_only: true },
        { signal: AbortSignal.timeout(readTimeoutMs) },
      );
      const { subnet, problem } = network.report();
      const works = {
        store: (await read.catch(() => null)) !== null,
        overlay: subnet !== null && problem === null,
        units: runtime.problem === null,
      };
      return Object.entries(works).flatMap(([part, isWorking]) => (isWorking ? [part] : []));
    },
  });
}
