/** Opens or creates a repository, checks it from every live host, and only then stores the settings. */
import { randomUUID } from "node:crypto";
import { rm, stat, writeFile } from "node:fs/promises";
import { utf8 } from "../../../../base/bytes.ts";
import { messageOf } from "../../../../base/errors.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { syncPath } from "../../../../host/sync-directory.ts";
import { nextTick } from "../../../rollout/controller/core/jobs/job.ts";
import { hostName } from "../../../rollout/controller/core/observe.ts";
import { followsRecords } from "../../../rollout/controller/core/slots/placement.ts";
import { isLive } from "../../volumes/core/groups.ts";
import {
  backupKeys,
  defaults,
  initialState,
  type Retention,
  type Settings,
  settingsIn,
  stateIn,
} from "../core/records.ts";
import { checkAccess, locationOf } from "../core/repository.ts";
import { backupsOf } from "../core/snapshots.ts";
import type { SetupRequest } from "../core/views.ts";
import { Restic } from "../host/restic.ts";
import type { BackupLeader } from "./leader.ts";
import type { RunningReport } from "./report.ts";
import { Repository, secretName } from "./repository.ts";

const hostsAtOnce = 8;

/** Throws ServiceError. */
export function checkSetup({ repository, credentials, image, schedule }: SetupRequest, now: number): void {
  checkAccess({ repository, credentials, image: image ?? defaults.image });
  if (schedule !== undefined && nextTick(schedule, now) === null)
    throw new ServiceError(
      "services.invalid",
      `the schedule ${JSON.stringify(schedule)} is not a calendar expression with a future time; use one such as daily or "*-*-* 03:00"`,
    );
}

export async function setUp(
  request: SetupRequest,
  leader: BackupLeader,
  report: RunningReport,
  signal: AbortSignal,
): Promise<void> {
  const { modules, volumes, registry } = leader;
  const { repository, credentials } = request;
  const before = settingsIn(registry);
  const access = { repository, credentials, image: request.image ?? before?.image ?? defaults.image };
  using cleanup = new DisposableStack();
  modules.imagesInSetup?.add(access.image);
  cleanup.defer(() => void modules.imagesInSetup?.delete(access.image));
  const restic = new Restic(access, modules.host, signal);
  const isDirectory = locationOf(repository).type === "directory";
  report.begin("opening the repository");
  // restic would create it, on the local disk if a mount is missing.
  if (isDirectory && !(await stat(repository).catch(() => null))?.isDirectory())
    throw conflict(
      `${repository} is not a directory on ${modules.host.name}; create it, and share it between all hosts`,
    );
  const repositoryId = await restic.repositoryId().catch(async (error: unknown) => {
    if (!(error instanceof ServiceError) || error.code !== "services.not-found") throw error;
    await restic.init();
    if (isDirectory) await syncPath(`${repository}/data`);
    report.notes.push(`Created a restic repository at ${repository}`);
    return restic.repositoryId();
  });
  const backups = backupsOf(await restic.snapshots());
  const isOwn = backups.length === 0 || backups.some(({ cluster }) => cluster === before?.cluster);
  const isAdopted = before?.repositoryId === repositoryId;
  if (!isOwn && !isAdopted && !request.adopt)
    throw conflict(
      `${repository} holds the backups of another cluster; choose another repository, restore that cluster with agent init --from-backup, or pass --adopt if it is gone for good`,
    );
  const given = Object.entries(request.keep ?? {}).filter(([, count]) => count !== undefined);
  const settings: Settings = {
    format: 1,
    repository,
    repositoryId,
    image: access.image,
    secretVersion: 0,
    cluster: before?.cluster ?? randomUUID(),
    schedule: request.schedule ?? before?.schedule ?? defaults.schedule,
    keep: { ...(before?.keep ?? defaults.keep), ...Object.fromEntries(given) } as Retention,
    freezeLimitMs: request.freezeLimitMs ?? before?.freezeLimitMs ?? defaults.freezeLimitMs,
    since: Math.floor(modules.clock.wallMs()),
  };
  await checkHosts(new Repository(settings, access, modules), leader, report, signal);
  signal.throwIfAborted();
  if (report.problems.length > 0) throw conflict("the settings were not changed");
  const version = await modules.secrets.writeInternal(secretName, utf8.encode(JSON.stringify(credentials)));
  await volumes.controller.change((_cluster, write) => {
    write.record(backupKeys.settings, { ...settings, secretVersion: version });
    write.record(
      backupKeys.state,
      isAdopted ? stateIn(registry) : { ...initialState, storeId: modules.storeId },
    );
  });
  await modules.secrets.prune({ name: secretName, version }, []);
  if (isAdopted) return;
  // What was backed up elsewhere has no backup in this repository.
  for (const volume of volumes.cluster.catalog.allVolumes())
    await volumes.update(({ records }) => {
      const current = records.current(volume);
      if (current?.lastBackupAt || current?.backupProblem)
        records.put({ ...current, lastBackupAt: null, backupProblem: null });
    });
}

async function checkHosts(
  repository: Repository,
  leader: BackupLeader,
  report: RunningReport,
  signal: AbortSignal,
): Promise<void> {
  const { cluster } = leader.volumes;
  const isDirectory = locationOf(repository.settings.repository).type === "directory";
  const machines = [...cluster.table.machines.keys()].filter((id) => isLive(id, cluster));
  const probe = isDirectory ? `.argosy-${randomUUID()}` : null;
  const path = `${repository.settings.repository}/${probe}`;
  const check = async (): Promise<void> => {
    for (let machine = machines.pop(); machine !== undefined; machine = machines.pop()) {
      const id = machine;
      if (!followsRecords(id, cluster)) {
        report.notes.push(
          `${hostName(id, cluster)} was not checked, because it does not support volume commands`,
        );
        continue;
      }
      const problem = await leader.attempt(() =>
        repository.onHost(id, { type: "check", probe }, { signal, progress: () => {} }),
      );
      if (problem !== null) report.problems.push(problem);
    }
  };
  report.begin("checking the repository from every host");
  if (probe)
    await writeFile(path, "").catch((error: unknown) => {
      throw conflict(`cannot write to the repository (${messageOf(error)}); check its mount`);
    });
  await Promise.all(Array.from({ length: hostsAtOnce }, check));
  if (probe) await rm(path, { force: true });
}
