/** Runs the operation `backup`, and begins one whenever the schedule is due. */
import { repeat } from "../../../base/repeat.ts";
import { TaskLoop } from "../../../base/task-loop.ts";
import type { RunningOperation } from "../../operations/shell/runner.ts";
import { conflict } from "../../spec/errors.ts";
import { findVolume } from "../../volumes/core/groups.ts";
import { type BackupIntent, type BackupResult, backupLimits } from "../core/operations.ts";
import { backupKeys, type State, settingsIn, stateIn } from "../core/records.ts";
import { afterAttempt, dueRun, nextRunAt } from "../core/schedule.ts";
import { BackupRun } from "./backup-run.ts";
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
  begin(request: BackupIntent, user?: string): Promise<number> {
    const subject = request.volume ?? (request.isScheduled ? "all volumes (scheduled)" : "all volumes");
    const result: BackupResult = { backups: [], problems: [], runs: 0 };
    return this.#leader.begin(() => ({ kind: "backup", subject, user, request, result }));
  }

  async #finish(operation: Backup): Promise<void> {
    const leader = this.#leader;
    const { signal, record } = operation;
    const job = new Job();
    const stopShowing = repeat(leader.modules.clock, progressMs, () => operation.show(job.step, job.bytes));
    const problem = await leader.jobs.attempt(() =>
      leader.exclusively(job, () => this.#backUp(operation, job), signal),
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
    const leader = this.#leader;
    const { request, result } = operation.record;
    if (result.runs >= backupLimits.attempts)
      throw conflict(
        `the leader changed during ${result.runs} attempts; see agent status, and run the command again`,
      );
    await operation.update(
      { runs: result.runs + 1 },
      ...(result.runs > 0 ? ["the leader changed; starting again"] : []),
    );
    const run = new BackupRun(leader, job, operation.signal);
    if (request.volume !== null) return run.one(findVolume(request.volume, leader.volumes.cluster.catalog));
    if (!request.isScheduled) return run.all(Number.POSITIVE_INFINITY);
    // The schedule may have been disabled while this waited.
    const due = await this.#recordDue();
    if (due) await run.all(due.startedAt);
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
