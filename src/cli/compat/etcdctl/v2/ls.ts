/** `ls`: the names in a directory. */
import { escaping, printable } from "../../../../base/printable.ts";
import type { Handler } from "../command.ts";
import { ask } from "./key-command.ts";
import type { V2Node } from "./keys.ts";
import { showAnswer } from "./print.ts";

export const handleLs: Handler = async (call) => {
  const { given, terminal } = call;
  const answer = await ask(call, {
    method: "GET",
    key: given.words[0] ?? "/",
    query: { recursive: given.yes("recursive"), sorted: given.yes("sort"), quorum: given.yes("quorum") },
  });
  if (given.text("output") !== "simple") showAnswer(call, answer);
  else if (answer.node.dir) terminal.out(namesBelow(answer.node, given.yes("p") ? "/" : ""));
  else terminal.out(escaping`${answer.node.key ?? ""}\n`);
};

function namesBelow({ nodes = [] }: V2Node, slash: string): string {
  return nodes
    .map((node) => `${printable(node.key ?? "")}${node.dir ? slash : ""}\n${namesBelow(node, slash)}`)
    .join("");
}
