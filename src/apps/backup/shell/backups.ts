/** Runs the operation `backup`, and begins one whenever the schedule is due. */

import type { Grant } from "../../../api/core/access.ts";
import { repeat } from "../../../base/repeat.ts";
import { TaskLoop } from "../../../base/task-loop.ts";
import { isActive, type Operation } from "../../operations/core/records.ts";
import type { RunningOperation } from "../../operations/shell/runner.ts";
import { conflict } from "../../spec/errors.ts";
import { projectOf } from "../../spec/names.ts";
import { type Volume, volumeId } from "../../spec/volumes.ts";
import { findVolume } from "../../volumes/core/groups.ts";
import { type BackupIntent, type BackupResult, backupLimits, problemsOf } from "../core/operations.ts";
import { backupKeys, type State, settingsIn, stateIn } from "../core/records.ts";
import { afterAttempt, dueRun, nextRunAt } from "../core/schedule.ts";
import { limitMsOf, turnLimits } from "../core/turns.ts";
import { BackupRun, type TimeLimit } from "./backup-run.ts";
import { Job } from "./jobs.ts";
import type { BackupLeader } from "./leader.ts";

type Backup = RunningOperation<BackupIntent, BackupResult>;

/** The schedule follows the wall clock, which may be set meanwhile. */
const waitMs = { min: 1000, max: 60_000 } as const;
/** After the store has rejected the state of a run. */
const retryMs = { first: 60_000, max: 60_000 } as const;
const progressMs = 200;

export class Backups {
  readonly #leader: BackupLeader;

  /** Also starts the schedule, which runs until this agent stops leading. */
  constructor(leader: BackupLeader) {
    this.#leader = leader;
    const { controller, signal } = leader.volumes;
    controller.operations.handle("backup", (operation: Backup) => this.#finish(operation));
    const loop = new TaskLoop(
      { action: "run the scheduled backup", gapMs: waitMs.min, retryMs, step: () => this.#runSchedule() },
      { ...leader.modules, signal },
    );
    controller.onRecords((keys) => {
      if (keys.has(backupKeys.settings) || keys.has(backupKeys.state)) loop.wake();
    });
  }

  /** Returns the operation's ID. */
  begin(request: BackupIntent, user?: string, grant?: Grant): Promise<number> {
    const { volume, project, isScheduled } = request;
    const subject = volume ?? project ?? (isScheduled ? "all volumes (scheduled)" : "all volumes");
    const result: BackupResult = { backups: [], problems: [], runs: 0 };
    return this.#leader.begin(() => ({ kind: "backup", subject, project, user, grant, request, result }));
  }

  async #finish(operation: Backup): Promise<void> {
    const leader = this.#leader;
    const { signal, record } = operation;
    const job = new Job();
    const stopShowing = repeat(leader.modules.clock, progressMs, () => operation.show(job.step, job.bytes));
    const problem = await leader.jobs.attempt(() =>
      record.request.yields ? this.#backUpInTurns(operation, job) : this.#backUp(operation, job),
    );
    stopShowing();
    leader.volumes.signal.throwIfAborted();
    if (problem !== null && !signal.aborted) job.problems.push(problem);
    const problems = job.problems.slice(0, backupLimits.problems);
    const backups = record.request.isScheduled ? [] : job.backups.slice(0, backupLimits.backups);
    await operation.update({ backups, problems }, ...job.notes);
    if (record.request.isScheduled) await this.#endScheduled(job, problems.length > 0 && !signal.aborted);
    if (problem !== null) signal.throwIfAborted();
    if (problems.length > 0) throw conflict(problems.join("; "));
  }

  async #backUp(operation: Backup, job: Job): Promise<void> {
    const { signal, record } = operation;
    const { request } = record;
    // An operator that asks for one volume has chosen to wait for it.
    const limit: TimeLimit = (turnMs, isDeployers) =>
      isDeployers && request.volume === null && !request.project ? turnMs : Number.POSITIVE_INFINITY;
    const run = new BackupRun(this.#leader, job, signal, limit);
    const work = async (): Promise<void> => {
      await this.#countRun(operation);
      if (request.volume !== null || request.project) return run.some(this.#wantedBy(request), false);
      if (!request.isScheduled) return run.all(Number.POSITIVE_INFINITY);
      // The schedule may have been disabled while this waited.
      const due = await this.#recordDue();
      if (due) await run.all(due.startedAt);
    };
    await this.#leader.exclusively(job, work, signal);
    const ids: number[] = [];
    for (const volume of run.unfinished) {
      const problem = await this.#leader.jobs.attempt(async () =>
        ids.push(await this.#leaveToOperation(volume, job)),
      );
      if (problem !== null) await run.giveUp(volume, problem);
    }
    // The next scheduled run must not wait for them.
    if (!request.isScheduled) await this.#follow(ids, operation, job);
  }

  async #backUpInTurns(operation: Backup, job: Job): Promise<void> {
    const leader = this.#leader;
    const { signal, record } = operation;
    await this.#countRun(operation);
    let isWanted = this.#wantedBy(record.request);
    for (let attempt = 0; ; attempt++) {
      let isAlone = false;
      const run = new BackupRun(leader, job, signal, (turnMs) => {
        isAlone = leader.waiting === "none";
        return limitMsOf(turnMs, attempt, leader.waiting);
      });
      await leader.exclusively(job, () => run.some(isWanted, record.grant !== undefined), signal, true);
      if (run.unfinished.length === 0) return;
      if (attempt + 1 === turnLimits.attempts || isAlone) {
        for (const id of run.unfinished)
          await run.giveUp(
            id,
            `it takes too long; check its backup command, or let an operator run agent volume backup ${id}`,
          );
        return;
      }
      isWanted = (volume) => run.unfinished.includes(volumeId(volume));
    }
  }

  /** Throws ServiceError if the volume no longer exists. */
  #wantedBy({ volume, project }: BackupIntent): (volume: Volume) => boolean {
    const id = volume && volumeId(findVolume(volume, this.#leader.volumes.cluster.catalog));
    return (each) => (id ? volumeId(each) === id : projectOf(each.owner) === project);
  }

  async #countRun(operation: Backup): Promise<void> {
    const { runs } = operation.record.result;
    if (runs >= backupLimits.attempts)
      throw conflict(
        `the leader changed during ${runs} attempts; see agent status, and run the command again`,
      );
    await operation.update({ runs: runs + 1 }, ...(runs > 0 ? ["the leader changed; starting again"] : []));
  }

  async #leaveToOperation(volume: string, job: Job): Promise<number> {
    const running = this.#leader.volumes.controller.operations
      .active<BackupIntent, BackupResult>("backup")
      .find(({ request }) => request.volume === volume);
    const id = running?.id ?? (await this.begin({ volume, yields: true }));
    job.notes.push(`${volume}: takes longer than its turn, and continues as operation ${id}`);
    return id;
  }

