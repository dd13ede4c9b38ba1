/** Which command a line means: names may be shortened as long as they are unique, and flags may stand before them. */
import { distance } from "../../../base/nearest.ts";
import type { Command, Group } from "./command.ts";
import { CtlError, exitCode } from "./exit.ts";
import type { Flag } from "./flags.ts";

export interface Found {
  readonly command: Command;
  /** From the root, without it: `lease grant`. */
  readonly path: readonly Command[];
  /** The line without the names that led here. */
  readonly rest: readonly string[];
}

/** Throws CtlError for a word that no command has. `flags` are those that may stand before a name. */
export function findCommand(root: Group, line: readonly string[], flags: readonly Flag[]): Found {
  const rest = [...line];
  const path: Command[] = [];
  let command: Command = root;
  for (
    let at = nextWord(rest, 0, flags);
    at < rest.length && "commands" in command;
    at = nextWord(rest, at, flags)
  ) {
    const next = below(command, rest[at]!);
    if (!next) {
      if (command === root) throw unknown(root, rest[at]!);
      break;
    }
    rest.splice(at, 1);
    path.push(next);
    command = next;
  }
  return { command, path, rest };
}

/** Where the first word that is neither a flag nor a flag's value stands. */
export function nextWord(line: readonly string[], from: number, flags: readonly Flag[]): number {
  let at = from;
  while (at < line.length && line[at]!.startsWith("-") && line[at] !== "-") {
    const word = line[at]!;
    if (word === "--") return line.length;
    const flag = word.startsWith("--")
      ? flags.find(({ name, alias }) => word === `--${name}` || word === `--${alias}`)
      : flags.find(({ short }) => short !== undefined && word === `-${short}`);
    at += flag && flag.kind !== "yes" ? 2 : 1;
  }
  return at;
}

function below(group: Group, word: string): Command | undefined {
  const named = (each: Command, holds: (name: string) => boolean): boolean =>
    [each.name, ...(each.aliases ?? [])].some(holds);
  const exact = group.commands.find((each) => named(each, (name) => name === word));
  if (exact) return exact;
  const shortened = group.commands.filter((each) => named(each, (name) => name.startsWith(word)));
  return shortened.length === 1 ? shortened[0] : undefined;
}

function unknown(root: Group, word: string): CtlError {
  const near = root.commands
    .map(({ name }) => name)
    .filter((name) => distance(word, name) <= 2 || name.startsWith(word))
    .sort();
  const hint =
    near.length === 0 ? "" : `\n\nDid you mean this?\n${near.map((name) => `\t${name}\n`).join("")}`;
  return new CtlError(exitCode.failed, `unknown command "${word}" for "${root.name}"${hint}`);
}
