import { TaskLoop } from "../../../../../base/task-loop.ts";
import { projectKinds } from "../../../../deploy/services/core/project-operations.ts";
import { hostName } from "../../../../rollout/controller/core/observe.ts";
import { goalOf } from "../../../../rollout/controller/core/records.ts";
import { belongsInPool } from "../../../../rollout/controller/core/standby/standby.ts";
import type { FailoverObstacle } from "../../../../spec/model/standby.ts";
import { isRunning, type StandbyRecord } from "../../../../spec/model/volumes.ts";
import { idsOf } from "../../core/tasks.ts";
import type { VolumeLeader } from "../../shell/leader.ts";
import {
  failoverNow,
  isGatedNow,
  isSound,
  routineSteps,
  standbyTimings,
  type UrgentStep,
  urgentStep,
} from "../core/plan.ts";
import { isLowOnSpace } from "../core/pool.ts";
import { pooledVolumes, standbyServices } from "../core/project.ts";
import { obstacleToStart } from "./admission.ts";
import { Changes, type Move } from "./changes.ts";
import { checkContact, silentPair } from "./contact.ts";
import { Copier } from "./copier.ts";
import { Handover } from "./handover.ts";
import { problemOf } from "./hosts.ts";
import { Rounds } from "./rounds.ts";
import { Routine, replaceRecord } from "./routine.ts";

type Health = Pick<StandbyRecord, "state" | "problem" | "lowSpace">;

const watchMs = 250;
const routineMs = 1000;
/** The text of a problem may contain sizes that keep changing. */
const problemUpdateMs = 60_000;
const problemLengthMax = 500;
/** How often the standby's host is checked while nothing is deployed. */
const admissionMs = { passed: 60_000, failed: 10_000 } as const;

export class ProjectStandby {
  readonly rounds: Rounds;
  readonly handover: Handover;
  readonly changes: Changes;
  readonly #project: string;
  readonly #leader: VolumeLeader;
  readonly #closed = new AbortController();
  readonly #signal: AbortSignal;
  readonly #maintaining: TaskLoop;
  readonly #contact: TaskLoop;
  readonly #admitting: TaskLoop;
  readonly #copier: Copier;
  readonly #routine: Routine;
  /** The last check of the standby's host, and the hosts and versions that it was for. */
  #admission: { readonly key: string; readonly obstacle: string | null; readonly dueAt: number } | null =
    null;
  #unfitSince: number | undefined;
  #aloneSince: number | undefined;
  #wasSilent = false;
  #recordedAt = Number.NEGATIVE_INFINITY;