  async #follow(ids: readonly number[], operation: Backup, job: Job): Promise<void> {
    const { operations } = this.#leader.volumes.controller;
    for (const id of ids) {
      job.begin(`waiting for operation ${id}`);
      await operation.until(() => !isActive(operations.find(id) ?? { state: "succeeded" }));
      const ended = operations.find(id) as Operation<BackupIntent, BackupResult> | undefined;
      job.add(ended?.result.backups ?? []);
      job.problems.push(...(ended ? problemsOf(ended) : []));
    }
  }

  async #endScheduled({ backups, problems }: Job, needsRetry: boolean): Promise<void> {
    const leader = this.#leader;
    await leader.jobs.attempt(() =>
      leader.updateState(({ run }) => ({ run: run && afterAttempt(run, needsRetry, this.#now()) })),
    );
    leader.modules.logger.info(
      { backups: backups.length, failures: problems.length },
      "scheduled backup ended",
    );
  }

  async #recordDue(): Promise<State["run"]> {
    const leader = this.#leader;
    const settings = settingsIn(leader.registry);
    const run = settings && dueRun(settings, stateIn(leader.registry).run, this.#now());
    if (run) await leader.updateState(() => ({ run }));
    return run;
  }

  async #runSchedule(): Promise<number> {
    const { registry, volumes } = this.#leader;
    const running = volumes.controller.operations.active<BackupIntent, BackupResult>("backup");
    if (running.some(({ request }) => request.isScheduled)) return waitMs.min;
    if (await this.#recordDue()) await this.begin({ volume: null, isScheduled: true });
    const settings = settingsIn(registry);
    const dueAt = (settings && nextRunAt(settings, stateIn(registry).run)) ?? Number.POSITIVE_INFINITY;
    return Math.min(waitMs.max, dueAt - this.#now());
  }

  #now(): number {
    return Math.floor(this.#leader.modules.clock.wallMs());
  }
}
