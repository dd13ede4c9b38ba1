/** Runs the operation `backup`, and begins one whenever the schedule is due. */

import { TaskLoop } from "../../../../base/task-loop.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import type { Directory } from "../../../rollout/controller/core/directories.ts";
import { isActive, type Operation } from "../../../rollout/operations/core/records.ts";
import type { RunningOperation } from "../../../rollout/operations/shell/runner.ts";
import { projectOfVolume } from "../../../spec/model/grant.ts";
import { type Volume, volumeId } from "../../../spec/model/volumes.ts";
import { findVolume } from "../../volumes/core/groups.ts";
import { directoriesToSave, idOf, remoteVolumesOf } from "../core/directories.ts";
import { type BackupIntent, type BackupResult, problemsOf } from "../core/operations.ts";
import { backupKeys, type State, settingsIn, stateIn } from "../core/records.ts";
import { afterAttempt, dueRun, nextRunAt } from "../core/schedule.ts";
import { limitMsOf, rankOf, sliceLimits } from "../core/time-slices.ts";
import { BackupRun, type TimeLimit } from "./backup-run.ts";
import type { BackupLeader } from "./leader.ts";
import { RunningReport } from "./report.ts";

type Backup = RunningOperation<BackupIntent, BackupResult>;

/** The schedule follows the wall clock, which may be set meanwhile. */
const waitMs = { min: 1000, max: 60_000 } as const;
/** After the store has rejected the state of a run. */
const retryMs = { first: 60_000, max: 60_000 } as const;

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
    const { volume, project, only, isScheduled } = request;
    const all = isScheduled ? "all volumes (scheduled)" : "all volumes";
    const subject = volume ?? project ?? (only ? "the remaining volumes of deployers" : all);
    const result: BackupResult = { backups: [], problems: [], runs: 0 };
    return this.#leader.begin(() => ({ kind: "backup", subject, project, user, grant, request, result }));
  }

  async #finish(operation: Backup): Promise<void> {
    const { request } = operation.record;
    const report = new RunningReport(operation, this.#leader);
    await report.run(() =>
      request.yields ? this.#backUpInSlices(operation, report) : this.#backUp(operation, report),
    );
    report.problems.push(...this.#unreachableData(request));
    await report.save({ listsBackups: !request.isScheduled });
    if (request.isScheduled)
      await this.#endScheduled(report, report.problems.length > 0 && !operation.signal.aborted);
    report.assertSucceeded();
  }

  /** Outside the run, because they say nothing about whether the volumes of a restored cluster are back. */
  #unreachableData({ volume, only, project }: BackupIntent): string[] {
    if (volume !== null || only) return [];
    return remoteVolumesOf(this.#leader.volumes.cluster.catalog)
      .filter(({ id, problem }) => problem !== null && (!project || projectOfVolume(id) === project))
      .map(({ id, problem }) => `the backup of ${id} failed: ${problem}`);
  }

  async #backUp(operation: Backup, report: RunningReport): Promise<void> {
    const { signal, record } = operation;
    const { request } = record;
    // An operator that asks for one volume has chosen to wait for it.
    const limit: TimeLimit = (sliceMs, isDeployers) =>
      isDeployers && request.volume === null && !request.project ? sliceMs : Number.POSITIVE_INFINITY;
    const run = new BackupRun(this.#leader, report, signal, limit);
    const work = async (): Promise<void> => {
      await report.countRun();
      if (request.volume !== null || request.project) return run.some(this.#wantedBy(request), false);
      if (!request.isScheduled) return run.all(Number.POSITIVE_INFINITY);
      // The schedule may have been disabled while this waited.
      const due = await this.#recordDue();
      if (due) await run.all(due.startedAt);
    };
    await this.#leader.exclusively(report, work, signal);
    const ids = await this.#leaveToOperation(run, report);
    // The next scheduled run must not wait for them.
    if (!request.isScheduled) await this.#follow(ids, operation, report);
  }

  /** One volume at a time, so that other backups can run in between. */
  async #backUpInSlices(operation: Backup, report: RunningReport): Promise<void> {
    const leader = this.#leader;
    const { signal, record } = operation;
    const { clock } = leader.modules;
    await report.countRun();
    const { catalog } = leader.volumes.cluster;
    let queue = [...catalog.allVolumes(), ...directoriesToSave(leader.volumes.cluster)]
      .filter(this.#wantedBy(record.request))
      .map((data) => ({ id: idOf(data), rank: rankOf(data, catalog), spentMs: 0 }));
    if (queue.length === 0) report.notes.push(`${record.subject} has no volumes, so nothing was backed up`);
    while (queue.length > 0) {
      const next = queue.sort((a, b) => a.rank - b.rank || a.spentMs - b.spentMs)[0]!;
      const hasPeer = queue[1]?.rank === next.rank;
      const run = new BackupRun(leader, report, signal, (sliceMs) =>
        limitMsOf(sliceMs, next.spentMs, hasPeer && leader.waiting === "none" ? "yielding" : leader.waiting),
      );
      const work = async (): Promise<void> => {
        const begunAt = clock.now();
        await run.some((data) => idOf(data) === next.id, record.grant !== undefined);
        next.spentMs += clock.now() - begunAt;
      };
      await leader.exclusively(report, work, signal, true);
      if (run.unfinished.length > 0 && next.spentMs < sliceLimits.totalMs) continue;
      const advice = `check its backup command, or let an operator run agent volume backup ${next.id}`;
      const failed =
        run.unfinished.length > 0 ? await run.giveUp(next.id, `it takes too long; ${advice}`) : [];
      queue = queue.filter(({ id }) => id !== next.id && !run.finished.has(id) && !failed.includes(id));
    }
  }

  /** Throws ServiceError if the volume no longer exists. */
  #wantedBy({ volume, project, only }: BackupIntent): (data: Volume | Directory) => boolean {
    const ids = volume ? [volumeId(findVolume(volume, this.#leader.volumes.cluster.catalog))] : only;
    return (each) => (ids ? ids.includes(idOf(each)) : projectOfVolume(idOf(each)) === project);
  }

  /** Returns the operations that back up what the run has left over. */
  async #leaveToOperation(run: BackupRun, report: RunningReport): Promise<number[]> {
    const { volumes } = this.#leader;
    const earlier = volumes.controller.operations
      .active<BackupIntent, BackupResult>("backup")
      .filter(({ request }) => request.only?.some((id) => run.unfinished.includes(id)));
    const ids = earlier.map(({ id }) => id);
    const only = run.unfinished.filter((id) => !earlier.some(({ request }) => request.only!.includes(id)));
    const begin = async (): Promise<number> =>
      ids.push(await this.begin({ volume: null, only, yields: true }));
    const problem = only.length > 0 ? await this.#leader.attempt(begin) : null;
    if (problem !== null) for (const id of only) await run.giveUp(id, problem);
    if (ids.length > 0)
      report.notes.push(
        `${run.unfinished[0]} needs more than its time slice; the volumes of deployers continue in operation ${ids.join(", ")}`,
      );
    return ids;
  }

  async #follow(ids: readonly number[], operation: Backup, report: RunningReport): Promise<void> {
    const { operations } = this.#leader.volumes.controller;
    for (const id of ids) {
      report.begin(`waiting for operation ${id}`);
      await operation.until(() => !isActive(operations.find(id) ?? { state: "succeeded" }));
      const ended = operations.find(id) as Operation<BackupIntent, BackupResult> | undefined;
      report.add(ended?.result.backups ?? []);
      report.problems.push(...(ended ? problemsOf(ended) : []));
    }
  }

  async #endScheduled({ backups, problems }: RunningReport, needsRetry: boolean): Promise<void> {
    const leader = this.#leader;
    await leader.attempt(() =>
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
