/** `mkdir`, `setdir` and `updatedir`: they differ in whether something may, or must, be there. */
import type { Handler } from "../command.ts";
import { ask, keyOf, ttlOf } from "./key-command.ts";
import { showAnswer } from "./print.ts";

/** Undefined: either way. */
const putDirectory =
  (prevExist: boolean | undefined): Handler =>
  async (call) => {
    const answer = await ask(call, {
      method: "PUT",
      key: keyOf(call),
      query: { dir: true, prevExist },
      form: { ttl: ttlOf(call) },
      once: prevExist === false,
    });
    // A directory has no value that could be printed.
    if (call.given.text("output") !== "simple") showAnswer(call, answer);
  };

export const handleMkdir = putDirectory(false);
export const handleSetdir = putDirectory(undefined);
export const handleUpdatedir = putDirectory(true);
