/** What an operation on the repository has done so far. A failed part does not stop the others, so it may have several problems. */
import { conflict } from "../../../../cluster/records/core/service-error.ts";
import type { RunningOperation } from "../../../rollout/operations/shell/runner.ts";
import { type BackupResult, backupLimits, backupView, type Report } from "../core/operations.ts";
import type { BackupView } from "../core/views.ts";
import type { BackupLeader } from "./leader.ts";

type Operation = RunningOperation<unknown, BackupResult>;

export class RunningReport implements Report {
  readonly notes: string[] = [];
  readonly problems: string[] = [];
  readonly backups: BackupView[] = [];
  readonly #operation: Operation;
  readonly #leader: BackupLeader;
  #step = "starting";
  #bytes = 0;
  #isCancelled = false;

  constructor(operation: Operation, leader: BackupLeader) {
    this.#operation = operation;
    this.#leader = leader;
  }

  begin(step: string): void {
    this.#step = step;
    this.#bytes = 0;
    this.progress(0);
  }

  /** Adds to the bytes of the present step. */
  readonly progress = (bytes: number): void => {
    this.#bytes += bytes;
    this.#operation.show(this.#step, this.#bytes);
  };

  add(backups: readonly BackupView[]): void {
    for (const backup of backups) this.backups.push(backupView(backup));
  }

  /** Call it when the work begins. Throws after too many attempts, because the work may be what brings each leader down. */
  async countRun(): Promise<void> {
    const { runs } = this.#operation.record.result;
    if (runs >= backupLimits.attempts)
      throw conflict(
        `the leader changed during ${runs} attempts; see agent status, and run the command again`,
      );
    const lines = runs > 0 ? ["the leader changed; starting again"] : [];
    await this.#operation.update({ runs: runs + 1 }, ...lines);
  }

  /** Runs the operation's work, whose failure becomes one more problem. Rejects only when the leadership ends. */
  async run(work: () => Promise<void>): Promise<void> {
    const problem = await this.#leader.attempt(work);
    this.#leader.volumes.signal.throwIfAborted();
    if (problem === null) return;
    if (this.#operation.signal.aborted) this.#isCancelled = true;
    else this.problems.push(problem);
  }

  /** Stores the report as the operation's result, and the notes as its log. */
  save({ listsBackups } = { listsBackups: true }): Promise<void> {
    const backups = listsBackups ? this.backups.slice(0, backupLimits.backups) : [];
    return this.#operation.update({ backups, problems: this.#storedProblems }, ...this.notes);
  }

  /** Throws what ends the operation as cancelled or failed. */
  assertSucceeded(): void {
    if (this.#isCancelled) this.#operation.signal.throwIfAborted();
    if (this.problems.length > 0) throw conflict(this.#storedProblems.join("; "));
  }

  get #storedProblems(): string[] {
    return this.problems.slice(0, backupLimits.problems);
  }
}
