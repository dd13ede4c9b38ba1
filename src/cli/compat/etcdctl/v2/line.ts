/**
 * Flags as the v2 commands read them, which is Go's way: `-ttl 5`, `--ttl 5` and `--ttl=5` are the same, and letters do not join. Flags of the
 * program stand before the command; those of the command anywhere up to `--`. What only looks like a flag is a word behind the first word, so
 * that `set temperature -5` needs no `--`.
 */
import { type Flag, FlagError, type Parsed, problemOf } from "../flags.ts";

/** A flag that there is none of where it stands. */
export class UnknownFlag extends FlagError {
  readonly flag: string;
  constructor(word: string) {
    const name = nameIn(word);
    super(`flag provided but not defined: -${name}`);
    this.flag = name;
  }
}

/** `names` are the words of the command. Throws FlagError. */
export function parseV2Flags(line: readonly string[], flags: readonly Flag[]): Parsed {
  const values = new Map<string, string>();
  const words: string[] = [];
  for (let at = 0; at < line.length; at++) {
    const word = line[at]!;
    if (word === "--") return { values, words: [...words, ...line.slice(at + 1)], separator: words.length };
    const found = flagAt(line, at, flags);
    if (found !== null) {
      values.set(found.flag.name, found.value);
      at += found.further;
    } else if (words.length === 0 && looksLikeFlag(word)) {
      throw new UnknownFlag(word);
    } else words.push(word);
  }
  return { values, words, separator: undefined };
}

/** The flags in front, and where the first other word stands. Throws FlagError. */
export function parseLeadingFlags(
  line: readonly string[],
  flags: readonly Flag[],
): { readonly values: ReadonlyMap<string, string>; readonly end: number } {
  const values = new Map<string, string>();
  let at = 0;
  for (; at < line.length && looksLikeFlag(line[at]!); at++) {
    const found = flagAt(line, at, flags);
    if (found === null) throw new UnknownFlag(line[at]!);
    values.set(found.flag.name, found.value);
    at += found.further;
  }
  return { values, end: line[at] === "--" ? at + 1 : at };
}

/** Null if there is none that is known. `further` words belong to it. */
function flagAt(
  line: readonly string[],
  at: number,
  flags: readonly Flag[],
): { readonly flag: Flag; readonly value: string; readonly further: number } | null {
  const word = line[at]!;
  if (!looksLikeFlag(word)) return null;
  const name = nameIn(word);
  const flag = flagCalled(name, flags);
  if (flag === undefined) return null;
  const equals = word.indexOf("=");
  const given = equals >= 0 ? word.slice(equals + 1) : flag.kind === "yes" ? "true" : line[at + 1];
  if (given === undefined) throw new FlagError(`flag needs an argument: -${name}`);
  const problem = problemOf(flag, given);
  if (problem !== undefined) {
    const why = problem.endsWith("out of range") ? "value out of range" : "parse error";
    const quoted = JSON.stringify(given);
    throw new FlagError(
      flag.kind === "yes"
        ? `invalid boolean value ${quoted} for -${name}: ${why}`
        : `invalid value ${quoted} for flag -${name}: ${why}`,
    );
  }
  return { flag, value: given, further: equals < 0 && flag.kind !== "yes" ? 1 : 0 };
}

export function flagCalled(name: string, flags: readonly Flag[]): Flag | undefined {
  return flags.find((each) => [each.name, each.short, each.alias].includes(name));
}

function looksLikeFlag(word: string): boolean {
  return word.startsWith("-") && word !== "-" && word !== "--";
}

function nameIn(word: string): string {
  return word.replace(/^--?/, "").replace(/=.*/s, "");
}
