/** The backup commands as the leader performs them. The routes have checked the types of the arguments. */

import { unlessAgentError } from "../../../../base/errors.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { defaultProject } from "../../../../cluster/trust/core/project-patterns.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import { assertNoneOf } from "../../../deploy/services/core/project-operations.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { backupKinds, isActive, type Operation } from "../../../rollout/operations/core/records.ts";
import type { Wait } from "../../../rollout/operations/shell/changes.ts";
import type { OperationRunner, RunningOperation } from "../../../rollout/operations/shell/runner.ts";
import { assertProject, hasProject, projectOfVolume } from "../../../spec/model/grant.ts";
import { projectOf, resolveName } from "../../../spec/model/names.ts";
import { isHostPath, type Volume, volumeId } from "../../../spec/model/volumes.ts";
import { findVolume, groupOf, isLive, matchingVolume, writersOf } from "../../volumes/core/groups.ts";
import type { VolumeLeader } from "../../volumes/shell/leader.ts";
import { assertHostsKnowPaths, isDirectoryId, restoreTarget } from "../core/directories.ts";
import { jobOf, type Report, type RestoreIntent, type RestoreResult } from "../core/operations.ts";
import { backupKeys, settingsIn } from "../core/records.ts";
import { type FoundBackup, listedId, projectAndName } from "../core/renames.ts";
import { planServiceRestore, type ServiceRestoreRecord } from "../core/service-restore.ts";
import { snapshotSourceOf, snapshotToRestore } from "../core/snapshot-restore.ts";
import { policyOf, statusOf } from "../core/status.ts";
import type {
  BackupStatus,
  JobView,
  RestoreRequest,
  ServiceRestoreRequest,
  SetupRequest,
} from "../core/views.ts";
import { Backups } from "./backups.ts";
import { restoreDirectory } from "./directory-restore.ts";
import { BackupLeader, type BackupModules } from "./leader.ts";
import { Listings } from "./listings.ts";
import { requireSettings } from "./repository.ts";
import { RepositoryOperations } from "./repository-operations.ts";
import { type RestoreOperation, VolumeRestore } from "./restores.ts";
import { ServiceRestore, type ServiceRestoreOperation } from "./service-restore.ts";

const listMs = 5000;

export class BackupOperations {
  readonly #leader: BackupLeader;
  readonly #backups: Backups;
  readonly #repository: RepositoryOperations;
  readonly #listings: Listings;
  readonly #runner: OperationRunner;

