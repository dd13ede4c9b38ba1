/** Runs the operation that restores volumes. It records one task for each replica, together with its snapshots, and then follows them all. */

import { SerialQueue } from "../../../../base/serial-queue.ts";
import type { RecordWrite } from "../../../../cluster/records/core/record.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { followsRecords } from "../../../rollout/controller/core/slots/placement.ts";
import type { RunningOperation } from "../../../rollout/operations/shell/runner.ts";
import { isHostPath, isRunning, type Volume, volumeId, waysOut } from "../../../spec/model/volumes.ts";
import { outcomeLines } from "../../volumes/core/describe.ts";
import { hasLiveStandby, isLive, writtenWith } from "../../volumes/core/groups.ts";
import { recordReplacement } from "../../volumes/shell/replacement.ts";
import { finishTask } from "../../volumes/shell/task-operation.ts";
import type { TaskRecorder, TaskRequest } from "../../volumes/shell/tasks.ts";
import { noPointText } from "../../volumes/standby/core/history.ts";
import { lostDirectoryLines } from "../core/directories.ts";
import {
  backupLimits,
  backupView,
  type RestoreIntent,
  type RestorePart,
  type RestoreResult,
} from "../core/operations.ts";
import { settingsIn } from "../core/records.ts";
import { underPresentIds } from "../core/renames.ts";
import {
  assertHostUnchanged,
  chooseAgain,
  planLines,
  planRestore,
  planRestoreFrom,
  type RestorePlan,
} from "../core/restore.ts";
import {
  isOwnSnapshot,
  planSnapshotRestore,
  snapshotSourceOf,
  snapshotToRestore,
} from "../core/snapshot-restore.ts";
import { type Backup, backupsOf, chooseBackups } from "../core/snapshots.ts";
import { policyOf } from "../core/status.ts";
import { type BackupLeader, problemLengthMax } from "./leader.ts";

/** The longest time between two regular snapshots. */
const snapshotGapMs = 3_600_000;

export type RestoreOperation = RunningOperation<RestoreIntent, RestoreResult>;

export class VolumeRestore {
  readonly #operation: RestoreOperation;
  readonly #leader: BackupLeader;
  /** An earlier leader began it. That leader's host may be down now, and newer backups may exist. */
  readonly #isInherited: boolean;
  /** The parts share one record. */
  readonly #writes = new SerialQueue();
  readonly #notes: string[] = [];
  readonly #problems: string[] = [];

  constructor(operation: RestoreOperation, isInherited: boolean, leader: BackupLeader) {
    this.#operation = operation;
    this.#isInherited = isInherited;
    this.#leader = leader;
  }

  finish(): Promise<void> {
    const operation = this.#operation;
    return this.#leader.reading(async () => {
      if (!this.#result.isPlanned) {
        const problem = await this.#problemOf(this.#plan());
        const problems = [...this.#problems, problem ?? []].flat().slice(0, backupLimits.problems);
        await operation.update({ isPlanned: true, problems }, ...this.#notes);
      }
      const outcomes = await Promise.allSettled(
        this.#result.parts.map((_, index) => this.#finishPart(index)),
      );
      for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
      const problems = [
        ...this.#result.problems,
        ...this.#result.parts.flatMap(({ problem }) => problem ?? []),
      ];
      if (problems.length === 0) return;
      operation.signal.throwIfAborted();
      throw conflict(problems.join("; "));
    });
  }

