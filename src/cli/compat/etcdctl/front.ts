/**
 * The front `etcdctl`: the v3 commands of etcd's command line, with its flags, variables, output formats, texts and exit codes. A command is
 * a row in a table (commands.ts) and a handler that is loaded when it runs.
 */
import { AgentError } from "../../../base/errors.ts";
import { KvError } from "../../../store/state/errors.ts";
import type { Front, Terminal } from "../../terminal.ts";
import { type Command, flagsOf, type Group } from "./command.ts";
import { rootCommand } from "./commands.ts";
import { CtlError, exitCode, Told } from "./exit.ts";
import { type Found, findCommand } from "./find.ts";
import { type Flag, FlagError, helpFlag, isYes, type Parsed, parseFlags } from "./flags.ts";
import { Given } from "./given.ts";
import { debugs, globalFlags, settingsOf, withDefaultConnection, withEnvironment } from "./global-flags.ts";
import { withoutLoss } from "./words.ts";

/** What the name brings along that the commands are called by. */
export interface Caller {
  /** The commands, below the name that help shows. */
  readonly root: Group;
  /** Those of every command. */
  readonly flags: readonly Flag[];
  /** Adds what the environment says. */
  readonly withEnvironment: typeof withEnvironment;
  /** Says what is wrong with a flag of the command at `path`, and gives the exit code. */
  refuse(error: FlagError, path: readonly Command[], terminal: Terminal): Promise<number>;
  /** Says what to do about a refusal of the servers, before it is shown in etcd's words. */
  advise?(error: KvError, terminal: Terminal): void;
  /** Called before a command runs with credentials that no flag has named. */
  announce?(command: Command, connection: Parsed["values"], terminal: Terminal): void;
  /** Reports a word that is not a command of the group at `path`. etcdctl only prints the group's help. */
  warnUnknown?(word: string, group: Group, path: readonly Command[], terminal: Terminal): void;
}

const etcdctl: Caller = {
  root: rootCommand,
  flags: globalFlags,
  withEnvironment,
  async refuse({ message }, path, terminal) {
    await showHelp(path, terminal, etcdctl);
    terminal.complain(`Error: ${message}`, "", `Error: ${message}`);
    return exitCode.failed;
  },
};

/** ETCDCTL_API says which commands there are. */
export const etcdctlFront: Front = async (given, terminal) => {
  const words = withoutLoss(given);
  const api = terminal.environment.ETCDCTL_API || "3";
  if (api === "3") return runLine(words, terminal, etcdctl);
  if (api === "2") return (await import("./v2/front.ts")).runV2Line(words, terminal);
  terminal.complain(`Error: unsupported API version ETCDCTL_API=${api}; set it to 2 or 3, or unset it`);
  return exitCode.failed;
};

/** Runs one command line; its words are as `withoutLoss` gives them. */
export async function runLine(line: readonly string[], terminal: Terminal, caller: Caller): Promise<number> {
  const needed = [...caller.flags, helpFlag];
  let found: Found;
  try {
    found = findCommand(caller.root, line, needed);
  } catch (error) {
    if (!(error instanceof CtlError)) throw error;
    // Twice, as etcdctl says it: what reads the last line and what reads the first are both served.
    const lines = `Error: ${error.message}`.split("\n");
    terminal.complain(...lines, "Run 'etcdctl --help' for usage.", ...lines);
    return error.detail.exit;
  }
  const { command, path, rest } = found;
  const flags = [...caller.flags, ...flagsOf(path), helpFlag];
  let parsed: Parsed;
  try {
    if (path[0]?.name === "help") return await helpOn(rest, terminal, caller);
    parsed = parseFlags(rest, flags);
  } catch (error) {
    if (!(error instanceof FlagError)) throw error;
    return caller.refuse(error, path, terminal);
  }
  if ("commands" in command) {
    const code = await showHelp(path, terminal, caller);
    const [word = "help"] = parsed.words;
    if (word !== "help") caller.warnUnknown?.(word, command, path, terminal);
    return code;
  }
  if (isYes(parsed.values.get("help") ?? "false")) return showHelp(path, terminal, caller);
  return run(command, { flags, parsed }, terminal, caller);
}

async function run(
  command: Exclude<Command, { commands: unknown }>,
  line: { flags: readonly Flag[]; parsed: Parsed },
  terminal: Terminal,
  caller: Caller,
): Promise<number> {
  try {
    const parsed = caller.withEnvironment(line.parsed, terminal.environment, (warning) =>
      terminal.complain(warning),
    );
    if (debugs(parsed)) for (const setting of settingsOf(parsed)) terminal.complain(setting);
    const handle = await command.load();
    const connected = command.isOffline ? parsed : withDefaultConnection(parsed, terminal.environment);
    if (connected.values.get("credentials") !== parsed.values.get("credentials"))
      caller.announce?.(command, connected.values, terminal);
    await handle({ given: new Given(line.flags, connected), terminal });
    return 0;
  } catch (error) {
    if (error instanceof CtlError) {
      terminal.complain(`Error: ${error.message}`);
      return error.detail.exit;
    }
    if (error instanceof Told) return error.detail.exit;
    if (error instanceof KvError) {
      const { explain } = await import("./refusal.ts");
      caller.advise?.(error, terminal);
      return explain(error, terminal);
    }
    if (!(error instanceof AgentError)) throw error;
    terminal.complain(`Error: ${error.message}`);
    return exitCode.failed;
  }
}

async function showHelp(path: readonly Command[], terminal: Terminal, caller: Caller): Promise<number> {
  const { helpOf } = await import("./help.ts");
  terminal.out(`${helpOf(caller.root, path, caller === etcdctl ? undefined : caller.flags)}\n`);
  return 0;
}

/** `help lease grant`. */
async function helpOn(line: readonly string[], terminal: Terminal, caller: Caller): Promise<number> {
  const needed = [...caller.flags, helpFlag];
  const { words } = parseFlags(line, needed);
  try {
    return await showHelp(findCommand(caller.root, words, needed).path, terminal, caller);
  } catch (error) {
    if (!(error instanceof CtlError)) throw error;
    terminal.complain(`Unknown help topic [${words.map((word) => `\`${word}\``).join(" ")}]`);
    return showHelp([], terminal, caller);
  }
}
