/**
 * The thread that attaches containers. It enters their namespaces, and waits for the kernel, which takes some 20 ms a container; the agent's
 * event loop does neither. Jobs come and are done one after another.
 */
import { parentPort } from "node:worker_threads";
import { messageOf } from "../../../base/errors.ts";
import type { JobRequest } from "../../../host/thread/job-thread.ts";
import { CniError } from "../../core/cni/errors.ts";
import { openNamespaceCalls } from "./calls.ts";
import { ContainerNetwork } from "./container-network.ts";
import { Namespaces } from "./namespaces.ts";
import { type NetworkAnswer, type NetworkJob, runJob } from "./protocol.ts";

const port = parentPort!;

async function open(): Promise<ContainerNetwork> {
  const calls = await openNamespaceCalls();
  // In a thread this ends the thread alone, and the next job gets a new one.
  const stranded = (): never => process.exit(1);
  return new ContainerNetwork({ calls, namespaces: new Namespaces({ calls, stranded }) });
}

const opening = open();

/** Null is the end. */
port.on("message", async (request: JobRequest<NetworkJob> | null) => {
  // What could not be opened ends the thread, and the next one tries again: a want of descriptors passes.
  const network = await opening;
  if (request === null) {
    network.close();
    port.close();
    return;
  }
  const { id, job } = request;
  const answer = (rest: Omit<NetworkAnswer, "id">): void => port.postMessage({ id, ...rest });
  try {
    answer({ value: runJob(network, job) });
  } catch (error) {
    answer({ problem: messageOf(error), ...(error instanceof CniError ? { detail: error.detail } : {}) });
  }
});
