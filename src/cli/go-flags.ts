/**
 * A command line as Go's flag package reads it: `-x v`, `--x v`, `-x=v`; a switch is only `-x` or `-x=false`. The first word that is no
 * flag ends the flags. The last of equal ones counts.
 */
import { durationOf } from "../base/duration.ts";
import { nearest } from "../base/nearest.ts";
import { truthOf, wholeOf } from "./compat/etcdctl/flags.ts";
import { type CliError, usageError } from "./errors.ts";

/** The type of a value. `number` has a sign, `count` has none, `ignored` is a switch that takes any value, and a list names the allowed words. */
export type FlagKind =
  | "text"
  | "switch"
  | "ignored"
  | "number"
  | "count"
  | "duration"
  | "urls"
  | readonly string[];

export interface GoFlag {
  readonly name: string;
  readonly kind: FlagKind;
}

/** The flags that a program has. */
export interface GoFlags {
  /** Knows older names, too. */
  find(name: string): GoFlag | undefined;
  /** For advice about a misspelt one. */
  readonly names: readonly string[];
}

export interface GivenFlags {
  /** By canonical name. A switch is `true` or `false`. */
  readonly values: ReadonlyMap<string, string>;
  /** All that were given, in their order, for flags that may be repeated. */
  readonly each: ReadonlyArray<readonly [name: string, value: string]>;
  /** Words behind the flags. */
  readonly rest: readonly string[];
}

/** Throws CliError `cli.usage`, with Go's words and then ours. */
export function readGoFlags(words: readonly string[], flags: GoFlags): GivenFlags {
  const each: [string, string][] = [];
  const end = (rest: readonly string[]): GivenFlags => ({ values: new Map(each), each, rest });
  for (let at = 0; at < words.length; at++) {
    const word = words[at]!;
    if (!word.startsWith("-") || word === "-") return end(words.slice(at));
    if (word === "--") return end(words.slice(at + 1));
    const [, name, text] = /^--?([^=]*)(?:=(.*))?$/s.exec(word)!;
    const flag = flags.find(name!);
    if (flag === undefined) throw unknown(word, name!, flags);
    const isSwitch = flag.kind === "switch" || flag.kind === "ignored";
    if (text === undefined && !isSwitch && at + 1 === words.length)
      throw usageError(`flag needs an argument: -${name}`);
    const value = text ?? (isSwitch ? "true" : words[++at]!);
    each.push([flag.name, checked(flag, value, `flag -${name}`)]);
  }
  return end([]);
}

/** The value in its plain form. `where` is what the complaint names. Throws CliError `cli.usage`. */
export function checked(flag: GoFlag, value: string, where: string): string {
  const { kind } = flag;
  const refuse = (wanted: string): CliError =>
    usageError(`invalid value "${value}" for ${where}: expected ${wanted}`);
  if (kind === "switch") {
    const on = truthOf(value);
    if (on === null) throw refuse("true or false");
    return String(on);
  }
  if (kind === "number" || kind === "count") {
    const integer = wholeOf(value, kind === "number" ? "ParseInt" : "ParseUint");
    if (integer.problem) throw refuse(kind === "number" ? "a 64-bit integer" : "an unsigned 64-bit integer");
    return String(integer.value);
  }
  if (kind === "duration" && durationOf(value).problem) throw refuse("a duration such as 30s or 1m30s");
  // An empty list is as none: templates write it.
  if (
    kind === "urls" &&
    value !== "" &&
    value.split(",").some((url) => !/^\s*(https?|unixs?):\/\//i.test(url))
  )
    throw refuse("URLs with http://, https://, unix:// or unixs://");
  if (typeof kind !== "string" && !kind.includes(value)) throw refuse(kind.filter(Boolean).join(" or "));
  return value;
}

function unknown(word: string, name: string, flags: GoFlags): CliError {
  const near = nearest(name, flags.names);
  const advice = near === undefined ? "" : `; did you mean --${near}?`;
  return usageError(
    name === "" ? `bad flag syntax: ${word}` : `flag provided but not defined: -${name}${advice}`,
  );
}
