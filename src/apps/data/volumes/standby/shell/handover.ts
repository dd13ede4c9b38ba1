/** The tasks that give a project's pooled volumes to another host. */

import { repeat } from "../../../../../base/repeat.ts";
import { conflict, ServiceError } from "../../../../../cluster/records/core/service-error.ts";
import { decideCancelAll } from "../../../../deploy/services/core/project-commands.ts";
import { assertNoImageDataOn } from "../../../../deploy/services/core/slots/image-data-refusals.ts";
import { hostName } from "../../../../rollout/controller/core/observe.ts";
import { fits } from "../../../../rollout/controller/core/slots/placement.ts";
import { latestSpecsOf } from "../../../../rollout/controller/core/standby/standby.ts";
import {
  type Failover,
  isSameName,
  lossText,
  switchoverCause,
  type Volume,
  volumeId,
} from "../../../../spec/model/volumes.ts";
import { assertReachable, isLive, machineNamed, usersOfAll } from "../../core/groups.ts";
import { type Change, commit, idsOf } from "../../core/tasks.ts";
import type { TaskStart } from "../../core/views.ts";
import type { RunningTask, VolumeLeader } from "../../shell/leader.ts";
import { recordTask, type TaskRecorder } from "../../shell/tasks.ts";
import { revoke } from "../core/pairing.ts";
import { copyObstacle, failoverObstacle, isSound, urgentStep } from "../core/plan.ts";
import { newestOf, outdatedIn, type PoolReport, promotionWarnings, revertedBy } from "../core/pool.ts";
import { pooledVolumes } from "../core/project.ts";
import type { Rounds } from "./rounds.ts";

export interface PromoteRequest {
  readonly to?: string | undefined;
  /** Goes on without the last writes although the primary is up. */
  readonly force?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
}

/** A round that takes less than this leaves little for the last one. */
const shortRoundMs = 2000;
const liveRoundsMax = 5;
/** The last round of a faulty host may make no progress for this long. */
const stallMs = 10_000;
const inspectMs = 5000;
/** What a failover may take to begin, beyond the agent TTL: an election, for example. */
const detectionMs = 15_000;

export class Handover {
  readonly #project: string;
  readonly #leader: VolumeLeader;
  readonly #rounds: Rounds;

  constructor(project: string, leader: VolumeLeader, rounds: Rounds) {
    this.#project = project;
    this.#leader = leader;
    this.#rounds = rounds;
  }

  /** For a move, while the replicas run. */
  async catchUp(task: RunningTask): Promise<void> {
    const { clock } = this.#leader.modules;
    for (let count = 0; count < liveRoundsMax; count++) {
      const startedAt = clock.now();
      await this.#rounds.copy(task.volumes[0]!.task!.to, task);
      if (clock.now() - startedAt < shortRoundMs) return;
    }
  }

  /** For a move, once the replicas have stopped. Returns the volumes that it has staged. */
  async finish(task: RunningTask): Promise<Volume[]> {
    const snapshot = await this.#rounds.copy(task.volumes[0]!.task!.to, task);
    return snapshot === null ? [] : this.#stage(snapshot, task);
  }

