/** Keeps one project's standby: performs the steps of core/plan.ts, and records its state. A hanging host in one loop delays no other. */
import { isDeepStrictEqual } from "node:util";
import { backoffMs } from "../../../../../base/backoff.ts";
import { unlessAgentError } from "../../../../../base/errors.ts";
import { TaskLoop } from "../../../../../base/task-loop.ts";
import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import { projectKinds } from "../../../../deploy/services/core/project-operations.ts";
import { hostName } from "../../../../rollout/controller/core/observe.ts";
import { goalOf } from "../../../../rollout/controller/core/records.ts";
import {
  belongsInPool,
  latestSpecsOf,
  settingOf,
} from "../../../../rollout/controller/core/standby/standby.ts";
import type { FailoverObstacle } from "../../../../spec/model/standby.ts";
import { firstStandbyRecord, standbyOwner } from "../../../../spec/model/standby.ts";
import { isRunning, type StandbyRecord, volumeId } from "../../../../spec/model/volumes.ts";
import { directoryAt, idsOf } from "../../core/tasks.ts";
import type { VolumeLeader } from "../../shell/leader.ts";
import {
  candidatesFor,
  failoverNow,
  isGatedNow,
  isSound,
  type RoutineStep,
  routineSteps,
  standbyTimings,
  type UrgentStep,
  urgentStep,
} from "../core/plan.ts";
import { isLowOnSpace } from "../core/pool.ts";
import { pooledVolumes, standbyServices } from "../core/project.ts";
import { withRoles } from "../core/roles.ts";
import { obstacleToStart } from "./admission.ts";
import { Changes, type Move } from "./changes.ts";
import { checkContact, silentPair } from "./contact.ts";
import { Copier } from "./copier.ts";
import { Handover } from "./handover.ts";
import { problemOf, suitableHosts } from "./hosts.ts";
import { Rounds } from "./rounds.ts";

type Health = Pick<StandbyRecord, "state" | "problem" | "lowSpace">;

const watchMs = 250;
const routineMs = 1000;
const retryMs = {
  "choose-primary": { first: 1000, max: 30_000 },
  "choose-standby": { first: 2000, max: 30_000 },
  other: { first: 5000, max: 600_000 },
} as const;
/** The text of a problem may contain sizes that keep changing. */
const problemUpdateMs = 60_000;
const problemLengthMax = 500;
const deleteMs = 600_000;
/** How often the standby's host is checked while nothing is deployed. */
const admissionMs = { passed: 60_000, failed: 10_000 } as const;
/** Each may have to fetch the images. */
const candidatesMax = 5;

export class ProjectStandby {
  readonly rounds: Rounds;
  readonly handover: Handover;
  readonly changes: Changes;
  readonly #project: string;
  readonly #leader: VolumeLeader;
  readonly #closed = new AbortController();
  readonly #signal: AbortSignal;
  readonly #routine: TaskLoop;
  readonly #contact: TaskLoop;
  readonly #admitting: TaskLoop;
  readonly #copier: Copier;
  /** By type, the steps that are still due after an attempt. */
  readonly #attempts = new Map<string, { count: number; notBefore: number; problem: string | null }>();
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
    this.#routine = new TaskLoop({ action, step: () => this.#maintain() }, modules);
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
    this.#routine.wake();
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
    const [standby, key] = [this.#record?.standby, this.#admissionKey];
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

  async #attempt(type: string, work: () => Promise<unknown>): Promise<void> {
    const { clock, logger } = this.#leader.modules;
    const { count = 0, notBefore = 0, problem: before = null } = this.#attempts.get(type) ?? {};
    if (clock.now() < notBefore) return;
    const problem = await work().then(() => null, problemOf);
    if (problem !== null && before === null && !this.#signal.aborted)
      logger.warn({ project: this.#project, step: type, problem }, "standby step failed; retrying");
    const pauses = Object.hasOwn(retryMs, type) ? retryMs[type as keyof typeof retryMs] : retryMs.other;
    this.#attempts.set(type, {
      count: count + 1,
      notBefore: clock.now() + backoffMs(pauses, count + 1),
      problem,
    });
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
      return { state: "missing", problem: this.#attempts.get("choose-standby")?.problem ?? null, lowSpace };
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
    const [record, { now }] = [this.#record, this.#leader.cluster];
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
    await this.#replace(record, { ...record, ...changes });
  }

  /** Does nothing if the record has changed since it was read. */
  #replace(before: StandbyRecord | undefined, next: StandbyRecord | undefined): Promise<void> {
    return this.#leader.step(({ cluster, records, write }) => {
      if (!isDeepStrictEqual(records.standby(this.#project), before)) return;
      records.putStandby(this.#project, next);
      if (before?.standby && next?.standby && before.standby !== next.standby)
        write.projectEvent(
          this.#project,
          `${hostName(next.standby, cluster)} replaces ${hostName(before.standby, cluster)} as the standby`,
        );
    });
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
    for (const type of this.#attempts.keys())
      if (!steps.some((step) => step.type === type)) this.#attempts.delete(type);
    const step = steps.find(({ type }) => cluster.now >= (this.#attempts.get(type)?.notBefore ?? 0));
    if (!step) return this.#untilTick(routineMs);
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
        return this.#chooseStandby(record!, step.isNeeded);
      case "drop-standby":
        // The snapshots of removed volumes must not wait for a standby that is down. After a failure, "forget" tries again.
        if (step.isUnused) await unlessAgentError(this.#deletePool(record!.primary));
        return this.#replace(record, withRoles(record!, { standby: null }));
      case "stay-on":
        return this.#replace(record, { ...record!, isOff: undefined });
      case "configure":
        return this.#replace(record, { ...record!, ...step.setting });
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
    const [primary] = await this.#hostsFor(sizeBytes, 1);
    await leader.step(({ cluster, records }) => {
      if (
        !isDeepStrictEqual(records.standby(this.#project), record) ||
        pooledVolumes(this.#project, cluster.catalog).length > 0
      )
        return;
      const subvolume = records.newGeneration([standbyOwner(this.#project)], cluster.wallMs);
      const roles = { primary, subvolume, standby: null };
      const first = firstStandbyRecord({ sizeBytes, failover: mode }, primary, subvolume);
      records.putStandby(this.#project, withRoles({ ...first, ...record, sizeBytes, mode }, roles));
    });
  }

  async #chooseStandby(record: StandbyRecord, isNeeded: boolean): Promise<void> {
    const machines = await this.#hostsFor(record.sizeBytes, candidatesMax, record);
    let standby: string | undefined;
    for (const machine of machines)
      standby ??= (await obstacleToStart(this.#project, machine, this.#leader, this.#signal))
        ? undefined
        : machine;
    if (!standby && !isNeeded) throw conflict("no other host can run the services");
    const present = this.#record;
    if (present?.primary === record.primary && present.standby === record.standby)
      await this.#replace(present, withRoles(present, { standby: standby ?? machines[0] }));
  }

  /** Hosts other than those that have a role in `taken`, best first. */
  async #hostsFor(sizeBytes: number, count: number, taken?: StandbyRecord): Promise<[string, ...string[]]> {
    const candidates = candidatesFor(this.#project, this.#leader.cluster).filter(
      ({ machine }) => machine !== taken?.primary && machine !== taken?.standby,
    );
    const { machines, obstacles } = await suitableHosts(
      this.#project,
      candidates,
      { count, sizeBytes },
      this.#leader,
    );
    if (machines[0]) return [machines[0], ...machines.slice(1)];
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
