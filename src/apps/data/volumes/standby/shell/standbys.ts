/** The standbys of all projects, on the leader. */

import type { Readable } from "node:stream";
import { finished } from "node:stream/promises";
import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import { isGone } from "../../../../../units/core/host-state.ts";
import { registryKeys } from "../../../../../units/core/registry.ts";
import { put } from "../../../../../units/core/registry-writes.ts";
import { drainingKey } from "../../../../../units/core/report.ts";
import { drillPath, pathIn, type Snapshot } from "../../../../replicas/driver/core/pool-layout.ts";
import { isDrainedHost } from "../../../../rollout/controller/core/members/member-stops.ts";
import { hostName } from "../../../../rollout/controller/core/observe.ts";
import { recordKeys } from "../../../../rollout/controller/core/records.ts";
import { latestSpecsOf, settingOf } from "../../../../rollout/controller/core/standby/standby.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import type { FailoverObstacle } from "../../../../spec/model/standby.ts";
import { isRunning, type Volume, volumeId, volumesDirectory } from "../../../../spec/model/volumes.ts";
import { assertReachable, groupOf, isLive, targetFor } from "../../core/groups.ts";
import { directoryAt } from "../../core/tasks.ts";
import type { StandbyView } from "../../core/views.ts";
import { fillBySnapshot } from "../../shell/kept-copies.ts";
import type { RunningTask, VolumeLeader } from "../../shell/leader.ts";
import { chooseSnapshot, noPointText, noSnapshotError, snapshotsOfVolume } from "../core/history.ts";
import { newestOf, outdatedIn } from "../core/pool.ts";
import { type ChangeOperation, type Changes, changeKinds, changePauses, type Move } from "./changes.ts";
import { assertHostsSuffice, problemOf } from "./hosts.ts";
import { ProjectStandby } from "./project-standby.ts";

const snapshotMs = 5000;
const drillCopyMs = 60_000;

export class Standbys {
  readonly #leader: VolumeLeader;
  readonly #move: Move;
  readonly #projects = new Map<string, ProjectStandby>();

  constructor(leader: VolumeLeader, move: Move) {
    this.#leader = leader;
    this.#move = move;
    const prefixes = [recordKeys.state(""), recordKeys.volumes("")];
    const follow = (keys: Iterable<string>): void => {
      const names = [...keys].flatMap((key) =>
        prefixes.flatMap((prefix) => (key.startsWith(prefix) ? key.slice(prefix.length) : [])),
      );
      for (const project of new Set(names.map(projectOf))) this.#follow(project);
    };
    follow(leader.cluster.catalog.registry.records.keys());
    leader.controller.onRecords(follow);
    const changesOf = (project: string): Changes | undefined => this.#projects.get(project)?.changes;
    for (const kind of changeKinds)
      leader.controller.operations.handle(
        kind,
        async (operation: ChangeOperation) => changesOf(operation.record.subject)?.perform(kind, operation),
        {
          retry: {
            pauses: changePauses[kind],
            need: ({ subject }) => changesOf(subject)?.need(kind) ?? "obsolete",
          },
        },
      );
  }

  /** Throws ServiceError if the volume is not in a pool. */
  of(volume: Volume): ProjectStandby {
    const standby = this.#projects.get(projectOf(volume.owner));
    if (standby && volume.subvolume) return standby;
    throw conflict(
      `${volumeId(volume)} has no standby; add x-argosy: { Standby: SIZE } at the top of its Compose file`,
    );
  }

  /** A deploy goes on without its snapshot, because it may be the remedy for whatever prevents that. */
  async beforeDeploy(specs: readonly ServiceSpec[], isDryRun: boolean): Promise<void> {
    const leader = this.#leader;
    for (const [project, own] of Map.groupBy(specs, ({ name }) => projectOf(name))) {
      await assertHostsSuffice(own, leader);
      const [standby, { primary = "" } = {}] = [
        this.#projects.get(project),
        leader.cluster.catalog.standby(project),
      ];
      if (isDryRun || !standby || !isLive(primary, leader.cluster)) continue;
      await leader
        .briefly(primary, snapshotMs, (signal) => standby.rounds.snapshot(signal))
        .catch((error: unknown) => {
          const problem = problemOf(error);
          leader.modules.logger.warn({ project, problem }, "failed to take a snapshot before a deploy");
        });
    }
  }

