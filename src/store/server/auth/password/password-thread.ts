/** bcrypt in a thread of its own, which an agent without auth never starts. */
import type { Clock } from "../../../../base/ports.ts";
import { JobThread, type JobThreadOptions } from "../../../../host/thread/job-thread.ts";
import { startThread } from "../../../../host/thread/start-thread.ts";
import { PasswordError } from "./errors.ts";
import type { PasswordAnswer, PasswordJob } from "./protocol.ts";

const program = {
  name: "password",
  file: new URL("./worker.ts", import.meta.url),
  folder: "password",
  heapMegabytesMax: 32,
};

export class PasswordThread {
  readonly #jobs: JobThread<PasswordJob, PasswordAnswer>;

  /** `jobsPendingMax` bounds memory, and what a guesser can queue. */
  constructor(options: JobThreadOptions, { clock }: { clock: Clock }) {
    this.#jobs = new JobThread(options, {
      clock,
      start: () => startThread(program),
      // One job may take minutes.
      end: (worker) => worker.terminate(),
      busy: () => new PasswordError("too many pending password checks", { code: "password.busy" }),
      lost: () => new PasswordError("the password thread was stopped", { code: "password.stopped" }),
    });
  }

  /** Whether the thread is there, for tests and metrics. */
  get running(): boolean {
    return this.#jobs.running;
  }

  /** The bcrypt text of a password, with a salt of its own. `cost` is 4 to 31. Throws PasswordError. */
  async hash(password: string, cost: number): Promise<string> {
    return (await this.#run({ type: "hash", password, cost })) as string;
  }

  /** Whether `hash` was made of this password; compared in constant time. Throws PasswordError. */
  async verify(password: string, hash: string): Promise<boolean> {
    return (await this.#run({ type: "verify", password, hash })) as boolean;
  }

  close(): Promise<void> {
    return this.#jobs.close();
  }

  async #run(job: PasswordJob): Promise<string | boolean> {
    const { value, problem } = await this.#jobs.run(job);
    if (value !== undefined) return value;
    throw new PasswordError(problem ?? "the password thread returned no result", {
      code: "password.refused",
    });
  }
}
