/** One run of backups: volumes, the store with its pushed images, verification and retention. A failed part does not stop the others. */
import { repeat } from "../../../../base/repeat.ts";
import { sleep } from "../../../../base/sleep.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { runningPushedImages } from "../../../replicas/images/core/records.ts";
import type { Directory } from "../../../rollout/controller/core/directories.ts";
import { hostName } from "../../../rollout/controller/core/observe.ts";
import { isHostPath, isRunning, type Volume, volumeId, waysOut } from "../../../spec/model/volumes.ts";
import {
  assertReachable,
  groupOf,
  isLive,
  usersOfAll,
  writersOf,
  writtenWith,
} from "../../volumes/core/groups.ts";
import { idsOf } from "../../volumes/core/tasks.ts";
import { type Captured, checkedCapture } from "../core/captured.ts";
import {
  assertHostsKnowPaths,
  directoriesToSave,
  exclusionText,
  generationTag,
  locationOfVolume,
} from "../core/directories.ts";
import { stateIn } from "../core/records.ts";
import {
  type Backup,
  backupsOf,
  bytesTag,
  commitTags,
  deployerTag,
  extraTag,
  fileNames,
  imagesId,
  imageTag,
  kindTag,
  pendingIds,
  snapshotsToForget,
  storeId,
  volumeTags,
  writerTag,
} from "../core/snapshots.ts";
import {
  type DumpPolicy,
  lossesOf,
  policyOf,
  primarySource,
  type Source,
  statusOf,
  targetsOf,
} from "../core/status.ts";
import { rankOf, sliceMsOf } from "../core/time-slices.ts";
import { isVerificationDue } from "../core/verification.ts";
import type { HostRequest } from "../host/host-backups.ts";
import type { BackupLeader } from "./leader.ts";
import type { RunningReport } from "./report.ts";
import type { Repository } from "./repository.ts";
import { findDamage, findMissing } from "./verify.ts";

const lockWaitsMs = [0, 5000, 15_000];
const watchMs = 250;

interface Opened {
  readonly repository: Repository;
  readonly backups: readonly Backup[];
}

/** The time that the backup of a volume may take, as of now. */
export type TimeLimit = (sliceMs: number, isDeployers: boolean) => number;

class Preempted extends ServiceError {
  constructor() {
    super("services.conflict", "its time slice has ended, and it starts again later");
  }
}

export class BackupRun {
  /** The IDs of the volume that was preempted, and of the wanted ones after it. */
  readonly unfinished: string[] = [];
  /** The IDs of the volumes that were saved, or have failed. */
  readonly finished = new Set<string>();
  /** For the snapshots of volumes. */
  #tags: readonly string[] = [];
  readonly #limit: TimeLimit;
  readonly #leader: BackupLeader;
  readonly #report: RunningReport;
  readonly #signal: AbortSignal;
  #opened: Promise<Opened> | undefined;
  /** Of the dumps and files of the replica that is being backed up. */
  #longestMs = 0;
  /** Once the repository has stayed locked, the remaining replicas are not paused in vain. */
  #lock: ServiceError | null = null;
  /** By service, the outcome of the one dump of its primary. */
  readonly #primaryDumps = new Map<string, Promise<string | null>>();

  constructor(
    leader: BackupLeader,
    report: RunningReport,
    signal: AbortSignal,
    limit: TimeLimit = () => Number.POSITIVE_INFINITY,
  ) {
    this.#limit = limit;
    this.#signal = signal;
    this.#leader = leader;
    this.#report = report;
  }

  /** Leaves out what has been backed up since `since`. */
  async all(since: number): Promise<void> {
    await this.#all(since);
    this.#reportLosses();
  }

  async verify(readsAll: boolean): Promise<void> {
    await this.#verify(readsAll);
    this.#reportLosses();
  }

