/** `watch`: the next change of a key, or all that follow. Changes of directories are not shown. */
import { escaping } from "../../../../base/printable.ts";
import type { Call, Handler } from "../command.ts";
import { changesOf, untilInterrupted } from "./changes.ts";
import { keyOf } from "./key-command.ts";
import { showAnswer } from "./print.ts";

export const handleWatch: Handler = (call) => untilInterrupted(watch(call, keyOf(call)));

async function watch(call: Call, key: string): Promise<void> {
  const { given, terminal } = call;
  for await (const change of changesOf(call, key)) {
    if (change.node.dir) continue;
    if (given.yes("recursive")) terminal.out(escaping`[${change.action}] ${change.node.key ?? ""}\n`);
    showAnswer(call, change);
    await terminal.flushed();
    if (!given.yes("forever")) return;
  }
}