  constructor(project: string, leader: VolumeLeader, move: Move) {
    this.#project = project;
    this.#leader = leader;
    this.rounds = new Rounds(project, leader);
    this.handover = new Handover(project, leader, this.rounds);
    this.changes = new Changes(project, { leader, move, rounds: this.rounds, handover: this.handover });
    this.#signal = AbortSignal.any([leader.signal, this.#closed.signal]);
    const modules = { ...leader.modules, signal: this.#signal };
    const action = `maintain the standby of ${project}`;
    const watch = new TaskLoop(
      { action, retryMs: { first: watchMs, max: 1000 }, step: () => this.#watch() },
      modules,
    );
    const step = async (): Promise<number> => {
      const waitMs = await checkContact(project, leader);
      if (leader.cluster.contacts?.get(project)?.state === "lost") watch.wake();
      return waitMs;
    };
    this.#contact = new TaskLoop({ action, step }, modules);
    this.#routine = new Routine(project, leader, this.#signal);
    this.#maintaining = new TaskLoop({ action, step: () => this.#maintain() }, modules);
    this.#admitting = new TaskLoop({ action, step: () => this.#admit() }, modules);
    this.#copier = new Copier(project, leader, this.rounds, this.#signal);
  }

  /** The time since the standby had every write; null if this leader has not seen that. */
  get ageMs(): number | null {
    const { confirmedAt } = this.#copier.observe();
    return confirmedAt === null ? null : Math.round(this.#leader.cluster.now - confirmedAt);
  }

  /** Why the project would not come back by itself if its primary were lost now. `needsCommand`: a promotion would bring it back. */
  async failoverObstacle(): Promise<FailoverObstacle | null> {
    const host = hostName(this.#record?.standby ?? "", this.#leader.cluster);
    const problem = await this.handover.obstacle().catch(problemOf);
    if (this.#record?.obstacle)
      return { problem: `${host} cannot run the services: ${this.#record.obstacle}`, needsCommand: false };
    if (problem !== null) return { problem, needsCommand: true };
    const isAdmitted = this.#admission?.key === this.#admissionKey && this.#admission.obstacle === null;
    return isAdmitted
      ? null
      : { problem: `${host} is being prepared for the present release`, needsCommand: false };
  }

  /** Call it when a record of the project's services or volumes has changed. */
  wake(): void {
    this.#maintaining.wake();
    this.#admitting.wake();
  }

  close(): void {
    this.#closed.abort();
    this.#leader.controller.copiers.delete(this.#project);
    this.#leader.controller.copiedAt.delete(this.#project);
    this.#leader.controller.noteContact(this.#project, undefined);
  }

  get #record(): StandbyRecord | undefined {
    return this.#leader.cluster.catalog.standby(this.#project);
  }

  async #watch(): Promise<number> {
    const { cluster } = this.#leader;
    const isSilent = silentPair(this.#project, cluster) !== null;
    if (isSilent && !this.#wasSilent) this.#contact.wake();
    this.#wasSilent = isSilent;
    this.#copier.observe();
    await this.changes.begin();
    const step = urgentStep(this.#project, cluster);
    const isBusy = pooledVolumes(this.#project, cluster.catalog).some(({ task }) => isRunning(task));
    if (!isBusy || this.#record?.state !== "waiting") await this.#recordHealth(this.#waitReason(step));
    return this.#untilTick(watchMs);
  }

  /** Why a project that has lost its primary does not fail over. */
  #waitReason(step: UrgentStep | null): string | null {
    if (step?.type === "wait") return step.problem;
    return step?.type === "failover" ? this.changes.problemOf("failover") : null;
  }

  /** The loops of all projects run at the same instants, because waking the process costs more than a step that finds no work. */
  #untilTick(periodMs: number): number {
    return periodMs - (this.#leader.modules.clock.now() % periodMs);
  }

  get #admissionKey(): string {
    const { catalog } = this.#leader.cluster;
    const goals = standbyServices(this.#project, catalog).map((state) => [state.name, goalOf(state)]);
    return JSON.stringify([this.#record?.standby, pooledVolumes(this.#project, catalog).length, goals]);
  }

  async #admit(): Promise<number> {
    const leader = this.#leader;
    const standby = this.#record?.standby;
    const key = this.#admissionKey;
    const isDue = key !== this.#admission?.key || leader.cluster.now >= this.#admission.dueAt;
    const isUp = standby && isSound(standby, this.#project, leader.cluster);
    if (!isUp || key !== this.#admission?.key || !this.#admission.obstacle) this.#unfitSince = undefined;
    else this.#unfitSince ??= leader.cluster.now;
    // A check that has passed holds until it is due, or until a record changes the key.
    if (!isDue && this.#admission!.obstacle === null) return this.#admission!.dueAt - leader.cluster.now;
    if (!isUp || !isDue) return watchMs;
    const obstacle = await obstacleToStart(this.#project, standby, leader, this.#signal);
    // A host that has just been lost has a problem of its own.
    if (obstacle === null || isSound(standby, this.#project, leader.cluster))
      this.#admission = {
        key,
        obstacle,
        dueAt: leader.cluster.now + admissionMs[obstacle === null ? "passed" : "failed"],
      };
    return watchMs;
  }

  #healthOf(record: StandbyRecord, waitsFor: string | null): Health {
    const { now, catalog } = this.#leader.cluster;
    const { since, confirmedAt, problem, hasLaterData } = this.#copier.observe();
    const lowSpace = [record.primary, record.standby ?? []].flat().filter((id) => {
      const report = this.rounds.reports.get(id);
      return report ? isLowOnSpace(report) : record.lowSpace.includes(id);
    });
    if (waitsFor !== null) return { state: "waiting", problem: waitsFor, lowSpace };
    if (record.standby === null)
      return { state: "missing", problem: this.#routine.problemOf("choose-standby"), lowSpace };
    const outside = catalog
      .volumesIn(this.#project)
      .filter((each) => !each.subvolume && belongsInPool(each, catalog));
    if (outside.length > 0) {
      const failure = this.changes.problemOf("pool-move");
      return {
        state: "copying",
        problem: failure && `cannot move ${idsOf(outside)} into the pool: ${failure}`,
        lowSpace,
      };
    }
    // Such a standby may have failed to apply a round that it has acknowledged.
    const isInDoubt =
      record.state !== "copying" &&
      problem !== null &&
      this.rounds.reports.get(record.standby)?.ageMs === null;
    if (hasLaterData || (isInDoubt && record.pairing?.isPaired)) return { state: "stale", problem, lowSpace };
    // A new leader keeps the recorded state until it knows better.
    if (confirmedAt === null && record.state !== "current")
      return { state: record.state === "stale" ? "stale" : "copying", problem, lowSpace };
    if (now - (confirmedAt ?? since) > standbyTimings.stale) return { state: "stale", problem, lowSpace };
    const isBehind = now - (this.#aloneSince ?? now) > standbyTimings.alone;
    return {
      state: "current",
      problem: isBehind ? "responses do not wait for it, because it is slow or unreachable" : null,
      lowSpace,
    };
  }

  async #recordHealth(waitsFor: string | null): Promise<void> {
    const record = this.#record;
    const { now } = this.#leader.cluster;
    if (!record) return;
    const isAlone = record.isGated && record.state === "current" && !record.pairing?.isPaired;
    this.#aloneSince = isAlone ? (this.#aloneSince ?? now) : undefined;
    const health = this.#healthOf(record, waitsFor);
    const shortened = (text: string | null | undefined): string | undefined =>
      text?.slice(0, problemLengthMax);
    const admission = this.#admission?.key === this.#admissionKey ? this.#admission : record;
    const texts = {
      problem: shortened(health.problem) ?? null,
      obstacle: shortened(admission.obstacle),
      growthProblem: shortened(
        this.rounds.growthProblems.get(record.primary) ??
          this.rounds.growthProblems.get(record.standby ?? ""),
      ),
    };
    const changes = {
      ...health,
      ...texts,
      failover: failoverNow(this.#project, record, this.#leader.cluster),
      isGated: isGatedNow(this.#project, record, this.#leader.cluster),
    };
    const isRecent = now < this.#recordedAt + problemUpdateMs;
    const isSame = (key: keyof typeof changes): boolean => {
      if (record[key] === changes[key]) return true;
      if (isRecent && Object.hasOwn(texts, key)) return Boolean(record[key] && changes[key]);
      return JSON.stringify(record[key]) === JSON.stringify(changes[key]);
    };
    if ((Object.keys(changes) as (keyof typeof changes)[]).every(isSame)) return;
    this.#recordedAt = now;
    await replaceRecord(this.#leader, this.#project, record, { ...record, ...changes });
  }

  async #maintain(): Promise<number> {
    const { cluster } = this.#leader;
    if (cluster.catalog.volumesIn(this.#project).some(({ task }) => isRunning(task))) return routineMs;
    const troubledMs = cluster.now - this.#copier.observe().usableAt;
    const unfitMs = cluster.now - (this.#unfitSince ?? cluster.now);
    const isChanging = this.#leader.controller.operations
      .active(...projectKinds)
      .some(({ project }) => project === this.#project);
    const steps = [...routineSteps(this.#project, { troubledMs, unfitMs, isChanging }, cluster)];
    return (await this.#routine.tryNext(steps)) ? 0 : this.#untilTick(routineMs);
  }
}
