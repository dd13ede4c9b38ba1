/** Keeps one project's standby: performs the steps of core/plan.ts, and records its state. A hanging host in one loop delays no other. */
import { isDeepStrictEqual } from "node:util";
import { backoffMs } from "../../../../base/backoff.ts";
import { AgentError } from "../../../../base/errors.ts";
import { TaskLoop } from "../../../../base/task-loop.ts";
import { hostName } from "../../../services/core/observe.ts";
import { projectKinds } from "../../../services/core/project-operations.ts";
import { latestSpecsOf, settingOf } from "../../../services/core/standby.ts";
import { conflict } from "../../../spec/errors.ts";
import { standbyOwner } from "../../../spec/standby.ts";
import { isRunning, type StandbyRecord, volumeId } from "../../../spec/volumes.ts";
import { groupOf, targetFor } from "../../core/groups.ts";
import { directoryAt, idsOf } from "../../core/tasks.ts";
import type { DrainRequest } from "../../shell/drain.ts";
import type { TaskRequest, VolumeLeader } from "../../shell/leader.ts";
import { candidatesFor, type RoutineStep, routineSteps, standbyTimings, urgentStep } from "../core/plan.ts";
import { isLowOnSpace } from "../core/pool.ts";
import { belongsInPool, pooledVolumes, volumesOf } from "../core/project.ts";
import { withRoles } from "../core/roles.ts";
import { Copier } from "./copier.ts";
import { Handover } from "./handover.ts";
import { suitableHosts } from "./hosts.ts";
import { Rounds } from "./rounds.ts";

/** Starts the task that moves volumes. */
export type Move = (choose: TaskRequest["choose"]) => Promise<unknown>;

type Health = Pick<StandbyRecord, "state" | "problem" | "lowSpace">;

const watchMs = 250;
const routineMs = 1000;
const retryMs = {
  "fail-over": { first: 1000, max: 5000 },
  "switch-over": { first: 1000, max: 60_000 },
  "choose-primary": { first: 1000, max: 30_000 },
  "choose-standby": { first: 2000, max: 30_000 },
  other: { first: 5000, max: 600_000 },
} as const;
/** The text of a problem may contain sizes that keep changing. */
const problemUpdateMs = 60_000;
const problemLengthMax = 500;
const deleteMs = 600_000;

export class ProjectStandby {
  readonly rounds: Rounds;
  readonly handover: Handover;
  readonly #project: string;
  readonly #leader: VolumeLeader;
  readonly #move: Move;
  readonly #closed = new AbortController();
  readonly #signal: AbortSignal;
  readonly #routine: TaskLoop;
  readonly #copier: Copier;
  /** By type, the steps that are still due after an attempt. */
  readonly #attempts = new Map<string, { count: number; notBefore: number; problem: string | null }>();
  #recordedAt = Number.NEGATIVE_INFINITY;

