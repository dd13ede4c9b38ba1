/** `get`: the value of a key. */
import type { Handler } from "../command.ts";
import { V2Failure, v2Exit } from "./exit.ts";
import { ask, keyOf } from "./key-command.ts";
import { showAnswer } from "./print.ts";

export const handleGet: Handler = async (call) => {
  const query = { recursive: false, sorted: call.given.yes("sort"), quorum: call.given.yes("quorum") };
  const answer = await ask(call, { method: "GET", key: keyOf(call), query });
  if (answer.node.dir) throw new V2Failure(v2Exit.badArguments, `${answer.node.key ?? ""}: is a directory`);
  showAnswer(call, answer);
};
