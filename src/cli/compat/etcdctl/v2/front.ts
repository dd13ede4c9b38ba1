/**
 * The front `etcdctl` with ETCDCTL_API=2: the commands of etcd's older command line, which speak the v2 API over HTTP. Texts on both outputs and
 * exit codes are etcd's; help is our own.
 */
import { serverVersion } from "../../../../store/api/ops/version.ts";
import type { Terminal } from "../../../terminal.ts";
import { type Command, flagsOf, yes } from "../command.ts";
import { CtlError, Told } from "../exit.ts";
import { type Flag, FlagError, helpFlag, isYes, type Parsed } from "../flags.ts";
import { Given } from "../given.ts";
import { v2Root } from "./commands.ts";
import { v2Exit } from "./exit.ts";
import { v2GlobalFlags, withV2Environment } from "./global-flags.ts";
import { flagCalled, parseLeadingFlags, parseV2Flags, UnknownFlag } from "./line.ts";

const versionFlag: Flag = { ...yes("version", "Print the version"), short: "v" };

/** Runs one command line; its words are as `withoutLoss` gives them. */
export async function runV2Line(line: readonly string[], terminal: Terminal): Promise<number> {
  let leading: ReturnType<typeof parseLeadingFlags>;
  try {
    leading = parseLeadingFlags(line, [...v2GlobalFlags, helpFlag, versionFlag]);
  } catch (error) {
    return refuseFlag(error, [], terminal);
  }
  const { values, end } = leading;
  if (isYes(values.get("version") ?? "false")) {
    terminal.out(`etcdctl version: ${serverVersion}\nAPI version: 2\n`);
    return 0;
  }
  const words = line.slice(end);
  if (words.length === 0 || isYes(values.get("help") ?? "false")) return showHelp([], terminal);
  return runCommand(words, values, terminal);
}

async function runCommand(
  words: readonly string[],
  global: Parsed["values"],
  terminal: Terminal,
): Promise<number> {
  const found = commandIn(words);
  if (typeof found === "string") {
    terminal.complain(`No help topic for '${found}'`);
    return v2Exit.noSuchCommand;
  }
  const { path, rest, wantsHelp } = found;
  const command = path.at(-1)!;
  if (wantsHelp || "commands" in command) return showHelp(path, terminal);
  const flags = [...flagsOf([command]), helpFlag];
  let parsed: Parsed;
  try {
    parsed = parseV2Flags(rest, flags);
  } catch (error) {
    return refuseFlag(error, path, terminal);
  }
  if (isYes(parsed.values.get("help") ?? "false")) return showHelp(path, terminal);
  const all = withV2Environment(
    { ...parsed, values: new Map([...global, ...parsed.values]) },
    terminal.environment,
  );
  try {
    const handle = await command.load();
    await handle({ given: new Given([...v2GlobalFlags, ...flags], all), terminal });
    return 0;
  } catch (error) {
    if (error instanceof Told) return error.detail.exit;
    if (!(error instanceof CtlError)) throw error;
    terminal.complain(...error.message.split("\n"));
    return error.detail.exit;
  }
}

interface Found {
  readonly path: readonly Command[];
  /** The words behind the command. */
  readonly rest: readonly string[];
  readonly wantsHelp: boolean;
}

/** Names are not shortened here. A word that should be a command and is none comes back alone. */
function commandIn(words: readonly string[]): Found | string {
  const path: Command[] = [];
  let at = 0;
  let wantsHelp = false;
  for (let group: Command = v2Root; "commands" in group && at < words.length; at++) {
    const word = words[at]!;
    if (["help", "h", "--help", "-h", "-help"].includes(word)) {
      wantsHelp = true;
      continue;
    }
    const next: Command | undefined = group.commands.find(({ name }) => name === word);
    if (next === undefined) return word;
    path.push(next);
    group = next;
  }
  return { path, rest: words.slice(at), wantsHelp: wantsHelp || path.length === 0 };
}

async function refuseFlag(error: unknown, path: readonly Command[], terminal: Terminal): Promise<number> {
  if (!(error instanceof FlagError)) throw error;
  terminal.out(`Incorrect Usage${path.length === 0 ? "." : ":"} ${error.message}\n\n`);
  await showHelp(path, terminal);
  if (error instanceof UnknownFlag && flagCalled(error.flag, v2GlobalFlags)) {
    const command = path.map(({ name }) => name).join(" ");
    const dashes = error.flag.length === 1 ? "-" : "--";
    terminal.complain(
      `warning: ${dashes}${error.flag} must come before the command: etcdctl ${dashes}${error.flag} ... ${command}`,
    );
  }
  terminal.complain(error.message);
  return v2Exit.badArguments;
}

async function showHelp(path: readonly Command[], terminal: Terminal): Promise<number> {
  const { helpOf } = await import("../help.ts");
  terminal.out(`${helpOf(v2Root, path, v2GlobalFlags, " (must come before the command)")}\n`);
  return 0;
}