  constructor(project: string, leader: VolumeLeader, move: Move) {
    this.#project = project;
    this.#leader = leader;
    this.#move = move;
    this.rounds = new Rounds(project, leader);
    this.handover = new Handover(project, leader, this.rounds);
    this.#signal = AbortSignal.any([leader.signal, this.#closed.signal]);
    const modules = { ...leader.modules, signal: this.#signal };
    const action = `maintain the standby of ${project}`;
    new TaskLoop({ action, retryMs: { first: watchMs, max: 1000 }, step: () => this.#watch() }, modules);
    this.#routine = new TaskLoop({ action, step: () => this.#maintain() }, modules);
    this.#copier = new Copier(project, leader, this.rounds, this.#signal);
  }

  /** The time since the standby had every write; null if this leader has not seen that. */
  get ageMs(): number | null {
    const { confirmedAt } = this.#copier.observe();
    return confirmedAt === null ? null : Math.round(this.#leader.cluster.now - confirmedAt);
  }

  wake(): void {
    this.#routine.wake();
  }

  close(): void {
    this.#closed.abort();
  }

  get #record(): StandbyRecord | undefined {
    return this.#leader.cluster.catalog.standby(this.#project);
  }

  async #watch(): Promise<number> {
    const { cluster, controller } = this.#leader;
    this.#copier.observe();
    const step = urgentStep(this.#project, cluster);
    const isBusy = pooledVolumes(this.#project, cluster.catalog).some(({ task }) => isRunning(task));
    if (!isBusy)
      for (const type of ["fail-over", "switch-over"]) if (type !== step?.type) this.#attempts.delete(type);
    // A drain with --move-volumes moves them itself, and shows the progress.
    const hasDrain = controller.operations
      .active<DrainRequest, unknown>("drain")
      .some(({ request }) => request.machine === this.#record?.primary);
    if (step?.type === "fail-over") await this.#attempt(step.type, () => this.handover.failOver());
    if (step?.type === "switch-over" && !hasDrain) await this.#attempt(step.type, () => this.#switchOver());
    const waitsFor =
      step?.type === "wait" ? step.problem : step?.type === "fail-over" ? this.#problemOf(step.type) : null;
    if (!isBusy || this.#record?.state !== "waiting") await this.#recordHealth(waitsFor);
    return watchMs;
  }

  #switchOver(): Promise<unknown> {
    return this.#move(({ cluster }) => {
      const [first] = pooledVolumes(this.#project, cluster.catalog);
      if (!first || urgentStep(this.#project, cluster)?.type !== "switch-over")
        throw conflict("the drain has ended");
      const volumes = groupOf(first, cluster.catalog);
      return { volumes, to: targetFor(volumes, undefined, cluster) };
    });
  }

  /** A step that starts a task counts as failed for as long as it stays due. */
  async #attempt(type: string, work: () => Promise<unknown>): Promise<void> {
    const { clock, logger } = this.#leader.modules;
    const { count = 0, notBefore = 0, problem: before = null } = this.#attempts.get(type) ?? {};
    if (clock.now() < notBefore) return;
    const problem = await work().then(
      () => null,
      (error: unknown) => {
        if (!(error instanceof AgentError)) throw error;
        return error.message;
      },
    );
    if (problem !== null && before === null && !this.#signal.aborted)
      logger.warn({ project: this.#project, step: type, problem }, "standby step failed; retrying");
    const pauses = Object.hasOwn(retryMs, type) ? retryMs[type as keyof typeof retryMs] : retryMs.other;
    this.#attempts.set(type, {
      count: count + 1,
      notBefore: clock.now() + backoffMs(pauses, count + 1),
      problem,
    });
  }

  /** Why the step could not start, or why its task has failed. */
  #problemOf(type: string): string | null {
    const attempt = this.#attempts.get(type);
    const volumes = type === "choose-standby" ? [] : volumesOf(this.#project, this.#leader.cluster.catalog);
    const [task] = volumes.flatMap((each) => each.task ?? []).sort((a, b) => b.id - a.id);
    return attempt ? (attempt.problem ?? task?.problem ?? null) : null;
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
      return { state: "missing", problem: this.#problemOf("choose-standby"), lowSpace };
    const outside = volumesOf(this.#project, catalog).filter(
      (each) => !each.subvolume && belongsInPool(each, catalog),
    );
    if (outside.length > 0) {
      const failure = this.#problemOf("move");
      return {
        state: "copying",
        problem: failure && `cannot move ${idsOf(outside)} into the pool: ${failure}`,
        lowSpace,
      };
    }
    if (hasLaterData) return { state: "stale", problem, lowSpace };
    // A new leader keeps the recorded state until it knows better.
    if (confirmedAt === null && record.state !== "current")
      return { state: record.state === "stale" ? "stale" : "copying", problem, lowSpace };
    return now - (confirmedAt ?? since) > standbyTimings.stale
      ? { state: "stale", problem, lowSpace }
      : { state: "current", problem: null, lowSpace };
  }

  async #recordHealth(waitsFor: string | null): Promise<void> {
    const [record, { now }] = [this.#record, this.#leader.cluster];
    if (!record) return;
    const health = this.#healthOf(record, waitsFor);
    const next = { ...record, ...health, problem: health.problem?.slice(0, problemLengthMax) ?? null };
    const mayKeepText =
      record.problem !== null && next.problem !== null && now < this.#recordedAt + problemUpdateMs;
    if (isDeepStrictEqual(record, mayKeepText ? { ...next, problem: record.problem } : next)) return;
    this.#recordedAt = now;
    await this.#replace(record, next);
  }

  /** Does nothing if the record has changed since it was read. */
  #replace(before: StandbyRecord | undefined, next: StandbyRecord | undefined): Promise<void> {
    return this.#leader.step(({ records }) => {
      if (isDeepStrictEqual(records.standby(this.#project), before)) records.putStandby(this.#project, next);
    });
  }

  async #maintain(): Promise<number> {
    const { cluster, controller } = this.#leader;
    if (volumesOf(this.#project, cluster.catalog).some(({ task }) => isRunning(task))) return routineMs;
    const isChanging = controller.operations
      .active(...projectKinds)
      .some(({ project }) => project === this.#project);
    const steps = [...routineSteps(this.#project, cluster.now - this.#copier.observe().usableAt, cluster)];
    for (const type of this.#attempts.keys())
      if (!type.endsWith("-over") && !steps.some((step) => step.type === type)) this.#attempts.delete(type);
    const step = steps.find(
      ({ type }) =>
        !(type === "move" && isChanging) && cluster.now >= (this.#attempts.get(type)?.notBefore ?? 0),
    );
    if (!step) return routineMs;
    await this.#attempt(step.type, () => this.#perform(step));
    if (step.type.startsWith("delete") && this.#attempts.get(step.type)?.problem === null)
      this.#attempts.delete(step.type);
    return 0;
  }

  async #perform(step: RoutineStep): Promise<unknown> {
    const [record, leader] = [this.#record, this.#leader];
    switch (step.type) {
      case "choose-primary":
        return this.#choosePrimary(record);
      case "choose-standby":
        return this.#replace(
          record,
          withRoles(record!, { standby: await this.#choose(record!.sizeBytes, record) }),
        );
      case "drop-standby":
        // The snapshots of removed volumes must not wait for a standby that is down. After a failure, "forget" tries again.
        if (step.isUnused)
          await this.#deletePool(record!.primary).catch((error: unknown) => {
            if (!(error instanceof AgentError)) throw error;
          });
        return this.#replace(record, withRoles(record!, { standby: null }));
      case "configure":
        return this.#replace(record, { ...record!, ...step.setting });
      case "move":
        return this.#move(({ records }) => {
          const volumes = step.volumes.flatMap((each) => records.current(each) ?? []);
          const isSame =
            isDeepStrictEqual(volumes, step.volumes) && records.standby(this.#project)?.primary === step.to;
          if (!isSame) throw conflict("the volumes have changed meanwhile");
          return { volumes, to: step.to };
        });
      case "delete-copy": {
        const { volume, copy } = step;
        await leader.settle(copy.machine, [volume]);
        // The record goes first, so that no restore reads the copy meanwhile. If the directory stays, a survey lists it again.
        await leader.step(({ records }) => {
          const present = records.current(volume);
          if (!isDeepStrictEqual(present, volume))
            throw conflict(`${volumeId(volume)} has changed meanwhile`);
          records.put({ ...volume, copies: volume.copies.filter(({ id }) => id !== copy.id) });
        });
        return leader.briefly(copy.machine, deleteMs, (signal) =>
          leader.modules.hosts.delete(directoryAt(volume, copy), "any", signal),
        );
      }
      case "delete-pool":
        await this.#deletePool(step.machine);
        return this.#replace(record, {
          ...record!,
          former: record!.former.filter((id) => id !== step.machine),
        });
      case "forget":
        await this.#deletePool(record!.primary);
        return this.#replace(record, undefined);
    }
  }

  async #choosePrimary(record: StandbyRecord | undefined): Promise<void> {
    const leader = this.#leader;
    const { sizeBytes: wanted, failover: mode } = settingOf(
      latestSpecsOf(this.#project, leader.cluster.catalog),
    )!;
    const sizeBytes = Math.max(wanted, record?.sizeBytes ?? 0);
    const primary = await this.#choose(sizeBytes);
    await leader.step(({ cluster, records }) => {
      if (
        !isDeepStrictEqual(records.standby(this.#project), record) ||
        pooledVolumes(this.#project, cluster.catalog).length > 0
      )
        return;
      const subvolume = records.newGeneration([standbyOwner(this.#project)], cluster.wallMs);
      const roles = { primary, subvolume, standby: null };
      const first = {
        ...roles,
        former: [],
        state: "missing",
        problem: null,
        lowSpace: [],
        failover: null,
      } as const;
      records.putStandby(this.#project, withRoles({ ...first, ...record, sizeBytes, mode }, roles));
    });
  }

  /** A host other than those that have a role in `taken`. */
  async #choose(sizeBytes: number, taken?: StandbyRecord): Promise<string> {
    const candidates = candidatesFor(this.#project, this.#leader.cluster).filter(
      ({ machine }) => machine !== taken?.primary && machine !== taken?.standby,
    );
    const { machines, obstacles } = await suitableHosts(
      this.#project,
      candidates,
      { count: 1, sizeBytes },
      this.#leader,
    );
    if (machines[0]) return machines[0];
    throw conflict(`no host can hold the copy (${obstacles})`);
  }

  async #deletePool(machine: string): Promise<void> {
    const { cluster, modules } = this.#leader;
    if (cluster.table.isRemoved(machine)) return;
    const request = { project: this.#project, revision: cluster.catalog.registry.revision };
    const isDeleted = await this.#leader.briefly(machine, deleteMs, (signal) =>
      modules.hosts.pool(machine, "pool-delete", request, signal),
    );
    if (!isDeleted) throw conflict(`the pool on ${hostName(machine, cluster)} still holds a directory`);
  }
}
