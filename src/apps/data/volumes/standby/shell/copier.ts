/** Runs a project's regular rounds, and remembers how they went. */
import { AgentError, messageOf } from "../../../../../base/errors.ts";
import { repeat } from "../../../../../base/repeat.ts";
import { SharedRun } from "../../../../../base/shared-run.ts";
import { TaskLoop } from "../../../../../base/task-loop.ts";
import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import { hostName } from "../../../../rollout/controller/core/observe.ts";
import { isHeld, isRunning } from "../../../../spec/model/volumes.ts";
import { isLive } from "../../core/groups.ts";
import type { VolumeLeader } from "../../shell/leader.ts";
import { isSound, standbyTimings } from "../core/plan.ts";
import { isLowOnSpace } from "../core/pool.ts";
import { isDraining, isLost, pooledVolumes } from "../core/project.ts";
import { LaterDataError, type Rounds } from "./rounds.ts";

/** What this leader has seen of one primary and its standby. */
export interface Pair {
  readonly key: string;
  readonly since: number;
  /** The start of the last successful round. */
  confirmedAt: number | null;
  /** The last time at which nothing spoke against the standby's host. */
  usableAt: number;
  /** Why the last round failed. */
  problem: string | null;
  hasLaterData: boolean;
}

const idleMs = 1000;

export class Copier {
  readonly #project: string;
  readonly #leader: VolumeLeader;
  readonly #rounds: Rounds;
  readonly #signal: AbortSignal;
  readonly #loop: TaskLoop;
  #pair: Pair | null = null;
  #round = new AbortController();

  constructor(project: string, leader: VolumeLeader, rounds: Rounds, signal: AbortSignal) {
    this.#project = project;
    this.#leader = leader;
    this.#rounds = rounds;
    this.#signal = signal;
    this.#loop = new TaskLoop(
      { action: `copy ${project}`, step: () => this.#step() },
      { ...leader.modules, signal },
    );
    leader.controller.copiers.set(project, () => this.#loop.wake());
  }

  /** Returns the present pair. It ends the round of an earlier one, or of one with a lost host. */
  observe(): Pair {
    const { cluster } = this.#leader;
    const { primary, standby, subvolume } = cluster.catalog.standby(this.#project) ?? {};
    const key = `${primary} ${standby} ${subvolume}`;
    if (
      key !== this.#pair?.key ||
      [primary, standby].some((id) => id && isLost(id, this.#project, cluster))
    ) {
      this.#round.abort(conflict("a host is down or faulty"));
      this.#round = new AbortController();
    }
    if (key === this.#pair?.key) return this.#pair;
    this.#loop.wake();
    this.#pair = {
      key,
      since: cluster.now,
      confirmedAt: null,
      usableAt: cluster.now,
      problem: null,
      hasLaterData: false,
    };
    return this.#pair;
  }

  async #step(): Promise<number> {
    const pair = this.observe();
    const { cluster, modules } = this.#leader;
    const record = cluster.catalog.standby(this.#project);
    if (!record) return idleMs;
    const { primary, standby } = record;
    const vouch = (): void => {
      const present = this.#leader.cluster;
      if (standby && isSound(standby, this.#project, present) && !isDraining(standby, present))
        pair.usableAt = present.now;
    };
    const volumes = pooledVolumes(this.#project, cluster.catalog);
    const isHandingOver = volumes.some(({ task, machine }) => isRunning(task) && task.to !== machine);
    if (volumes.length === 0 || !isLive(primary, cluster) || (isHandingOver && volumes.some(isHeld))) {
      vouch();
      return idleMs;
    }
    const signal = AbortSignal.any([this.#signal, this.#round.signal]);
    const failureOf = (work: Promise<unknown>): Promise<unknown> =>
      work.then(
        () => null,
        (error: unknown) => (error instanceof AgentError || signal.aborted ? error : Promise.reject(error)),
      );
    const snapshots = new SharedRun(async () => {
      await failureOf(this.#rounds.prepare(primary, signal));
      await failureOf(this.#rounds.snapshot(signal));
      await failureOf(this.#rounds.prune(primary, true, signal));
    });
    if (isHandingOver) {
      vouch();
      await snapshots.run();
      return standbyTimings.round;
    }
    await failureOf(this.#rounds.prepare(primary, signal));
    const stopSnapshots = repeat(modules.clock, standbyTimings.round, () => void snapshots.run());
    const isUp = standby !== null && isLive(standby, cluster);
    // A first copy may take longer than a failing standby gets to recover, so its progress counts.
    const failure = isUp
      ? await failureOf(this.#rounds.copy(standby, { signal, progress: vouch }))
      : conflict(`${hostName(standby ?? "", cluster)} is down or not responding`);
    stopSnapshots();
    // The snapshots go on without the standby. If that fails too, another standby would not help.
    const ofPrimary = failure && (await failureOf(this.#rounds.snapshot(signal)));
    pair.hasLaterData = failure instanceof LaterDataError;
    pair.problem = failure ? messageOf(ofPrimary ?? failure) : null;
    if (!failure || ofPrimary || pair.hasLaterData) vouch();
    if (!failure) {
      pair.confirmedAt = cluster.now;
      this.#leader.controller.copiedAt.set(this.#project, cluster.now);
    }
    const source = this.#rounds.reports.get(primary);
    const needsSpace = Boolean(source && isLowOnSpace(source) && failure) && record.state !== "current";
    await failureOf(this.#rounds.prune(primary, !needsSpace, signal));
    if (isUp) await failureOf(this.#rounds.prune(standby, true, signal));
    return Math.max(0, cluster.now + standbyTimings.round - modules.clock.now());
  }
}