  async #all(since: number): Promise<void> {
    const { modules, registry } = this.#leader;
    const isFresh = (time: number | null, problem: string | null): boolean =>
      time !== null && time >= since && problem === null;
    const hasSaved = await this.#volumes((volume) => !isFresh(volume.lastBackupAt, volume.backupProblem));
    const hasSavedDirectories = await this.#directories(({ id }) => {
      const { lastBackupAt = null, problem = null } = stateIn(registry).directories[id] ?? {};
      return !isFresh(lastBackupAt, problem);
    });
    const state = stateIn(registry);
    // The snapshot that this store came from must stay the newest, and retention must wait, until the volumes are back too.
    if (state.storeId !== modules.storeId && this.#report.problems.length > 0) {
      const storeProblem =
        "the cluster was restored, and the store is left out until every volume is backed up; run agent volume restore --all, or remove the lost volumes";
      this.#report.problems.push(storeProblem);
      return this.#leader.updateState(() => ({ storeProblem }));
    }
    if (
      hasSaved ||
      hasSavedDirectories ||
      !isFresh(state.storeBackupAt, state.storeProblem ?? state.imagesProblem)
    ) {
      const storeProblem = await this.#attempt("the backup of the store failed", () => this.#store());
      if (storeProblem !== null) {
        await this.#leader.updateState(() => ({ storeProblem }));
        // A repository that opens may be damaged, which verification tells, or full, which retention helps.
        const isOpen = await this.#open().then(
          () => this.#lock === null,
          () => false,
        );
        if (!isOpen || state.storeId !== modules.storeId) return;
      }
    }
    const verifies = isVerificationDue(state, since);
    if (verifies) await this.#verify(false);
    // The older backups may be the only ones that still restore.
    if (stateIn(registry).damage !== null) return;
    const retentionProblem = await this.#attempt("failed to remove old backups", () => this.#retain());
    await this.#leader.updateState(() => ({ retentionProblem }));
    // A missing pack makes the prune fail.
    if (retentionProblem !== null && !verifies) await this.#verify(false);
  }

  /** False if no volume is wanted. */
  async #volumes(isWanted: (volume: Volume) => boolean): Promise<boolean> {
    const { catalog } = this.#leader.volumes.cluster;
    const ranked = catalog
      .allVolumes()
      .map((volume) => ({ id: volumeId(volume), rank: rankOf(volume, catalog) }));
    for (const { id } of ranked.sort((a, b) => a.rank - b.rank || (a.id < b.id ? -1 : 1))) {
      const volume = catalog.allVolumes().find((each) => volumeId(each) === id);
      if (!volume || this.finished.has(id) || !isWanted(volume)) continue;
      try {
        if (this.unfinished.length > 0) throw new Preempted();
        for (const each of await this.#group(volume)) this.finished.add(volumeId(each));
      } catch (error) {
        if (!(error instanceof Preempted)) throw error;
        this.unfinished.push(id);
      }
    }
    return this.finished.size + this.unfinished.length > 0;
  }

  /** The directories without a volume record. Those of one replica are saved as of one instant. False if none is wanted. */
  async #directories(isWanted: (directory: Directory) => boolean): Promise<boolean> {
    const leader = this.#leader;
    const all = directoriesToSave(leader.volumes.cluster);
    const isPresent = (id: string): boolean => all.some((each) => each.id === id);
    if (!Object.keys(stateIn(leader.registry).directories).every(isPresent))
      await leader.updateState(({ directories }) => ({
        directories: Object.fromEntries(Object.entries(directories).filter(([id]) => isPresent(id))),
      }));
    const { catalog } = leader.volumes.cluster;
    const groups = Map.groupBy(
      all.sort((a, b) => rankOf(a, catalog) - rankOf(b, catalog)),
      (each) => `${each.written.service} ${each.machine} ${each.hasRemoteWriters === true}`,
    );
    const wanted = [...groups.values()].filter((group) => group.some(isWanted));
    for (const group of wanted) {
      const ids = group.map(({ id }) => id);
      const targets = new Set(group.map(({ written }) => written.target));
      try {
        if (this.unfinished.length > 0 && rankOf(group[0]!, catalog) > 0) throw new Preempted();
        const problem = await this.#attempt(
          `the backup of ${ids.join(", ")} failed`,
          () => this.#saveDirectories(group),
          exclusionText(group[0]!.written.service, [...targets]),
        );
        if (problem !== null) await this.#recordDirectories(group, { problem });
        for (const id of ids) this.finished.add(id);
      } catch (error) {
        if (!(error instanceof Preempted)) throw error;
        this.unfinished.push(...ids);
      }
    }
    return wanted.length > 0;
  }

  async #saveDirectories(group: readonly Directory[]): Promise<void> {
    const { volumes, modules, registry } = this.#leader;
    const report = this.#report;
    const { machine, hasRemoteWriters = false } = group[0]!;
    await volumes.controller.awaitLateHosts();
    const { cluster } = volumes;
    assertHostsKnowPaths(cluster.catalog);
    const host = hostName(machine, cluster);
    assertReachable(machine, host, cluster, `if it will not return, run agent machine remove ${host}`);
    const { repository, backups } = await this.#open();
    const parents = stateIn(registry).damage === null ? backups : [];
    const request: HostRequest = {
      type: "directories",
      freezeLimitMs: repository.settings.freezeLimitMs,
      isLive: hasRemoteWriters,
      directories: group.map(({ id, location, written }) => ({
        location,
        tags: [kindTag("files"), `volume=${id}`, generationTag(machine), writerTag(written.service)],
        parent: parents.find(({ volume }) => volume === id)?.snapshot ?? null,
      })),
    };
    const { progress } = report;
    const ids = group.map(({ id }) => id);
    report.begin(`${ids.join(", ")}: backing up`);
    const startedAt = Math.floor(modules.clock.wallMs());
    const preempted = new AbortController();
    const signal = AbortSignal.any([this.#signal, preempted.signal]);
    const sliceMs = sliceMsOf(group[0]!, cluster.catalog);
    const isDeployers = rankOf(group[0]!, cluster.catalog) > 0;
    const begunAt = modules.clock.now();
    const stopWatching = repeat(modules.clock, watchMs, () => {
      if (modules.clock.now() - begunAt > this.#limit(sliceMs, isDeployers)) preempted.abort(new Preempted());
    });
    const result = await this.#unlocking(() => repository.onHost(machine, request, { signal, progress }))
      .catch((error: unknown) => Promise.reject(preempted.signal.reason ?? error))
      .finally(stopWatching);
    const endedAt = Math.floor(modules.clock.wallMs());
    const captured = checkedCapture(result, { count: group.length, startedAt, endedAt });
    await this.#commit(captured, this.#tags);
    await this.#recordDirectories(group, { lastBackupAt: captured.time, problem: null });
    this.#longestMs = endedAt - startedAt;
    await this.#recordPause(ids, captured);
  }

  #recordDirectories(
    group: readonly Directory[],
    outcome: { readonly lastBackupAt?: number; readonly problem: string | null },
  ): Promise<void> {
    return this.#leader.updateState(({ directories }) => {
      const changed = group.map(({ id, written: { name }, machine, location }) => {
        const path = "path" in location && !id.endsWith("@shared") ? location.path : undefined;
        return [id, { name, machine, path, lastBackupAt: directories[id]?.lastBackupAt ?? null, ...outcome }];
      });
      return { directories: { ...directories, ...Object.fromEntries(changed) } };
    });
  }

  /** The members of a database with a primary have one dump. */
  #sameBackup(volume: Volume): Volume[] {
    const { catalog } = this.#leader.volumes.cluster;
    const policy = policyOf(volume, catalog);
    const isMember = (each: Volume): boolean =>
      typeof policy === "object" && policy.onPrimary === true && each.services.includes(policy.service);
    return [volume, ...writtenWith(volume, catalog), ...catalog.allVolumes().filter(isMember)];
  }

  async #verify(readsAll: boolean): Promise<void> {
    const leader = this.#leader;
    const verifyProblem = await this.#attempt("failed to verify the backups", async () => {
      const restic = (await leader.open()).restic(this.#signal);
      this.#report.begin("verifying the repository");
      await findMissing(async () => backupsOf(await restic.snapshots()), leader);
      await this.#unlocking(() => findDamage(restic, readsAll, leader, this.#report));
    });
    await leader.updateState(() => ({ verifyProblem }));
  }

  #reportLosses(): void {
    const { catalog, wallMs } = this.#leader.volumes.cluster;
    this.#report.problems.push(...lossesOf(statusOf(catalog, wallMs).subjects, stateIn(catalog.registry)));
  }

  /** The wanted data, and the rest of its replicas'. The losses of other projects are not for a deployer to see. */
  async some(isWanted: (data: Volume | Directory) => boolean, isForDeployer: boolean): Promise<void> {
    if (isForDeployer) this.#tags = [deployerTag];
    await this.#volumes(isWanted);
    await this.#directories(isWanted);
    if (stateIn(this.#leader.registry).damage !== null) {
      if (isForDeployer) this.#report.problems.push("the backup repository is damaged; ask an operator");
      else this.#reportLosses();
      return;
    }
    if (this.#report.backups.length === 0) return;
    const restic = (await this.#open()).repository.restic(this.#signal);
    // Retention removes them otherwise.
    await this.#leader.attempt(async () => restic.forget(pendingIds(await restic.snapshots())));
  }

  /** Returns the volumes that it has dealt with. */
  async #group(volume: Volume): Promise<Volume[]> {
    const { volumes: leader } = this.#leader;
    const { catalog } = leader.cluster;
    if (policyOf(volume, catalog) === "off") return [volume];
    this.#longestMs = 0;
    // Volumes without a writer need no pause, and a service that returns may need them from one backup.
    const isIdle = (each: Volume): boolean => writersOf(each, catalog).length === 0;
    const together = isIdle(volume) ? groupOf(volume, catalog).filter(isIdle) : writtenWith(volume, catalog);
    const group = together.filter((each) => policyOf(each, catalog) !== "off");
    const save = (volumes: readonly Volume[], dump: DumpPolicy | null): Promise<string | null> =>
      dump?.onPrimary
        ? this.#dumpPrimary(dump)
        : this.#attempt(`the backup of ${idsOf(volumes)} failed`, () => this.#save({ volumes }, dump));
    const files: Volume[] = [];
    const outcomes: [Volume[], string | null][] = [];
    for (const part of Map.groupBy(group, (each) => JSON.stringify(policyOf(each, catalog))).values()) {
      const policy = policyOf(part[0]!, catalog);
      if (typeof policy === "object") outcomes.push([part, await save(part, policy)]);
      if (typeof policy !== "object" || policy.isExtra) files.push(...part);
    }
    if (files.some(isHostPath)) {
      const paths = files.filter(isHostPath);
      const named = files.filter((each) => !isHostPath(each));
      const advice = usersOfAll(paths, catalog).map((state) => {
        const specs = catalog.specsInUse(state);
        const targets = paths.flatMap((path) => specs.flatMap((spec) => targetsOf(path, spec)));
        return exclusionText(state.name, [...new Set(targets)]);
      });
      const work = async (): Promise<void> => {
        assertHostsKnowPaths(catalog);
        await this.#save({ volumes: files }, null);
      };
      const problem = await this.#attempt(`the backup of ${idsOf(paths)} failed`, work, advice.join("; "));
      outcomes.push([paths, problem]);
      // A host path has more ways to fail, and must not leave the named volumes without a backup.
      if (problem !== null && named.length > 0) outcomes.push([named, await save(named, null)]);
    } else if (files.length > 0) outcomes.push([files, await save(files, null)]);
    // Last, so that saving the files does not clear the failure of their dump.
    for (const [part, backupProblem] of outcomes)
      if (backupProblem !== null) await this.#record(part, { backupProblem });
    return group;
  }

  #dumpPrimary(dump: DumpPolicy): Promise<string | null> {
    const { service } = dump;
    const outcome =
      this.#primaryDumps.get(service) ??
      this.#attempt(`the backup of ${service} failed`, async () =>
        this.#save(primarySource(service, this.#leader.volumes.cluster.catalog), dump),
      );
    this.#primaryDumps.set(service, outcome);
    return outcome;
  }

  async #save({ volumes: all, standbys = [], unit }: Source, dump: DumpPolicy | null): Promise<void> {
    const { volumes: leader, modules } = this.#leader;
    const report = this.#report;
    const volumes = await this.#withDirectories(all);
    const [first] = volumes;
    if (!first) return;
    const covered = [...volumes, ...standbys];
    const { repository, backups } = await this.#open();
    // restic does not read the files that the parent has, although their data may be lost.
    const parents = stateIn(this.#leader.registry).damage === null ? backups : [];
    const request: HostRequest = dump
      ? {
          type: "dump",
          ...dump,
          unit,
          volume: first,
          tags: [
            kindTag("dump"),
            ...(dump.isExtra ? [extraTag] : []),
            ...covered.flatMap(volumeTags),
            writerTag(dump.service),
          ],
        }
      : {
          type: "files",
          freezeLimitMs: repository.settings.freezeLimitMs,
          volumes: volumes.map((each) => ({
            ...{ owner: each.owner, name: each.name, generation: each.generation },
            ...(isHostPath(each) && { location: locationOfVolume(each) }),
            tags: [
              kindTag("files"),
              ...volumeTags(each),
              ...writersOf(each, leader.cluster.catalog).map(writerTag),
            ],
            parent:
              parents.find(({ volume, kind }) => volume === volumeId(each) && kind === "files")?.snapshot ??
              null,
          })),
        };
    const changed = new AbortController();
    const watch = (): void => {
      const problem = this.#obstacle(volumes);
      if (problem) changed.abort(problem);
    };
    const { catalog } = leader.cluster;
    const [sliceMs, isDeployers] = [sliceMsOf(first, catalog), rankOf(first, catalog) > 0];
    const begunAt = modules.clock.now();
    const stopWatching = repeat(modules.clock, watchMs, () => {
      watch();
      if (!changed.signal.aborted && modules.clock.now() - begunAt > this.#limit(sliceMs, isDeployers))
        changed.abort(new Preempted());
    });
    const signal = AbortSignal.any([this.#signal, changed.signal]);
    const { progress } = report;
    try {
      report.begin(`${idsOf(volumes)}: backing up`);
      const startedAt = Math.floor(modules.clock.wallMs());
      const result = await this.#unlocking(() =>
        repository.onHost(first.machine, request, { signal, progress }),
      );
      const count = request.type === "files" ? volumes.length : 1;
      const captured = checkedCapture(result, {
        count,
        startedAt,
        endedAt: Math.floor(modules.clock.wallMs()),
      });
      watch();
      signal.throwIfAborted();
      stopWatching();
      this.#longestMs = Math.max(this.#longestMs, Math.round(modules.clock.now() - begunAt));
      await this.#commit(captured, this.#tags);
      if (dump?.isExtra) return;
      await this.#record(covered, { lastBackupAt: captured.time, backupProblem: null });
      await this.#recordPause(covered.map(volumeId), captured);
    } catch (error) {
      throw changed.signal.reason ?? error;
    } finally {
      stopWatching();
    }
  }

  /** A volume that never had a healthy replica may have no directory, and then needs no backup. */
  async #withDirectories(volumes: readonly Volume[]): Promise<readonly Volume[]> {
    await this.#leader.volumes.controller.awaitLateHosts();
    const { cluster, signal, modules } = this.#leader.volumes;
    const { machine, host } = volumes[0]!;
    const obstacle = this.#obstacle(volumes);
    if (obstacle) throw obstacle;
    assertReachable(machine, host, cluster, `if it will not return, turn it off and ${waysOut(volumes[0]!)}`);
    await this.#leader.volumes.settle(machine, volumes);
    const present: Volume[] = [];
    for (const volume of volumes) {
      const isKnown = volume.hasData || isHostPath(volume);
      const found = isKnown ? [] : await modules.hosts.survey(machine, volume.owner, signal);
      if (isKnown || found.some(({ name, state }) => name === volume.name && state === "active"))
        present.push(volume);
      else {
        this.#report.notes.push(`${volumeId(volume)}: has no data yet`);
        await this.#record([volume], { backupProblem: null });
      }
    }
    return present;
  }

  #obstacle(volumes: readonly Volume[]): ServiceError | null {
    const { catalog } = this.#leader.volumes.cluster;
    for (const volume of volumes) {
      const id = volumeId(volume);
      const current = catalog.volumes(volume.owner)?.volumes.find((each) => volumeId(each) === id);
      if (current && isRunning(current.task))
        return conflict(
          `the ${current.task.kind} of ${id} is running; run agent volume backup ${id} afterwards`,
        );
      if (!current || !isSameData(current, volume))
        return conflict(`${id} was replaced or removed meanwhile; run agent volume backup ${id}`);
    }
    return null;
  }

  /** Records a failure. Returns the IDs of the volumes that it concerns. */
  async giveUp(id: string, backupProblem: string): Promise<string[]> {
    const volume = this.#leader.volumes.cluster.catalog.allVolumes().find((each) => volumeId(each) === id);
    this.#report.problems.push(`the backup of ${id} failed: ${backupProblem}`);
    const directories = directoriesToSave(this.#leader.volumes.cluster).filter((each) => each.id === id);
    if (directories.length > 0) await this.#recordDirectories(directories, { problem: backupProblem });
    if (!volume) return [id];
    const volumes = this.#sameBackup(volume);
    await this.#record(volumes, { backupProblem });
    return volumes.map(volumeId);
  }

  #record(
    volumes: readonly Volume[],
    fields: Partial<Pick<Volume, "lastBackupAt" | "backupProblem">>,
  ): Promise<void> {
    return this.#leader.volumes.update(({ records, write }) => {
      for (const volume of volumes) {
        const current = records.current(volume);
        if (!current || (fields.lastBackupAt && !isSameData(current, volume))) continue;
        if (fields.backupProblem && current.backupProblem === null)
          write.event(volume.owner, `backup of ${volumeId(volume)} failed: ${fields.backupProblem}`);
        records.put({ ...current, ...fields });
      }
    });
  }

  #recordPause(ids: readonly string[], { method, pauseMs }: Captured): Promise<void> {
    const known = new Set(this.#leader.volumes.cluster.catalog.allVolumes().map(volumeId));
    if (pauseMs > 0) this.#report.notes.push(`${ids.join(", ")}: paused for ${pauseMs} ms (${method})`);
    return this.#leader.updateState(({ pauses, directories }) => ({
      pauses: Object.fromEntries([
        ...Object.entries(pauses).filter(([id]) => known.has(id) || id in directories),
        ...ids.map((id) => [id, { method, pauseMs, tookMs: this.#longestMs }]),
      ]),
    }));
  }

  async #images(wanted: readonly string[]): Promise<void> {
    const { modules } = this.#leader;
    const report = this.#report;
    await modules.withImages?.(wanted, async (directory, digests, bytes) => {
      const restic = (await this.#open()).repository.restic(this.#signal);
      report.begin(`${imagesId}: backing up`);
      const time = Math.floor(modules.clock.wallMs());
      const { progress } = report;
      const tags = [kindTag("images"), bytesTag(bytes), ...digests.map(imageTag)];
      const options = { tags, time, host: modules.host.name, progress, parent: null };
      const snapshot = await this.#unlocking(() => restic.saveDirectory(directory, imagesId, options));
      await this.#commit({ time, snapshots: [snapshot] });
    });
  }

  /** The snapshot counts as a backup only after its images have been saved, or have failed. */
  async #store(): Promise<void> {
    const { modules, volumes } = this.#leader;
    const report = this.#report;
    const { repository } = await this.#open();
    report.begin(`${storeId}: backing up`);
    const time = Math.floor(modules.clock.wallMs());
    const images = new Set<string>();
    const noteImages = (): void => {
      for (const digest of runningPushedImages(volumes.cluster.catalog)) images.add(digest);
    };
    const signal = this.#signal;
    async function* blobs(): AsyncIterable<Uint8Array> {
      // Before and after, because a rollout may begin or end while the snapshot is taken.
      noteImages();
      // A blob is valid only until the next one is read.
      for await (const { blob } of modules.admin.snapshot({ signal })) {
        report.progress(blob.length);
        yield Buffer.from(blob);
      }
      noteImages();
    }
    const tags = [kindTag("store"), `generation=${modules.storeId}`];
    const options = { tags, time, host: modules.host.name, progress: () => {} };
    const restic = repository.restic(this.#signal);
    const snapshot = await this.#unlocking(() => restic.saveStream(blobs(), fileNames.store, options));
    const imagesProblem = await this.#attempt("the backup of pushed images failed", () =>
      this.#images([...images]),
    );
    await this.#commit({ time, snapshots: [snapshot] }, [...images].map(imageTag));
    await this.#leader.updateState(() => ({
      storeId: modules.storeId,
      storeBackupAt: time,
      storeProblem: null,
      imagesProblem,
    }));
    // Last, because a key that is saved later still opens this backup.
    await this.#leader.assertKeySaved("agent backup run");
  }

  /** The listing proves that the snapshots are in the repository that the leader sees. */
  async #commit(
    { time, snapshots }: Pick<Captured, "time" | "snapshots">,
    tags: readonly string[] = [],
  ): Promise<void> {
    const { repository } = await this.#open();
    const restic = repository.restic(this.#signal);
    await this.#unlocking(() =>
      restic.commit(snapshots, [...commitTags(repository.settings.cluster, time), ...tags]),
    );
    const made = backupsOf(await restic.snapshots()).filter((backup) => backup.time === time);
    if (new Set(made.map(({ snapshot }) => snapshot)).size < snapshots.length)
      throw conflict(
        `the leader does not find the new snapshot in ${repository.settings.repository}; run agent backup setup to check the hosts`,
      );
    this.#report.add(made);
  }

  async forget(snapshots: readonly string[]): Promise<void> {
    const { repository } = await this.#open();
    this.#report.begin("removing the backups");
    await this.#unlocking(() => repository.restic(this.#signal).forget(snapshots));
  }

  /** Frees the space of forgotten backups. A restore skips or interrupts this, and the next run then does it. */
  async prune(): Promise<void> {
    const { repository } = await this.#open();
    if (stateIn(this.#leader.registry).damage !== null) return;
    await this.#leader.pruning((pruning) => {
      const signal = AbortSignal.any([pruning, this.#signal]);
      return this.#unlocking(() => repository.restic(signal).prune(), signal);
    });
  }

  async #retain(): Promise<void> {
    const { repository } = await this.#open();
    this.#report.begin("removing old backups");
    await this.#leader.pruning(async (pruning) => {
      const signal = AbortSignal.any([pruning, this.#signal]);
      const restic = repository.restic(signal);
      const expired = snapshotsToForget(await restic.snapshots(), repository.settings.keep);
      await this.#unlocking(() => restic.forget(expired), signal);
      await this.#unlocking(() => restic.prune(), signal);
    });
  }

  /** Only a lock's own host can tell that its process has ended, so every server and every host with a volume removes the stale ones. */
  async #unlocking<Result>(work: () => Promise<Result>, signal = this.#signal): Promise<Result> {
    const { volumes, modules } = this.#leader;
    const { repository } = await this.#open();
    if (this.#lock) throw this.#lock;
    for (let attempt = 0; ; attempt++) {
      try {
        return await work();
      } catch (error) {
        if (!(error instanceof ServiceError) || error.code !== "services.busy") throw error;
        if (attempt === lockWaitsMs.length) this.#lock = error;
        if (this.#lock) throw error;
      }
      this.#report.begin("waiting for the repository's lock");
      await sleep(modules.clock, lockWaitsMs[attempt]!, signal);
      await repository.restic(signal).removeStaleLocks();
      const { cluster } = volumes;
      const servers = [...cluster.table.machines].flatMap(([id, { report }]) =>
        report.machine.memberId ? id : [],
      );
      const machines = new Set([...servers, ...cluster.catalog.allVolumes().map((each) => each.machine)]);
      for (const machine of attempt === 0 ? machines : [])
        if (isLive(machine, cluster))
          await this.#leader.attempt(() =>
            repository.onHost(machine, { type: "unlock" }, { signal, progress: () => {} }),
          );
    }
  }

  /** Once per run, so that a dead repository costs one timeout. */
  #open(): Promise<Opened> {
    this.#opened ??= this.#leader.open().then(async (repository) => {
      this.#report.begin("opening the repository");
      return {
        repository,
        backups: backupsOf(await repository.restic(this.#signal).snapshots()),
      };
    });
    return this.#opened;
  }

  async #attempt(failure: string, work: () => Promise<void>, advice?: string): Promise<string | null> {
    const { modules } = this.#leader;
    const result = work();
    const cause = await this.#leader.attempt(() => result);
    this.#signal.throwIfAborted();
    await result.catch((error: unknown) => error instanceof Preempted && Promise.reject(error));
    if (cause === null) return null;
    const problem = advice ? `${cause}; ${advice}` : cause;
    this.#report.problems.push(`${failure}: ${problem}`);
    modules.logger.warn({ problem: `${failure}: ${problem}` }, "backup failed");
    return problem;
  }
}

function isSameData(one: Volume, other: Volume): boolean {
  return (
    one.machine === other.machine && one.generation === other.generation && one.createdAt === other.createdAt
  );
}
