/** How etcd ends after a signal: the agent has stopped in good order, and the process dies by that same signal (etcd.md 15.5). */
import { constants } from "node:os";

/** Does not return, except as process 1, which the kernel lets no signal kill: there the exit code is 0. */
export function dieBy(signal: "SIGTERM" | "SIGINT"): Promise<number> {
  if (process.pid === 1) return Promise.resolve(0);
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
  // Another thread may take the signal a moment later. Should nobody, this is what a shell would show.
  return new Promise((resolve) => setTimeout(resolve, 1000, 128 + constants.signals[signal]));
}