  get #result(): RestoreResult {
    return this.#operation.record.result;
  }

  async #plan(): Promise<void> {
    const { signal, show, record } = this.#operation;
    const {
      volume,
      to,
      only,
      from,
      requestedAt,
      at = this.#isInherited ? requestedAt : undefined,
    } = record.request;
    if (volume !== null && this.#result.parts.length > 0) return;
    const snapshot = volume === null ? null : await this.#findSnapshot(volume, at);
    if (snapshot?.isBest) return void (await this.#addPart(snapshot.plan));
    show("listing the backups");
    const backups = backupsOf(await (await this.#leader.open()).restic(signal).snapshots());
    if (this.#isInherited) await this.#leader.awaitHosts(this.#operation);
    if (volume === null) return this.#planAll(at, backups);
    const backupTime = snapshot && chooseBackups(backups, [snapshot.source], at ?? null)?.[0]?.time;
    if (snapshot && snapshot.time >= (backupTime ?? 0)) await this.#addPart(snapshot.plan);
    else if (from !== undefined)
      await this.#addPart((cluster) => planRestoreFrom(volume, { from, at, only }, backups, cluster));
    else await this.#addPart((cluster) => planRestore(volume, { at, to, only }, backups, cluster));
  }

  /** The snapshot that the restore may use. Unless it `isBest`, a backup may be closer to `at`. */
  async #findSnapshot(
    volume: string,
    at: number | undefined,
  ): Promise<{
    source: string;
    time: number;
    isBest: boolean;
    plan: (cluster: Cluster) => RestorePlan;
  } | null> {
    const { signal, record } = this.#operation;
    const { request } = record;
    const leader = this.#leader;
    if (this.#isInherited) await leader.awaitHosts(this.#operation);
    const source = snapshotSourceOf(volume, request, leader.volumes.cluster);
    if (!source) return null;
    const snapshots = await leader.modules.standbys!.snapshotsOf(source, signal);
    const mayUseBackup = Boolean(settingsIn(leader.registry));
    const snapshot = snapshotToRestore(source, snapshots, { ...request, at }, mayUseBackup);
    if (!snapshot) return null;
    return {
      source: volumeId(source),
      time: snapshot.time,
      isBest: !mayUseBackup || at === undefined || at - snapshot.time <= snapshotGapMs,
      plan: (cluster) => planSnapshotRestore(volume, source, snapshot, request.only === true, cluster),
    };
  }

  /** Every volume whose host is not live, or whose directory is missing. */
  async #planAll(at: number | undefined, backups: readonly Backup[]): Promise<void> {
    const { catalog } = this.#leader.volumes.cluster;
    const found = underPresentIds(backups, catalog.allVolumes());
    const hasBackup = (volume: Volume): boolean => found.some((each) => each.volume === volumeId(volume));
    const { lost, down } = await this.#lostVolumes((volume) => volume.hasData || hasBackup(volume));
    const isLost = (each: Volume): boolean =>
      !each.hasData || lost.some((other) => volumeId(other) === volumeId(each));
    // Those with a backup come first, because their tasks take the rest of their group along.
    for (const volume of [...lost.filter(hasBackup), ...lost.filter((each) => !hasBackup(each))]) {
      this.#operation.signal.throwIfAborted();
      const id = volumeId(volume);
      if (this.#result.parts.some(({ task }) => task!.volumes.includes(id))) continue;
      if (down.has(volume.machine) && hasLiveStandby(volume, this.#leader.volumes.cluster)) {
        this.#notes.push(
          `${id} is not restored, because it has a standby; use that with agent volume promote ${id}`,
        );
        continue;
      }
      if (!hasBackup(volume) && policyOf(volume, catalog) === "off") {
        const advice = isHostPath(volume)
          ? waysOut(volume)
          : `start empty with agent volume restore ${id} --empty`;
        this.#notes.push(`${id} is not backed up; ${advice}`);
        continue;
      }
      const wasLive = !down.has(volume.machine);
      // The other volumes of a replica may have their data, and must not go back in time unasked.
      const only = wasLive && !writtenWith(volume, catalog).every(isLost);
      const plan = (cluster: Cluster): RestorePlan => {
        assertHostUnchanged(volume, wasLive, cluster);
        return planRestore(id, { at, only, takesTied: true }, backups, cluster);
      };
      const problem = await this.#problemOf(this.#addPart(plan));
      if (problem !== null) this.#problems.push(problem.includes(id) ? problem : `${id}: ${problem}`);
    }
    this.#notes.push(...lostDirectoryLines(backups, at, this.#leader.volumes.cluster));
    if (this.#notes.length + lost.length + this.#result.parts.length === 0)
      this.#notes.push("Every volume is on a live host. Nothing was restored.");
  }

  /** `down` are the machines whose volumes count as lost without a search. */
  async #lostVolumes(
    needsDirectory: (volume: Volume) => boolean,
  ): Promise<{ lost: Volume[]; down: Set<string> }> {
    await this.#leader.volumes.controller.assertNoLateHost();
    const { cluster, signal, modules } = this.#leader.volumes;
    const lost: Volume[] = [];
    const idle = cluster.catalog.allVolumes().filter(({ task }) => !isRunning(task));
    const down = new Set(idle.map(({ machine }) => machine).filter((machine) => !isLive(machine, cluster)));
    for (const [machine, volumes] of Map.groupBy(idle, (volume) => volume.machine)) {
      if (down.has(machine)) lost.push(...volumes);
      else if (followsRecords(machine, cluster)) {
        const found = await modules.hosts.survey(machine, null, signal);
        // A volume that was started empty on purpose gets its directory with its first replica.
        const isMissing = (volume: Volume): boolean =>
          (volume.hasData || volume.task?.kind !== "reset") &&
          !found.some(
            ({ owner, name, state, generation }) =>
              owner === volume.owner &&
              name === volume.name &&
              (state === "active" || (state === "staged" && generation === volume.generation)),
          );
        lost.push(
          ...volumes.filter((volume) => !isHostPath(volume) && needsDirectory(volume) && isMissing(volume)),
        );
      }
    }
    return { lost, down };
  }

  #addPart(decide: (cluster: Cluster) => RestorePlan): Promise<unknown> {
    const operation = this.#operation;
    let plan: RestorePlan;
    const save: TaskRecorder["save"] = ({ cluster, write }, task) => {
      operation.signal.throwIfAborted();
      const first = plan.volumes[0]!;
      if (this.#isInherited && operation.record.request.live.includes(first.machine))
        assertHostUnchanged(first, true, cluster);
      const part: RestorePart = {
        task,
        attempts: [task.task!],
        to: plan.to,
        wasLive: isLive(first.machine, cluster),
        generations: plan.volumes.map(({ generation }) => generation),
      };
      const backups = [...this.#result.backups, ...plan.backups.map(backupView)];
      operation.save(write, { parts: [...this.#result.parts, part], backups }, ...planLines(plan, task.host));
    };
    const choose: TaskRequest["choose"] = ({ cluster }) => {
      plan = decide(cluster);
      const { volume, at, exact } = operation.record.request;
      if (exact && !plan.backups.some(({ time }) => Math.floor(time) === at))
        throw conflict(noPointText(volume!, at!));
      return { ...plan, isFromPool: isOwnSnapshot(plan.backups) };
    };
    return this.#startTask(choose, { save });
  }

  #startTask(choose: TaskRequest["choose"], recorder: TaskRecorder): Promise<unknown> {
    const leader = this.#leader;
    return this.#writes.run(() =>
      recordReplacement(leader.volumes, { kind: "restore", choose, recorder }, (task) =>
        leader.fill(task, this.#result.backups),
      ),
    );
  }

  async #finishPart(index: number): Promise<void> {
    const { volumes } = this.#leader;
    const step = this.#stepOf(index);
    const part = step.record.result;
    if (part.problem !== undefined) return;
    const startAgain = async (recorder: TaskRecorder): Promise<void> => {
      await this.#leader.awaitHosts(this.#operation);
      const isFromPool = isOwnSnapshot(this.#result.backups);
      await this.#startTask(({ cluster }) => ({ ...chooseAgain(part, cluster), isFromPool }), recorder);
    };
    const problem = await this.#problemOf(finishTask(step, volumes, startAgain));
    if (problem === null)
      await step.update({ problem }, ...outcomeLines(part.task!, "restored on", volumes.cluster));
    else await step.update({ problem: `the restore of ${part.task!.volumes[0]} failed: ${problem}` });
  }

  /** The operation, with one part as its result. Only the first unfinished part shows its progress. */
  #stepOf(index: number): RunningOperation<RestoreIntent, RestorePart> {
    const operation = this.#operation;
    const save = (write: RecordWrite, changes: Partial<RestorePart>, ...lines: string[]): void => {
      const { parts } = this.#result;
      operation.save(write, { parts: parts.with(index, { ...parts[index]!, ...changes }) }, ...lines);
    };
    return {
      ...operation,
      get record() {
        return { ...operation.record, result: operation.record.result.parts[index]! };
      },
      show: (...args) => {
        if (this.#result.parts.findIndex(({ problem }) => problem === undefined) === index)
          operation.show(...args);
      },
      save,
      update: (...args) =>
        this.#writes.run(() => this.#leader.volumes.step(({ write }) => save(write, ...args))),
    };
  }

  /** Rejects if the store has failed or the leadership has ended, because the procedure then runs again. */
  async #problemOf(work: Promise<unknown>): Promise<string | null> {
    try {
      await work;
      return null;
    } catch (error) {
      if (!(error instanceof ServiceError) || this.#leader.volumes.signal.aborted) throw error;
      return error.message.slice(0, problemLengthMax);
    }
  }
}
