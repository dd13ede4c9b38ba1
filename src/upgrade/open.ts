/** Connects upgrades to the rest of the agent. Their code is loaded only when a request or an unfinished upgrade needs it. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import type { FastifyPluginAsync } from "fastify";
import { serveRoutes } from "../api/serve-routes.ts";
import { utf8 } from "../base/bytes.ts";
import { AgentError } from "../base/errors.ts";
import type { Clock, Logger } from "../base/ports.ts";
import { repeatAligned } from "../base/repeat.ts";
import type { Scope } from "../base/scope.ts";
import type { Dialing } from "../host/tls/dialing.ts";
import type { NetworkSource } from "../network/api/network.ts";
import type { Server } from "../server/server-types.ts";
import type { KvClient } from "../store/kv.ts";
import { networkPrefix } from "../trust/core/records.ts";
import { HostFiles } from "../trust/host/host-files.ts";
import type { Security } from "../trust/security.ts";
import { upgradeRoutes, upgradeUploadRoutes } from "./api/routes.ts";
import { UpgradeError } from "./core/errors.ts";
import { type Mandate, needsLeader } from "./core/records.ts";
import type { HostUpgrade } from "./host/host-upgrade.ts";
import type { LeaderModules } from "./shell/leader.ts";
import type { UpgradeOperations } from "./shell/operations.ts";
import { readUpgrade } from "./shell/store.ts";
import type { UnitsOfAgent } from "../apps/runtime/open.ts";

interface UpgradeModules {
  readonly kv: KvClient;
  readonly server: Server | null;
  readonly security: Security | null;
  readonly units: UnitsOfAgent;
  readonly network: NetworkSource;
  /** How to connect to the client ports of servers. */
  readonly tls: Dialing;
  readonly scope: Scope;
  readonly clock: Clock;
  readonly logger: Logger;
}

type Identity = Pick<LeaderModules, "name" | "dataDir">;

const checkMs = 1000;
const readTimeoutMs = 2000;

export function openUpgrades(config: Identity, modules: UpgradeModules): FastifyPluginAsync[] {
  const { server, security, units, scope, clock } = modules;
  const self = { name: config.name, dataDir: resolve(config.dataDir) };
  const logger = modules.logger.child({ module: "upgrade" });
  const machines = () => units.module.machines();
  const ofServer = server &&
    security && { ...self, server, security, machines, signal: scope.signal, clock, logger };
  let operations: Promise<UpgradeOperations> | undefined;
  let host: Promise<HostUpgrade> | undefined;
  const parts = {
    operations(): Promise<UpgradeOperations> {
      if (!ofServer) throw unsupported();
      operations ??= import("./shell/operations.ts").then(
        ({ UpgradeOperations }) => new UpgradeOperations(ofServer),
      );
      return operations;
    },
    host(): Promise<HostUpgrade> {
      if (!security) throw unsupported();
      host ??= openHost(self, security, { ...modules, logger });
      return host;
    },
  };
  if (security && existsSync(join(self.dataDir, "upgrade", "id"))) void parts.host();
  if (ofServer) scope.defer(leadWhenNeeded(ofServer));
  return [serveRoutes(upgradeRoutes, parts), serveRoutes(upgradeUploadRoutes, parts)];
}

function unsupported(): UpgradeError {
  const advice = "replace the executable and restart the agent on one host after the other";
  return new UpgradeError(
    "upgrade.conflict",
    `agent upgrade needs a cluster created by agent init; ${advice}`,
  );
}

function leadWhenNeeded(modules: LeaderModules): () => void {
  const { server, clock } = modules;
  let isLeading = false;
  /** The revision at which the store had no upgrade to lead. */
  let idleAt: number | null = null;
  const lead = async (): Promise<void> => {
    const { revision } = server.store;
    if (isLeading || server.shell.role !== "leader" || revision === idleAt) return;
    isLeading = true;
    try {
      const { upgrade } = await readUpgrade(server, "local");
      if (upgrade && needsLeader(upgrade))
        await (await import("./shell/leader.ts")).leadUpgrade(modules);
      else idleAt = revision;
    } catch (error) {
      if (!(error instanceof AgentError)) throw error;
    } finally {
      isLeading = false;
    }
  };
  return repeatAligned(clock, checkMs, () => void lead());
}

async function openHost(self: Identity, security: Security, modules: UpgradeModules): Promise<HostUpgrade> {
  const { kv, units, network, tls, scope, clock, logger } = modules;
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
        units: units.problem === null,
      };
      return Object.entries(works).flatMap(([part, isWorking]) => (isWorking ? [part] : []));
    },
  });
}
