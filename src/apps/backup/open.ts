/** Connects backups to the rest of the agent. Their code is loaded only when a request or a stored setting needs it. */
import { existsSync } from "node:fs";
import type { FastifyPluginAsync } from "fastify";
import { serveRoutes } from "../../api/serve-routes.ts";
import { backupHostRoutes } from "./api/host-routes.ts";
import { backupRoutes } from "./api/routes.ts";
import { backupKeys, settingsIn } from "./core/records.ts";
import type { BackupStatus } from "./core/views.ts";
import type { BackupHost, HostBackups } from "./host/host-backups.ts";
import type { BackupModules } from "./shell/leader.ts";
import type { BackupOperations } from "./shell/operations.ts";
import type { RepositoryModules } from "./shell/repository.ts";
import type { FetchTool } from "../images/core/tools.ts";
import type { FindBackup } from "../images/shell/restores.ts";
import { embeddedOptions, replicaOptions, usesSystemd } from "../replicas/host/open-driver.ts";
import type { Secrets } from "../secrets/shell/store.ts";
import { Catalog } from "../services/core/catalog.ts";
import type { LeaderAccess } from "../services/shell/leader-access.ts";
import { LeaderCommands } from "../services/shell/leader-commands.ts";
import { ServiceError } from "../spec/errors.ts";
import type { VolumeAccess } from "../volumes/shell/access.ts";
import type { HostCalls } from "../volumes/shell/host-calls.ts";
import { hex } from "../../base/ids.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import type { Scope } from "../../base/scope.ts";
import type { AgentConfig } from "../../config/config.ts";
import { Commands } from "../../host/command/commands.ts";
import type { Server } from "../../server/server-types.ts";
import type { KvClient } from "../../store/kv.ts";
import type { UnitsOfAgent } from "../runtime/open.ts";

interface BackupsModules {
  readonly kv: KvClient;
  readonly server: Server | null;
  readonly secrets: Secrets;
  readonly services: LeaderAccess;
  readonly volumes: VolumeAccess;
  readonly units: UnitsOfAgent;
  readonly calls: () => Promise<HostCalls>;
  readonly withImages: NonNullable<BackupModules["withImages"]>;
  readonly fetchImage: FetchTool;
  readonly scope: Scope;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface BackupsOfAgent {
  readonly routes: readonly FastifyPluginAsync[];
  /** From this agent's copy of the registry, so it needs no leader. Null without backups, and on a worker. */
  status(): Promise<BackupStatus | null>;
  readonly findImageBackup: FindBackup;
  usesImage(name: string): boolean;
}

const cacheDirectory = "/var/cache/argosy-restic";

export async function openBackups(
  config: AgentConfig & { readonly machineId: string },
  modules: BackupsModules,
): Promise<BackupsOfAgent> {
  const { kv, server, secrets, services, volumes, units, scope, clock } = modules;
  const { view } = units.module;
  const logger = modules.logger.child({ module: "backup" });
  const isSystemd = await usesSystemd(config);
  const runDirectory = `${replicaOptions(config.dataDir, "embedded").runDirectory}.backup`;
  const host: BackupHost = {
    ...{ name: config.name, replicas: units.replicas, commands: new Commands(), logger, runDirectory },
    fetchImage: modules.fetchImage,
    cacheDirectory: process.geteuid?.() === 0 ? cacheDirectory : `${runDirectory}/cache`,
    groupName: isSystemd ? null : embeddedOptions(config).groupName,
  };
  let opened: Promise<HostBackups> | undefined;
  const hostBackups = (): Promise<HostBackups> =>
    (opened ??= import("./host/host-backups.ts").then(({ HostBackups }) =>
      HostBackups.open(host),
    ));
  // The previous agent may have been killed while a replica was frozen.
  if (existsSync(runDirectory)) await hostBackups();

  const repositoryModules: RepositoryModules = {
    secrets,
    host,
    callHost: async (machine, call, { signal, progress }) =>
      (await modules.calls()).run(machine, "/argosy/v1/host-backup", call, {
        signal,
        progress,
      }),
  };
  const imagesInSetup = new Set<string>();
  const isSetUp = (): boolean => server !== null && view.registry.records.has(backupKeys.settings);
  const leader = new LeaderCommands<BackupOperations>("backups", services.modules);
  services.onLead((controller) => {
    leader.lead(controller, async () => {
      const { BackupOperations } = await import("./shell/operations.ts");
      // Opening cleans the run directory, so it must come before this agent's own restic uses that.
      await hostBackups();
      const volumeLeader = (await volumes.local())?.leader;
      if (!server || !volumeLeader)
        throw new ServiceError(
          "services.unavailable",
          "the leader changed, or is not a server; check agent status",
        );
      const own = { kv, view, clock, logger, admin: server.admin, storeId: hex(server.identity.clusterId) };
      return new BackupOperations(volumeLeader, {
        ...repositoryModules,
        ...own,
        imagesInSetup,
        withImages: modules.withImages,
      });
    });
    // The schedule starts with the operations. If that fails, this agent no longer leads.
    void controller.ready.then(() => (isSetUp() ? leader.local() : null)).catch(() => {});
  });
  const dump = async (snapshot: string) => {
    const { openRepository, readDump } = await import("./shell/repository.ts");
    await hostBackups();
    const verify = (): void => void leader.call("verify", true).catch(() => {});
    return readDump(await openRepository(view.registry, repositoryModules), snapshot, scope.signal, verify);
  };
  return {
    routes: [
      serveRoutes(backupRoutes, { leader, dump }),
      serveRoutes(backupHostRoutes, { machineId: config.machineId, backups: hostBackups }),
    ],
    usesImage: (name) => imagesInSetup.has(name) || name === settingsIn(view.registry)?.image,
    async findImageBackup(digest) {
      if (!isSetUp()) return undefined;
      const { openRepository, findImageBackup } = await import("./shell/repository.ts");
      await hostBackups();
      return findImageBackup(await openRepository(view.registry, repositoryModules), digest, scope.signal);
    },
    async status() {
      if (!isSetUp()) return null;
      const { statusOf } = await import("./core/status.ts");
      return statusOf(services.cluster?.catalog ?? new Catalog(view.registry), clock.wallMs());
    },
  };
}
