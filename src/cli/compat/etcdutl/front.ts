/** The front `etcdutl`: the commands of that program, with its flags, forms of output and exit codes, on our files. */
import { AgentError } from "../../../base/errors.ts";
import { KvError } from "../../../store/state/errors.ts";
import { statusOfKvError } from "../../../store/state/wire/status.ts";
import type { Front, Terminal } from "../../terminal.ts";
import { type Command, flagsOf } from "../etcdctl/command.ts";
import { CtlError, exitCode } from "../etcdctl/exit.ts";
import { findCommand } from "../etcdctl/find.ts";
import { helpFlag, isYes, parseFlags } from "../etcdctl/flags.ts";
import { Given } from "../etcdctl/given.ts";
import { helpOf } from "../etcdctl/help.ts";
import { formFlag, rootCommand } from "./commands.ts";

export const etcdutlFront: Front = async (words, terminal) => {
  try {
    const asked = words[0] === "help" ? [...words.slice(1), "--help"] : words;
    const { command, path, rest } = findCommand(rootCommand, asked, [formFlag, helpFlag]);
    const flags = [formFlag, ...flagsOf(path), helpFlag];
    const parsed = parseFlags(rest, flags);
    if ("commands" in command || isYes(parsed.values.get("help") ?? "false")) return showHelp(path, terminal);
    const handle = await command.load();
    await handle({ given: new Given(flags, parsed), terminal });
    return 0;
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    const message = error instanceof KvError ? statusOfKvError(error).message : error.message;
    terminal.complain(...`Error: ${message}`.split("\n"));
    return error instanceof CtlError ? error.detail.exit : exitCode.failed;
  }
};

function showHelp(path: readonly Command[], terminal: Terminal): number {
  terminal.out(`${helpOf(rootCommand, path, [formFlag])}\n`);
  return 0;
}
