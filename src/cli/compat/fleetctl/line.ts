/** fleetctl's way of writing a line, turned into that of the parser: flags may stand before the command, whose name may be shortened. */
import type { Action } from "../../command.ts";
import { usageError } from "../../errors.ts";
import { fleetctlCommands } from "./commands.ts";

const actions = fleetctlCommands.commands as readonly Action[];

/** Flags that take the next word. */
const withValue: ReadonlySet<string> = new Set(
  actions.flatMap(({ options }) =>
    Object.entries(options).flatMap(([name, { type, alias }]) =>
      type === "boolean" ? [] : [name, ...[alias ?? []].flat()],
    ),
  ),
);

/** Throws `cli.usage` for a command that could be several. */
export function arranged(words: readonly string[]): readonly string[] {
  if (words.length === 0) return ["--help"];
  if (words.length === 1 && ["--version", "-v", "-V"].includes(words[0]!)) return ["version"];
  const at = nextWord(words, 0);
  const [name, ...rest] = words.slice(at);
  const flags = words.slice(0, at);
  if (name === undefined) return words;
  if (name === "help") return rest[0] === undefined ? ["--help"] : [commandNamed(rest[0]), "--help"];
  const command = commandNamed(name);
  return [command, ...flags, ...(command === "ssh" ? withCommandApart(rest) : rest)];
}

/** Unique beginnings are enough. */
function commandNamed(word: string): string {
  const names = actions.map((action) => action.name);
  if (names.includes(word)) return word;
  const meant = names.filter((each) => each.startsWith(word));
  if (meant.length > 1) throw usageError(`"${word}" could be ${meant.join(" or ")}`);
  return meant[0] ?? word;
}

/** What follows the machine is a command, whose flags are not ours: `ssh hello.service ls -l`. */
function withCommandApart(words: readonly string[]): readonly string[] {
  if (words.includes("--")) return words;
  const isNamed = words.some((word) => /^--?(machine|unit)(=|$)/.test(word));
  const at = nextWord(words, 0) + (isNamed ? 0 : 1);
  return at >= words.length ? words : [...words.slice(0, at), "--", ...words.slice(at)];
}

/** Where the first word stands that is neither a flag nor a flag's value. */
function nextWord(words: readonly string[], from: number): number {
  let at = from;
  while (at < words.length && /^-./.test(words[at]!)) {
    const [, name, equals] = /^--?([^=]*)(=?)/.exec(words[at]!)!;
    at += equals === "" && withValue.has(name!) ? 2 : 1;
  }
  return at;
}
