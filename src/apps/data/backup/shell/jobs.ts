/** Setup, listing and verification take longer than a request may. They are jobs in the leader's memory, which clients follow by ID. */
import { randomUUID } from "node:crypto";
import { AgentError, messageOf } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/ports.ts";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { TaskStart } from "../../volumes/core/views.ts";
import { backupView } from "../core/operations.ts";
import type { BackupView, JobView } from "../core/views.ts";

export const jobLimits = { running: 16, remembered: 64 } as const;
export const problemLengthMax = 600;

export class Job implements JobView {
  readonly id: string = randomUUID();
  isDone = false;
  step = "starting";
  bytes = 0;
  readonly notes: string[] = [];
  readonly problems: string[] = [];
  readonly backups: BackupView[] = [];
  readonly tasks: TaskStart[] = [];

  begin(step: string): void {
    this.step = step;
    this.bytes = 0;
  }

  add(backups: readonly BackupView[]): void {
    for (const backup of backups) this.backups.push(backupView(backup));
  }
}

export class Jobs {
  readonly #jobs = new Map<string, Job>();
  readonly #signal: AbortSignal;
  readonly #logger: Logger;
  readonly #onDone: () => void;

  constructor(signal: AbortSignal, logger: Logger, onDone: () => void) {
    this.#onDone = onDone;
    this.#signal = signal;
    this.#logger = logger;
  }

  get running(): number {
    return [...this.#jobs.values()].filter(({ isDone }) => !isDone).length;
  }

  start(work: (job: Job) => Promise<void>): Job {
    if (this.running >= jobLimits.running)
      throw new ServiceError(
        "services.busy",
        `${this.running} backup operations are running; try again later`,
      );
    const done = [...this.#jobs.values()].filter(({ isDone }) => isDone);
    for (const { id } of done.slice(0, -jobLimits.remembered)) this.#jobs.delete(id);
    const job = new Job();
    this.#jobs.set(job.id, job);
    void this.attempt(() => work(job)).then((problem) => {
      if (problem !== null) job.problems.push(problem);
      job.isDone = true;
      this.#onDone();
    });
    return job;
  }

  find(id: string): Job {
    const job = this.#jobs.get(id);
    if (job) return job;
    throw new ServiceError("services.not-found", leaderChanged);
  }

  /** Resolves to why `work` failed, or to null. */
  async attempt(work: () => Promise<unknown>): Promise<string | null> {
    try {
      await work();
      return null;
    } catch (error) {
      if (this.#signal.aborted) return leaderChanged;
      // A bug here must not stop one leader after another.
      if (!(error instanceof AgentError))
        this.#logger.error({ error }, "backup operation failed unexpectedly");
      return messageOf(error).slice(0, problemLengthMax);
    }
  }
}

const leaderChanged =
  "the leader changed before the operation ended; see agent backup status, and run the command again";