  /** Why the primary's loss at this moment would need a command. */
  async obstacle(): Promise<string | null> {
    const [record, { cluster }] = [this.#rounds.record, this.#leader];
    const volumes = pooledVolumes(this.#project, cluster.catalog);
    return (
      failoverObstacle(this.#project, record, volumes, cluster) ??
      copyObstacle(await this.#inspect(record.standby!), volumes, -detectionMs)
    );
  }

  /** Rejects with ServiceError if the standby's copy needs a command. */
  async failOver(recorder: TaskRecorder): Promise<TaskStart> {
    const { standby, subvolume } = this.#rounds.record;
    const check = (report: PoolReport): void => {
      const { catalog, table } = this.#leader.cluster;
      const fenceMs = table.machines.get(standby!)?.report.ttlMs ?? 0;
      const obstacle = copyObstacle(report, pooledVolumes(this.#project, catalog), fenceMs);
      if (obstacle !== null) throw conflict(obstacle);
    };
    const report = await this.#inspect(standby!);
    const choose = (change: Change): Volume[] => {
      const { cluster, records } = change;
      const record = records.standby(this.#project);
      const isStillDue = urgentStep(this.#project, cluster)?.type === "failover";
      if (!isStillDue || record?.subvolume !== subvolume || record.standby !== standby)
        throw conflict("the hosts have changed meanwhile");
      check(report);
      // In this transaction, because the primary may go alone before the next.
      if (!isLive(record.primary, cluster)) revoke(change, this.#project);
      return pooledVolumes(this.#project, cluster.catalog);
    };
    return this.#start(standby!, choose, {}, recorder);
  }

  /** Takes the newest copy that a live host has, whatever its age. */
  async promote(request: PromoteRequest, recorder: TaskRecorder): Promise<TaskStart> {
    const leader = this.#leader;
    await leader.controller.assertNoLateHost();
    const { cluster } = leader;
    const { primary, standby, former, subvolume } = this.#rounds.record;
    const named = request.to === undefined ? undefined : machineNamed(request.to, cluster);
    if (named) assertReachable(named, request.to!, cluster);
    const holders = [standby ?? [], former]
      .flat()
      .filter((id) => isLive(id, cluster) && id === (named ?? id));
    const reports = new Map(
      await Promise.all(holders.map(async (id) => [await this.#inspect(id), id] as const)),
    );
    // Only the standby is expected to have the present generation, or one that the store does not know.
    const rank = ([each, id]: [PoolReport, string]): number => {
      const { subvolume: own = 0, time = 0 } = newestOf(each) ?? {};
      if (id === standby && own >= subvolume) return Number.MAX_SAFE_INTEGER;
      return own > subvolume && !named ? 0 : time;
    };
    const [report, to] = [...reports].filter(rank).sort((a, b) => rank(b) - rank(a))[0] ?? [];
    if (!report || !to)
      throw conflict(
        `${request.to ?? "no live host"} has ${request.to ? "no" : "a"} standby copy of ${this.#project}; see agent project status ${this.#project}`,
      );
    const choose = ({ cluster, records }: Change): Volume[] => {
      if (records.standby(this.#project)?.subvolume !== subvolume)
        throw conflict(
          `${this.#project} has changed hosts meanwhile; see agent project status ${this.#project}`,
        );
      const volumes = pooledVolumes(this.#project, cluster.catalog);
      if (!request.force && isLive(primary, cluster))
        for (const state of usersOfAll(volumes, cluster.catalog))
          assertNoImageDataOn(primary, state, cluster);
      return volumes;
    };
    const host = hostName(primary, cluster);
    const warnings = [
      `the copy is from ${new Date(this.#timeOf(report)).toISOString().slice(0, 19)}Z; later writes stay in a kept copy on ${host}`,
      ...promotionWarnings(report, pooledVolumes(this.#project, cluster.catalog)),
      ...latestSpecsOf(this.#project, cluster.catalog)
        .filter((spec) => spec.standby && fits(spec, to, cluster) === false)
        .map(
          ({ name }) =>
            `the placement constraints of ${name} exclude ${hostName(to, cluster)}, so it cannot start there`,
        ),
      ...(isLive(primary, cluster)
        ? []
        : [`make sure that ${host} is off: a host that is only cut off may keep its replicas running`]),
    ];
    const mayLose = request.force || !isSound(primary, this.#project, cluster);
    const start = await this.#start(to, choose, request, recorder);
    return mayLose ? { ...start, warnings: [...warnings, ...(start.warnings ?? [])] } : start;
  }

  #start(
    to: string,
    volumesOf: (change: Change) => Volume[],
    { dryRun, force }: PromoteRequest,
    recorder: TaskRecorder,
  ): Promise<TaskStart> {
    const choose = (change: Change): { volumes: Volume[]; to: string } => {
      const volumes = volumesOf(change);
      if (volumes.length === 0) throw conflict(`${this.#project} has no volume in its pool`);
      // A paused rollout creates no replicas.
      const paused = usersOfAll(volumes, change.cluster.catalog).filter(
        ({ rollout }) => rollout.phase === "paused",
      );
      for (const edit of dryRun ? [] : decideCancelAll(paused, change.cluster.catalog).edits)
        change.write.edit(edit);
      return { volumes, to };
    };
    return recordTask(this.#leader, { kind: "failover", dryRun, choose, recorder }, (task) =>
      this.#run(task, force === true),
    );
  }

  async #run(task: RunningTask, force: boolean): Promise<void> {
    const leader = this.#leader;
    const { volumes, signal } = task;
    const { to } = volumes[0]!.task!;
    await task.stopReplicas();
    const last = await this.#lastRound(task, force);
    const report = await this.#rounds.inspect(to, signal);
    const isComplete = report.ageMs !== null && outdatedIn(report, volumes).length === 0;
    const undoneTasks = [...new Set(revertedBy(report, volumes).map(({ generation }) => generation))];
    const lostSince = this.#timeOf(report);
    const snapshot = last ?? newestOf(report)?.name;
    if (snapshot === undefined) throw conflict(`${hostName(to, leader.cluster)} has no complete copy`);
    const filled = new Set((await this.#stage(snapshot, task)).map(volumeId));
    signal.throwIfAborted();
    await leader.step((change) => {
      const { cluster, records, write } = change;
      const { isGated, pairing } = records.standby(this.#project)!;
      commit(change, volumes, {
        filled,
        missing: new Set(),
        ...(last !== null && { cause: switchoverCause }),
      });
      if (last !== null) return;
      const failover: Failover = {
        time: cluster.wallMs,
        from: volumes[0]!.host,
        to: hostName(to, cluster),
        lostSince,
        lostUntil: null,
        started: "none",
        generation: volumes[0]!.task!.id,
        ...(undoneTasks.length > 0 && { undoneTasks }),
        ...(isGated &&
          pairing?.isPaired &&
          pairing.standby === to &&
          isComplete && { hasAnsweredWrites: true }),
      };
      records.putStandby(this.#project, { ...records.standby(this.#project)!, failover });
      write.event(volumes[0]!.owner, `${idsOf(volumes)}: ${lossText(failover)}`, "failover");
    });
    void leader.settleAfterCommit(to, volumes);
  }

  /** Null if the primary cannot send its last writes. A sound one has to, unless the user says otherwise. */
  async #lastRound(task: RunningTask, force: boolean): Promise<string | null> {
    const { cluster, modules } = this.#leader;
    const [from, to] = [task.volumes[0]!.machine, task.volumes[0]!.task!.to];
    if (!isLive(from, cluster)) return null;
    const isRequired = !force && isSound(from, this.#project, cluster);
    const stalled = new AbortController();
    const signal = AbortSignal.any([task.signal, stalled.signal]);
    let progressAt = modules.clock.now();
    const progress = (bytes: number): void => {
      progressAt = modules.clock.now();
      task.progress(bytes);
    };
    const stopWatching = repeat(modules.clock, 500, () => {
      if (!isRequired && modules.clock.now() - progressAt > stallMs) stalled.abort();
    });
    const round = async (): Promise<string | null> => {
      for (const volume of task.volumes) await modules.hosts.awaitUnused(from, volume, signal);
      return this.#rounds.copy(to, { signal, progress });
    };
    return round()
      .finally(stopWatching)
      .catch((error: unknown) => {
        task.signal.throwIfAborted();
        if (!isRequired) return null;
        if (!(error instanceof ServiceError)) throw error;
        throw conflict(
          `${error.message}; to give up the writes that the standby lacks, run agent volume promote ${volumeId(task.volumes[0]!)} --force`,
        );
      });
  }

  async #stage(snapshot: string, { id, volumes, signal }: RunningTask): Promise<Volume[]> {
    const pooled = volumes.filter(({ subvolume }) => subvolume);
    const names = pooled.map(({ owner, name }) => ({ owner, name }));
    const request = { project: this.#project, snapshot, generation: id, volumes: names };
    const found = await this.#leader.modules.hosts.pool(
      volumes[0]!.task!.to,
      "pool-promote",
      request,
      signal,
    );
    return pooled.filter((volume) => found.some((each) => isSameName(each, volume)));
  }

  #inspect(machine: string): Promise<PoolReport> {
    return this.#leader.briefly(machine, inspectMs, (signal) => this.#rounds.inspect(machine, signal));
  }

  /** The last time at which the copy is known to have had every write. */
  #timeOf(report: PoolReport): number {
    const confirmed = report.ageMs === null ? 0 : Math.floor(this.#leader.cluster.wallMs - report.ageMs);
    return Math.max(confirmed, (newestOf(report)?.time ?? 0) + this.#rounds.history.skewMs);
  }
}
