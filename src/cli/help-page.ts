/** Lays out the `--help` page of a command. */
import type { Options } from "yargs";
import type { Command, Group, Option } from "./command.ts";

const width = 100;

/** `path` is the command with its program and parents: `agent unit start`. `variableOf` is null if flags have no variables. */
export function helpPage(
  command: Command,
  path: string,
  variableOf: ((flag: string) => string) | null,
): string {
  const [program] = path.split(" ");
  const isGroup = "commands" in command;
  const usage = `Usage: ${path} ${isGroup ? "COMMAND" : `[flags] ${command.positionals ?? ""}`}`.trimEnd();
  const examples = command.examples.map(([line, effect]) => `${wrap(effect, "  # ")}\n  ${program} ${line}`);
  const sections = [
    usage,
    wrap(command.summary, ""),
    ...(examples.length > 0 ? [`Examples:\n${examples.join("\n\n")}`] : []),
    ...(isGroup
      ? [
          ...commandLists(command),
          ...flagSections({}, null),
          `Run "${path} COMMAND --help" for help on a command.`,
        ]
      : flagSections(command.options, variableOf)),
  ];
  return `${sections.join("\n\n")}\n`;
}

function commandLists({ commands, sections = { Commands: commands } }: Group): string[] {
  const column = Math.max(...commands.map(({ name }) => name.length)) + 4;
  const row = ({ name, summary }: Command): string =>
    `  ${name}`.padEnd(column) + wrap(summary, " ".repeat(column)).trimStart();
  return Object.entries(sections).map(([heading, listed]) => `${heading}:\n${listed.map(row).join("\n")}`);
}

/** One section for each group, in the order of first appearance. */
function flagSections(
  options: Readonly<Record<string, Option>>,
  variableOf: ((flag: string) => string) | null,
): string[] {
  const entries = Object.entries(options).map(([flag, option]) => ({
    group: option.group ?? "Flags",
    text: flagEntry(flag, option, option.noVariable ? undefined : variableOf?.(flag)),
  }));
  const help = {
    group: entries.every(({ group }) => group === "Flags") ? "Flags" : "Help",
    text: "  -h, --help\n      Show this help",
  };
  return [...Map.groupBy([...entries, help], ({ group }) => group)].map(
    ([group, flags]) => `${group}:\n${flags.map(({ text }) => text).join("\n")}`,
  );
}

function flagEntry(flag: string, option: Options, variable: string | undefined): string {
  const names = [flag, ...[option.alias ?? []].flat()]
    .toSorted((a, b) => Number(a.length > 1) - Number(b.length > 1))
    .map((name) => (name.length === 1 ? `-${name}` : `--${name}`));
  const value = option.type === "boolean" ? "" : ` ${option.choices?.join("|") ?? "VALUE"}`;
  const fallback = option.defaultDescription ?? option.default;
  const text = `${option.describe ?? ""}${fallback === undefined || fallback === false ? "" : ` (default: ${fallback})`}`;
  return `  ${names.join(", ")}${value}${variable === undefined ? "" : `  [$${variable}]`}\n${wrap(text, "      ")}`;
}

/** Breaks at spaces, keeps existing line breaks, and puts `prefix` before each line. */
function wrap(text: string, prefix: string): string {
  const lines = text.match(new RegExp(`\\S(?:.{0,${width - prefix.length - 1}}|\\S*)(?= |$)`, "gm")) ?? [];
  return lines.map((line) => prefix + line.trimEnd()).join("\n");
}
