/** Changes of a key or a subtree, one after another, without a gap between two requests. */
import { setTimeout as pause } from "node:timers/promises";
import type { Call } from "../command.ts";
import { wholeValue } from "../flags.ts";
import { connect } from "./connect.ts";
import { askAt } from "./key-command.ts";
import type { KeyAnswer } from "./keys.ts";

/** Before a wait that a server ended is begun again. */
const againMs = 100;

/** From `--after-index`, or from now on. Ends by CtlError only. */
export async function* changesOf(call: Call, key: string): AsyncGenerator<KeyAnswer> {
  const { given } = call;
  const cluster = await connect(call);
  const recursive = given.yes("recursive");
  const after = BigInt.asUintN(64, wholeValue(given.text("after-index")));
  let waitIndex = after === 0n ? 0n : after + 1n;
  for (;;) {
    const query = { wait: true, recursive, waitIndex };
    const answer = await askAt(cluster, { method: "GET", key, query, waits: true });
    if (answer.action === null) {
      if (waitIndex === 0n && answer.index > 0) waitIndex = BigInt(answer.index) + 1n;
      await pause(againMs);
      continue;
    }
    yield answer;
    waitIndex = BigInt(answer.node.modifiedIndex ?? 0) + 1n;
  }
}

/** Control-C is how a person ends a command that goes on, and no failure. `work` is given up then. */
export async function untilInterrupted(work: Promise<void>): Promise<void> {
  let stop = (): void => {};
  const interrupted = new Promise<void>((resolve) => {
    stop = () => resolve();
    process.once("SIGINT", stop);
  });
  try {
    return await Promise.race([work, interrupted]);
  } finally {
    process.off("SIGINT", stop);
  }
}
