/**
 * A thread that does jobs, one after another, in order. It is started with the first job and ended when there was none for a while, since it
 * costs some megabytes. At most `jobsPendingMax` jobs wait.
 */
import type { Worker } from "node:worker_threads";
import { messageOf } from "../../base/errors.ts";
import { Instant } from "../../base/ids.ts";
import type { Clock, Timer } from "../../base/ports.ts";

export interface JobThreadOptions {
  /** Beyond this a job is refused. */
  readonly jobsPendingMax: number;
  /** Milliseconds without a job after which the thread ends. */
  readonly idleMs: number;
}

export interface JobThreadModules {
  readonly clock: Clock;
  readonly start: () => Worker;
  /** Ends the thread: at once, or behind its last job. */
  readonly end: (worker: Worker) => unknown;
  /** What is thrown when too many jobs wait. */
  readonly busy: () => Error;
  /** What is thrown when the thread has ended before the job was done. */
  readonly lost: (problem: string) => Error;
}

export interface JobRequest<Job> {
  readonly id: number;
  readonly job: Job;
}

interface Pending<Answer> {
  readonly resolve: (answer: Answer) => void;
  readonly reject: (error: Error) => void;
}

/** The thread gets a `JobRequest<Job>`, and answers with the same id. */
export class JobThread<Job, Answer extends { readonly id: number }> {
  readonly #options: JobThreadOptions;
  readonly #modules: JobThreadModules;
  readonly #pending = new Map<number, Pending<Answer>>();
  #worker: Worker | null = null;
  #idle: Timer | null = null;
  #nextId = 0;
  #closed = false;

  constructor(options: JobThreadOptions, modules: JobThreadModules) {
    this.#options = options;
    this.#modules = modules;
  }

  /** Whether the thread is there. */
  get running(): boolean {
    return this.#worker !== null;
  }

  /** Rejects with `busy` or `lost`; what failed within the job is in the answer. */
  async run(job: Job): Promise<Answer> {
    if (this.#closed) throw this.#modules.lost("the agent is shutting down");
    if (this.#pending.size >= this.#options.jobsPendingMax) throw this.#modules.busy();
    this.#idle?.cancel();
    this.#idle = null;
    this.#worker ??= this.#start();
    const worker = this.#worker;
    const id = this.#nextId++;
    return new Promise((resolve, reject) => {
      this.#pending.set(id, { resolve, reject });
      worker.postMessage({ id, job } satisfies JobRequest<Job>);
    });
  }

  /** No job is taken any more. Resolves when the thread has ended. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#stop();
  }

  #start(): Worker {
    const worker = this.#modules.start();
    // A thread must not keep a process alive that has nothing else to do.
    worker.unref();
    worker.on("message", (answer: Answer) => this.#answered(answer));
    worker.on("error", (error) => this.#lost(worker, messageOf(error)));
    worker.on("exit", () => this.#lost(worker, "worker thread exited"));
    return worker;
  }

  #answered(answer: Answer): void {
    this.#pending.get(answer.id)?.resolve(answer);
    this.#pending.delete(answer.id);
    if (this.#pending.size > 0 || this.#closed) return;
    const { clock } = this.#modules;
    this.#idle = clock.at(Instant(clock.now() + this.#options.idleMs), () => void this.#stop());
  }

  /** The next job starts another thread. */
  #lost(worker: Worker, problem: string): void {
    if (this.#worker !== worker) return;
    this.#worker = null;
    for (const { reject } of this.#pending.values()) reject(this.#modules.lost(problem));
    this.#pending.clear();
  }

  async #stop(): Promise<void> {
    this.#idle?.cancel();
    this.#idle = null;
    const worker = this.#worker;
    if (worker === null) return;
    // A job that comes now gets a thread of its own.
    if (!this.#closed) this.#worker = null;
    worker.ref();
    // Also when it fails on its last steps, which nobody needs to hear of.
    const ended = new Promise((resolve) => worker.once("exit", resolve));
    this.#modules.end(worker);
    await ended;
  }
}
