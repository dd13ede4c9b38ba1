/** `rm` and `rmdir`. */
import type { Call, Handler } from "../command.ts";
import { wholeValue } from "../flags.ts";
import { ask, keyOf } from "./key-command.ts";
import type { KeyRequest } from "./keys.ts";
import { showAnswer } from "./print.ts";

export const handleRm: Handler = (call) => {
  const { given } = call;
  return remove(call, {
    dir: given.yes("dir") || undefined,
    recursive: given.yes("recursive") || undefined,
    prevValue: given.text("with-value") || undefined,
    prevIndex: BigInt.asUintN(64, wholeValue(given.text("with-index"))) || undefined,
  });
};

export const handleRmdir: Handler = (call) => remove(call, { dir: true });

async function remove(call: Call, query: KeyRequest["query"]): Promise<void> {
  const answer = await ask(call, { method: "DELETE", key: keyOf(call), query, once: true });
  if (!answer.node.dir || call.given.text("output") !== "simple") showAnswer(call, answer);
}