  /** Also starts the schedule, and continues the operations of earlier leaders. */
  constructor(volumes: VolumeLeader, modules: BackupModules) {
    const leader = new BackupLeader(volumes, modules);
    this.#leader = leader;
    this.#runner = volumes.controller.operations;
    const inherited = this.#runner.active("restore").map(({ id }) => id);
    // Before the backups, which must wait for a database that is half restored.
    this.#runner.handle(
      "restore",
      (operation: RunningOperation<object>) =>
        restore(operation, inherited.includes(operation.record.id), leader),
      { runsWhenStale: true },
    );
    this.#backups = new Backups(leader);
    this.#repository = new RepositoryOperations(leader);
    this.#listings = new Listings(leader);
  }

  async status(): Promise<BackupStatus> {
    const { catalog, wallMs } = this.#leader.volumes.cluster;
    return statusOf(catalog, wallMs);
  }

  async job(id: string): Promise<JobView> {
    return this.watch(id, {});
  }

  async watch(id: string, wait: Wait): Promise<JobView> {
    return this.#runner.changes.next(() => this.#job(id), wait);
  }

  async loadErrors(operation: number): Promise<{ errors: string | null }> {
    return { errors: this.#leader.loadErrors.get(operation) ?? null };
  }

  async setUp(request: SetupRequest, user?: string): Promise<JobView> {
    return this.#job(await this.#repository.beginSetup(request, user));
  }

  async disable(): Promise<BackupStatus> {
    await this.#leader.volumes.controller.change(({ catalog }, write) =>
      write.record(backupKeys.settings, { ...requireSettings(catalog.registry), schedule: null }),
    );
    return this.status();
  }

  /** `text` may also be the ID of a volume that was removed. */
  async list(text: string | null, grant?: Grant): Promise<JobView> {
    const leader = this.#leader;
    if (text !== null) assertProject(grant, projectOfVolume(text), `the volume ID ${text}`);
    const known = text === null ? undefined : matchingVolume(text, leader.volumes.cluster.catalog);
    requireSettings(leader.registry);
    const list = async (): Promise<FoundBackup[]> => {
      const all = await leader.list(leader.volumes.signal);
      const found = all.filter(({ volume }) => hasProject(grant, projectOfVolume(volume)));
      const id = known ? volumeId(known) : text && (listedId(text, found) ?? text);
      return found.filter(({ volume }) => id === null || volume === id);
    };
    return this.#listings.start(list, grant !== undefined);
  }

  /** The commands that a deployer may run. */
  within(grant: Grant): Pick<BackupOperations, "list" | "backUp" | "backUpProject" | "job" | "watch"> {
    const watch = async (id: string, wait: Wait): Promise<JobView> => {
      const found = this.#runner.find(Number(id));
      // The ID of a listing is random, and only its caller knows it.
      if (found && !(found.grant && hasProject(grant, found.project ?? defaultProject)))
        throw new ServiceError("services.not-found", "backup job not found; see agent operation list");
      return this.watch(id, wait);
    };
    return {
      list: (volume) => this.list(volume, grant),
      backUp: (volume, user) => this.backUp(volume, user, grant),
      backUpProject: (project, user) => this.backUpProject(project, user, grant),
      job: (id) => watch(id, {}),
      watch,
    };
  }

  async remove(subject: string, snapshots: readonly string[], user?: string): Promise<JobView> {
    return this.#job(await this.#repository.beginRemoval({ subject, snapshots }, user));
  }

  async run(user?: string): Promise<JobView> {
    return this.#job(await this.#backups.begin({ volume: null }, user));
  }

  async verify(readsAll: boolean, user?: string): Promise<JobView> {
    return this.#job(await this.#repository.beginVerification({ readsAll }, user));
  }

  async backUpProject(project: string, user?: string, grant?: Grant): Promise<JobView> {
    const { catalog } = this.#leader.volumes.cluster;
    assertProject(grant, project, project);
    const volumes = catalog.volumesIn(project);
    for (const volume of volumes) assertWithinGrant(volume, grant, catalog);
    // Before its first deploy, CI has nothing to save. An operator has more likely mistyped the name.
    if (!grant && volumes.length + catalog.inProject(project).length === 0)
      throw new ServiceError(
        "services.not-found",
        `project ${JSON.stringify(project)} not found; run agent project list`,
      );
    return this.#job(
      await this.#backups.begin({ volume: null, project, ...(grant && { yields: true }) }, user, grant),
    );
  }

  async backUp(text: string, user?: string, grant?: Grant): Promise<JobView> {
    const leader = this.#leader;
    const { catalog } = leader.volumes.cluster;
    assertProject(grant, projectOfVolume(text), `the volume ID ${text}`);
    const volume = findVolume(text, catalog);
    assertWithinGrant(volume, grant, catalog);
    const id = volumeId(volume);
    if (isHostPath(volume) && policyOf(volume, catalog) === "off")
      throw conflict(`${id} is excluded, belongs to the host, or has no writer; see agent backup status`);
    if (policyOf(volume, catalog) === "off")
      throw conflict(
        `the services of ${id} have turned backups off; remove that setting, or use agent volume export ${id} PATH`,
      );
    return this.#job(await this.#backups.begin({ volume: id, ...(grant && { yields: true }) }, user, grant));
  }

  async restore(text: string, request: RestoreRequest, user?: string): Promise<JobView> {
    const { catalog } = this.#leader.volumes.cluster;
    if (request.exact && (request.at === undefined || isDirectoryId(text, catalog)))
      throw conflict("--exact needs a volume and --at; see agent volume restore-points ID");
    if (isDirectoryId(text, catalog)) return this.#beginDirectoryRestore(text, request, user);
    // Only the repository knows the earlier IDs of a volume.
    const mayBeEarlierId = catalog
      .allVolumes()
      .some((each) => projectAndName(volumeId(each)) === projectAndName(text));
    const id = mayBeEarlierId ? text : volumeId(findVolume(text, catalog));
    return this.#beginRestore(id, request, user);
  }

  async restoreAll({ at }: RestoreRequest, user?: string): Promise<JobView> {
    return this.#beginRestore(null, { at }, user);
  }

  async restoreService(given: ServiceRestoreRequest, user?: string): Promise<{ operation: number }> {
    const requestedAt = Math.floor(this.#leader.modules.clock.wallMs());
    const operation = await this.#leader.begin((cluster) => {
      const service = resolveName(given.service, cluster.catalog.names);
      const previous = this.#runner
        .all()
        .findLast(({ kind, subject }) => kind === "restore" && subject === service);
      if (previous && isActive(previous))
        throw conflict(`${service} is already being restored; see agent operation follow ${previous.id}`);
      const plan = planServiceRestore(
        { ...given, service, requestedAt },
        previous as ServiceRestoreRecord,
        cluster,
      );
      // They would start or stop a client in the middle of the restore.
      assertNoneOf([
        ...this.#runner.holding(plan.holds),
        ...this.#runner
          .active("stop", "start", "remove")
          .filter(({ project }) => plan.holds.some((name) => projectOf(name) === project)),
      ]);
      return { kind: "restore", subject: service, user, ...plan };
    });
    return { operation };
  }

  async #beginDirectoryRestore(
    id: string,
    given: RestoreRequest,
    user: string | undefined,
  ): Promise<JobView> {
    if (given.from !== undefined) throw conflict(`${id} has no snapshots; leave out --from`);
    const requestedAt = Math.floor(this.#leader.modules.clock.wallMs());
    const operation = await this.#leader.begin((cluster) => {
      assertHostsKnowPaths(cluster.catalog);
      restoreTarget(id, given.to, cluster);
      const request: RestoreIntent = { ...given, volume: id, requestedAt, live: [], isDirectory: true };
      const result: RestoreResult = { backups: [], problems: [], parts: [], isPlanned: false };
      return { kind: "restore", subject: id, user, request, result };
    });
    return this.#job(operation);
  }

  async #beginRestore(
    volume: string | null,
    given: RestoreRequest,
    user: string | undefined,
  ): Promise<JobView> {
    const requestedAt = Math.floor(this.#leader.modules.clock.wallMs());
    const source =
      volume === null ? undefined : snapshotSourceOf(volume, given, this.#leader.volumes.cluster);
    if (source) await this.#assertRestorable(source, given);
    const id = await this.#leader.begin((cluster) => {
      const machines = new Set(cluster.catalog.allVolumes().map(({ machine }) => machine));
      const live = [...machines].filter((machine) => isLive(machine, cluster));
      const request: RestoreIntent = { ...given, volume, requestedAt, live };
      const result: RestoreResult = { backups: [], problems: [], parts: [], isPlanned: false };
      return { kind: "restore", subject: volume ?? "all lost volumes", user, request, result };
    }, source === undefined);
    return this.#job(id);
  }

  /** A wrong time is rejected at once, because a failed operation would be a problem of the cluster. */
  async #assertRestorable(source: Volume, request: RestoreRequest): Promise<void> {
    const { volumes, modules, registry } = this.#leader;
    const snapshots = await unlessAgentError(
      volumes.briefly(source.machine, listMs, (signal) => modules.standbys!.snapshotsOf(source, signal)),
    );
    if (snapshots) snapshotToRestore(source, snapshots, request, Boolean(settingsIn(registry)));
  }

  #job(id: string | number): JobView {
    const operation = this.#runner.find(Number(id));
    const isOwn = backupKinds.some((kind) => kind === operation?.kind);
    if (!operation || !isOwn) return this.#listings.find(String(id));
    return jobOf(operation as Operation<unknown, Report>, this.#runner.progressOf(operation));
  }
}

async function restore(
  operation: RunningOperation<object>,
  isInherited: boolean,
  leader: BackupLeader,
): Promise<void> {
  const { request } = operation.record;
  if ("service" in request) return new ServiceRestore(operation as ServiceRestoreOperation, leader).finish();
  if (operation.stale) throw conflict(operation.stale);
  if ("isDirectory" in request) return restoreDirectory(operation as RestoreOperation, leader);
  return new VolumeRestore(operation as RestoreOperation, isInherited, leader).finish();
}

/** A backup pauses every writer of the volume, and saves their other volumes too. */
function assertWithinGrant(volume: Volume, grant: Grant | undefined, catalog: Catalog): void {
  const services = groupOf(volume, catalog).flatMap((each) => [each.owner, ...writersOf(each, catalog)]);
  for (const name of [volume.owner, ...services])
    assertProject(grant, projectOf(name), `a service or volume that is backed up with ${volumeId(volume)}`);
}