  /** The snapshots on the volume's host, with their times by the wall clock. */
  async snapshotsOf(volume: Volume, signal: AbortSignal): Promise<readonly Snapshot[]> {
    assertReachable(volume.machine, volume.host, this.#leader.cluster);
    const { rounds } = this.of(volume);
    return snapshotsOfVolume(await rounds.inspect(volume.machine, signal), volume, rounds.history.skewMs);
  }

  /** The volume on the host whose snapshots can be read: the primary, or else the standby. Undefined if neither is up. */
  snapshotSourceOf(volume: Volume): Volume | undefined {
    const { cluster } = this.#leader;
    const machine = [volume.machine, cluster.catalog.standby(projectOf(volume.owner))?.standby].find(
      (id) => volume.subvolume && id && isLive(id, cluster),
    );
    return machine ? { ...volume, machine, host: hostName(machine, cluster) } : undefined;
  }

  /** A tar stream of the volume in its newest snapshot up to `at`, or in that of this `exact` time. */
  async exportSnapshot(volume: Volume, at: number, exact = false): Promise<Readable> {
    const source = this.snapshotSourceOf(volume) ?? volume;
    const snapshots = await this.snapshotsOf(source, this.#leader.signal);
    const snapshot = chooseSnapshot(snapshots, at, exact);
    if (!snapshot && exact) throw conflict(noPointText(volumeId(volume), at));
    if (!snapshot) throw noSnapshotError(source, snapshots);
    return this.#export(source, snapshot.name);
  }

  /** A tar stream of the volume in a snapshot that is taken now. */
  async exportPresent(volume: Volume): Promise<Readable> {
    const report = await this.of(volume).rounds.snapshot(this.#leader.signal);
    const newest = newestOf(report);
    if (!newest || outdatedIn(report, [volume]).length > 0) throw noSnapshotError(volume, []);
    return this.#export(volume, newest.name);
  }

  #export(volume: Volume, snapshot: string): Promise<Readable> {
    const { modules, signal } = this.#leader;
    const { rounds } = this.of(volume);
    const opened = modules.hosts.exportInstant({ ...directoryAt(volume, volume), snapshot }, signal);
    // The caller sees any failure, in the promise or in the stream.
    rounds.pinning([snapshot], async () => finished(await opened)).catch(() => {});
    return opened;
  }

  async failoverObstacle(project: string): Promise<FailoverObstacle | null> {
    return (await this.#projects.get(project)?.failoverObstacle()) ?? null;
  }

  /** Makes a writable copy of the standby's newest snapshot for a drill, or deletes it. Returns the directories by volume ID. */
  async drillCopy(project: string, machine: string, isWanted: boolean): Promise<Map<string, string>> {
    const { hosts } = this.#leader.modules;
    const found = await this.#leader.briefly(machine, drillCopyMs, (signal) =>
      hosts.pool(machine, "pool-drill", { project, isWanted }, signal),
    );
    const base = drillPath(volumesDirectory, project);
    return new Map(found.map((each) => [volumeId(each), pathIn(base, each, each.generation)]));
  }

  /** Drains a live primary, which hands its projects over. Returns what it still waits for, or null. Rejects if no host can take one. */
  async handOver(host: string): Promise<string | null> {
    const leader = this.#leader;
    const { cluster } = leader;
    const pooled = cluster.catalog.allVolumes().filter((each) => each.subvolume && each.host === host);
    const [first] = pooled;
    if (!first || isGone(first.machine, cluster)) return null;
    if (!pooled.some(({ task }) => isRunning(task)))
      for (const volume of pooled) targetFor(groupOf(volume, cluster.catalog), undefined, cluster);
    if (!isDrainedHost(first.machine, cluster.catalog))
      await leader.step(({ write }) =>
        write.add([put(registryKeys.metadata(first.machine, drainingKey), "true")]),
      );
    return (
      this.of(first).changes.problemOf(...changeKinds) ??
      `${projectOf(first.owner)} is still moving to its standby`
    );
  }

  /** Stages all volumes of the task as they were in a snapshot of their own pool. False if each needs `restore`. */
  restoreAll(snapshot: string, task: RunningTask): Promise<boolean> {
    const sources = task.volumes.map(({ owner, name }) => ({ owner, name, generation: 0, snapshot }));
    const { rounds } = this.of(task.volumes[0]!);
    return rounds.pinning([snapshot], () => fillBySnapshot(this.#leader, task, sources));
  }

  /** Fills the staged directory of `volume` with what `source` had in a snapshot. */
  restore(volume: Volume, source: Volume, snapshot: string, task: RunningTask): Promise<void> {
    const { hosts } = this.#leader.modules;
    const to = task.staged(volume);
    const { owner, name, machine } = source;
    const project = projectOf(owner);
    const isSamePool =
      project === projectOf(volume.owner) && machine === to.machine && volume.task!.subvolume !== undefined;
    return this.of(source).rounds.pinning([snapshot], async () => {
      if (isSamePool)
        await hosts.pool(
          machine,
          "pool-clone",
          { from: { owner, name, generation: 0, snapshot }, to },
          task.signal,
        );
      else
        await hosts.copy({ owner, name, machine, generation: 0, snapshot }, to, { ...task, isFinal: true });
    });
  }

  viewOf(volume: Volume): StandbyView | undefined {
    const { owner, subvolume } = volume;
    const { cluster } = this.#leader;
    const project = projectOf(owner);
    const [record, standby] = [cluster.catalog.standby(project), this.#projects.get(project)];
    if (!record || !subvolume) return undefined;
    const report = standby?.rounds.reports.get(record.primary);
    return {
      host: record.standby && hostName(record.standby, cluster),
      state: record.state,
      ageMs: standby?.ageMs ?? null,
      failover: settingOf(latestSpecsOf(project, cluster.catalog))?.failover ?? "manual",
      sizeBytes: report?.sizeBytes || record.sizeBytes,
      freeBytes: report?.freeBytes ?? null,
      snapshots: (report ? snapshotsOfVolume(report, volume, standby!.rounds.history.skewMs) : []).map(
        ({ time }) => time,
      ),
      lastFailover: record.failover,
    };
  }

  #follow(project: string): void {
    const { catalog } = this.#leader.cluster;
    const isWanted = catalog.standby(project) ?? settingOf(latestSpecsOf(project, catalog));
    const standby = this.#projects.get(project);
    if (isWanted && standby) standby.wake();
    else if (isWanted) this.#projects.set(project, new ProjectStandby(project, this.#leader, this.#move));
    else if (this.#projects.delete(project)) standby!.close();
  }
}
