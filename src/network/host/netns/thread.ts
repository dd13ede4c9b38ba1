/** The thread that attaches containers, as the agent sees it. */

import type { Clock } from "../../../base/ports.ts";
import { JobThread, type JobThreadOptions } from "../../../host/thread/job-thread.ts";
import { startThread } from "../../../host/thread/start-thread.ts";
import { CniError, cniError } from "../../core/cni/errors.ts";
import type { JobResults, NetworkAnswer, NetworkJob } from "./protocol.ts";

const program = {
  name: "containers",
  file: new URL("./worker.ts", import.meta.url),
  folder: "netns",
  heapMegabytesMax: 32,
};

export class NetworkThread {
  readonly #jobs: JobThread<NetworkJob, NetworkAnswer>;

  constructor(options: JobThreadOptions, { clock }: { clock: Clock }) {
    this.#jobs = new JobThread(options, {
      clock,
      start: () => startThread(program),
      // It ends by itself behind its last job: half a container would be left behind otherwise.
      end: (worker) => worker.postMessage(null),
      // The runtime is told to try again later.
      busy: () => cniError("tryLater", "too many pending CNI requests"),
      lost: (problem) => cniError("tryLater", "the CNI worker thread is unavailable", problem),
    });
  }

  /** Does a job. Throws CniError, whatever failed. */
  async run<Type extends NetworkJob["type"]>(job: NetworkJob & { type: Type }): Promise<JobResults[Type]> {
    const { value, problem, detail } = await this.#jobs.run(job);
    if (value !== undefined) return value as JobResults[Type];
    throw detail
      ? new CniError(problem!, detail)
      : cniError("generic", problem ?? "no response from the CNI worker thread");
  }

  close(): Promise<void> {
    return this.#jobs.close();
  }
}
