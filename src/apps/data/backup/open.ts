/** Connects backups to the rest of the agent. Their code is loaded only when a request or a stored setting needs it. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "../../../base/errors.ts";
import { hex } from "../../../base/ids.ts";
import { lazy } from "../../../base/lazy.ts";
import { TaskLoop } from "../../../base/task-loop.ts";
import { ServiceError, unavailable } from "../../../cluster/records/core/service-error.ts";
import { Commands } from "../../../host/command/commands.ts";
import { serveRoutes } from "../../../host/routes/serve-routes.ts";
import type { AdminClient } from "../../../store/state/admin.ts";
import type { OpenImages } from "../../replicas/images/open.ts";
import type { AppsContext } from "../../replicas/runtime/open.ts";
import type { Secrets } from "../../replicas/secrets/shell/store.ts";
import { Catalog } from "../../rollout/controller/core/catalog.ts";
import { NotWrittenError } from "../../rollout/controller/shell/controller.ts";
import { backupKinds } from "../../rollout/operations/core/records.ts";
import type { OpenVolumes } from "../volumes/open.ts";
import { backupCommands } from "./api/commands.ts";
import { backupHostRoutes } from "./api/host-routes.ts";
import { backupRoutes } from "./api/routes.ts";
import { backupKeys, defaults, settingsIn } from "./core/records.ts";
import type { BackupStatus } from "./core/views.ts";
import type { BackupHost } from "./host/host-backups.ts";
import { backupMetrics } from "./metrics.ts";
import type { BackupOperations } from "./shell/operations.ts";
import type { RepositoryModules } from "./shell/repository.ts";

type Context = AppsContext & OpenVolumes & { readonly secrets: Secrets; readonly images: OpenImages };

const snapshotWaitMs = { first: 10 * 60_000, retry: 3_600_000 } as const;
const cacheDirectory = "/var/cache/argosy-restic";

export async function openBackups(context: Context): Promise<void> {
  const { config, machineId, server, secrets, services, volumes, images, runtime, scope, clock } = context;
  const { view } = context.units;
  const logger = context.logger.child({ module: "backup" });
  const runDirectory = `${runtime.runDirectory}.backup`;
  const imagesInSetup = new Set<string>();
  const host: BackupHost = {
    name: config.name,
    replicas: runtime.replicas,
    replicaDirectory: runtime.runDirectory,
    dataDir: config.dataDir,
    commands: new Commands(),
    logger,
    runDirectory,
    fetchImage: images.addTool("restic", () =>
      [...imagesInSetup, settingsIn(view.registry)?.image ?? []].flat(),
    ),
    cacheDirectory: process.geteuid?.() === 0 ? cacheDirectory : `${runDirectory}/cache`,
    groupName: runtime.groupName,
  };
  const hostBackups = lazy(async () => (await import("./host/host-backups.ts")).HostBackups.open(host));
  // The previous agent may have been killed while a replica was frozen.
  if (existsSync(runDirectory)) await hostBackups();

  const repositoryModules: RepositoryModules = {
    secrets,
    host,
    callHost: async (machine, call, { signal, progress }) =>
      (await context.hostCalls()).run(machine, "/argosy/v1/host-backup", call, { signal, progress }),
  };
  const isSetUp = (): boolean => server !== null && view.registry.records.has(backupKeys.settings);
  const leader = services.addTask({
    name: "backups",
    confine: (backups: BackupOperations, grant) => backups.within(grant),
    isNeededFor: isSetUp,
    operationKinds: backupKinds,
    async open(controller) {
      const { BackupOperations } = await import("./shell/operations.ts");
      // Opening cleans the run directory, so it must come before this agent's own restic uses that.
      await hostBackups();
      const { leader: volumeLeader, standbys } = (await volumes.local()) ?? {};
      if (!volumeLeader || controller.isClosed) throw new NotWrittenError();
      if (!server) throw unavailable("the leader is not a server; check agent status");
      return new BackupOperations(volumeLeader, {
        standbys,
        ...repositoryModules,
        clock,
        logger,
        admin: server.admin,
        storeId: hex(server.identity.clusterId),
        imagesInSetup,
        withImages: images.backUp,
        isKeyMissing: async () => (await context.security?.clusterKey?.isHandedOut()) === false,
      });
    },
  });
  const dump = async (snapshot: string) => {
    const { openRepository, readDump } = await import("./shell/repository.ts");
    await hostBackups();
    const verify = (): void => void leader.send(backupCommands.verifyAll, { body: null }).catch(() => {});
    return readDump(await openRepository(view.registry, repositoryModules), snapshot, scope.signal, verify);
  };
  const archive = async (snapshot: string) => {
    const { openRepository } = await import("./shell/repository.ts");
    const { exportBackup } = await import("./host/exports.ts");
    const { backupsOf } = await import("./core/snapshots.ts");
    await hostBackups();
    const repository = await openRepository(view.registry, repositoryModules);
    // The repository also has the store, with its secrets, which is not for every operator.
    const backups = backupsOf(await repository.restic(scope.signal).snapshots());
    if (!backups.some((each) => each.snapshot === snapshot && each.kind === "files"))
      throw new ServiceError(
        "services.not-found",
        "no backup of a volume's files has that ID; see agent backup list",
      );
    return exportBackup(snapshot, (signal) => repository.restic(signal), scope.signal, host);
  };
  context.pauseWriters.provide(async (volume, signal, work) => {
    const { whilePaused } = await import("./host/exports.ts");
    const limitMs = settingsIn(view.registry)?.freezeLimitMs ?? defaults.freezeLimitMs;
    return (await hostBackups()).betweenBackups(() => whilePaused(volume, { limitMs, signal }, host, work));
  });
  context.serve(
    serveRoutes(backupRoutes, { leader, dump, archive }),
    serveRoutes(backupHostRoutes, { machineId, backups: hostBackups }),
  );
  images.findBackup.provide(async (digest) => {
    if (!isSetUp()) return undefined;
    const { openRepository, findImageBackup } = await import("./shell/repository.ts");
    await hostBackups();
    return findImageBackup(await openRepository(view.registry, repositoryModules), digest, scope.signal);
  });
  const status = async (): Promise<BackupStatus | null> => {
    if (!isSetUp()) return null;
    const { statusOf } = await import("./core/status.ts");
    return statusOf(services.cluster?.catalog ?? new Catalog(view.registry), clock.wallMs());
  };
  backupMetrics(context.metrics, async () => services.cluster && status());
  if (server) scheduleStoreSnapshots(server.admin, { ...context, logger });
}

/** The first check waits, so that neither a start nor a crash loop pays for it. */
function scheduleStoreSnapshots(admin: AdminClient, { config, scope, clock, logger }: Context): void {
  const { signal } = scope;
  const directory = join(config.dataDir, "snapshots");
  let isFirst = true;
  async function step(): Promise<number> {
    if (isFirst) {
      isFirst = false;
      return snapshotWaitMs.first;
    }
    const { keepStoreSnapshots } = await import("./host/store-snapshots.ts");
    const snapshot = (guarded: AbortSignal) => admin.snapshot({ signal: guarded });
    return keepStoreSnapshots({ directory, wallMs: clock.wallMs(), signal, snapshot }).catch(
      (error: unknown) => {
        throw unavailable(`${directory}: ${messageOf(error)}`);
      },
    );
  }
  const retryMs = { first: snapshotWaitMs.retry, max: snapshotWaitMs.retry };
  new TaskLoop({ action: "save a store snapshot", retryMs, step }, { signal, clock, logger });
}
