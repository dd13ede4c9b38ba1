/** The text of `--help`: what the command does, how it is written, examples, flags. */
import { type Command, flagsOf, type Group } from "./command.ts";
import { type Flag, helpFlag } from "./flags.ts";
import { globalFlags } from "./global-flags.ts";

/** `common` are the options of every command of another program, and `remark` what to know of them; without, those of etcdctl. */
export function helpOf(
  root: Group,
  path: readonly Command[],
  common: readonly Flag[] = globalFlags,
  remark = common === globalFlags
    ? " (also read from the environment, such as ETCDCTL_WRITE_OUT for --write-out)"
    : "",
): string {
  const command = path.at(-1) ?? root;
  const line = [root.name, ...path.map(({ name }) => name)].join(" ");
  const usage = "commands" in command ? "COMMAND" : command.takes;
  const sections = [`${line}${usage ? ` ${usage}` : ""}\n\n${command.summary}`];
  if ("commands" in command) sections.push(`Commands:\n${columns(commandRows(command))}`);
  const examples = command.examples.map(([words, effect]) => [`${root.name} ${words}`, effect]);
  if (examples.length > 0) sections.push(`Examples:\n${columns(examples)}`);
  sections.push(`Options:\n${columns([...flagsOf(path), helpFlag].map(flagRow))}`);
  sections.push(`Global options${remark}:\n${columns(common.map(flagRow))}`);
  return sections.join("\n\n");
}

/** One row per leaf command: its path and the first line of its summary. */
function commandRows(group: Group, before = ""): string[][] {
  return group.commands.flatMap((command) => {
    const name = `${before}${command.name}`;
    return "commands" in command
      ? commandRows(command, `${name} `)
      : [[name, command.summary.split("\n")[0]!]];
  });
}

function flagRow({ name, short, kind, initial, describe }: Flag): string[] {
  const value = kind === "yes" ? "" : ` ${{ text: "TEXT", list: "A,B", whole: "N", duration: "5s" }[kind]}`;
  const standard = initial === "" || (kind === "yes" && initial === "false") ? "" : ` [${initial}]`;
  return [`${short ? `-${short}, ` : "    "}--${name}${value}`, `${describe}${standard}`];
}

/** Long first columns get a line of their own. */
function columns(rows: readonly (readonly string[])[]): string {
  const widest = 34;
  const width = Math.min(widest, Math.max(...rows.map(([first]) => first!.length)));
  return rows
    .map(([first, second]) =>
      first!.length > widest
        ? `  ${first}\n  ${" ".repeat(width)}  ${second}\n`
        : `  ${first!.padEnd(width)}  ${second}\n`,
    )
    .join("")
    .trimEnd();
}
