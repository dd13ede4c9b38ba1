/** `exec-watch`: runs a program for each change, which it finds in its environment. One after another, so that none overtakes another. */
import type { Call, Handler } from "../command.ts";
import { runProgram } from "../run-program.ts";
import { changesOf, untilInterrupted } from "./changes.ts";
import { plain, wrongWords } from "./exit.ts";

export const handleExecWatch: Handler = (call) => untilInterrupted(execWatch(call, wordsOf(call)));

interface Words {
  readonly key: string;
  readonly program: readonly [string, ...string[]];
}

/** `KEY -- PROGRAM WORDS`. Without `--` the key comes last: etcd's reads it so, whatever its help says, and scripts have got used to it. */
function wordsOf({ given: { words, separator } }: Call): Words {
  const keyAt = separator ? 0 : words.length - 1;
  const [program, ...rest] = separator ? words.slice(separator) : words.slice(0, -1);
  if (program === undefined) throw wrongWords("key and command to exec required");
  return { key: words[keyAt]!, program: [program, ...rest] };
}

async function execWatch(call: Call, { key, program }: Words): Promise<void> {
  const { terminal } = call;
  for await (const { action, node } of changesOf(call, key)) {
    if (node.dir) {
      terminal.complain(`Ignored dir ${node.key} change`);
      await terminal.flushed();
      continue;
    }
    const failure = await runProgram(program, {
      ...terminal.environment,
      ETCD_WATCH_ACTION: action,
      ETCD_WATCH_MODIFIED_INDEX: String(node.modifiedIndex),
      ETCD_WATCH_KEY: node.key,
      ETCD_WATCH_VALUE: node.value ?? "",
    });
    // How the program ends is its own affair; that it does not begin is ours.
    if (failure !== null && !/^(exit status|signal)/.test(failure.message)) throw plain(failure.message);
  }
}
