/**
 * The flags of etcdctl as its users know them: `--flag value`, `--flag=value`, `-w json`, `-wjson`, `-w=json`, anywhere among the
 * words; a yes-or-no flag takes a value only behind `=`; `--` ends them. The complaints are etcd's, since scripts compare them.
 * yargs reads none of these rules the same way, and costs more time than a whole `get`.
 */

import { durationOf } from "../../../base/duration.ts";
import { AgentError } from "../../../base/errors.ts";

export interface Flag {
  readonly name: string;
  /** One letter. */
  readonly short?: string;
  /** Another name for the same. */
  readonly alias?: string;
  /** A list has commas, and may be given several times. */
  readonly kind: "text" | "yes" | "whole" | "duration" | "list";
  /** The value when it is not given, as it would be written. */
  readonly initial: string;
  readonly describe: string;
}

/** A flag that cannot be understood; the program prints its usage with it. */
export class FlagError extends AgentError<{ readonly code: "etcdctl.flag" }> {
  override readonly name = "FlagError";
  /** The name of an unknown long flag, and the flags that exist. */
  readonly mistyped: { readonly name: string; readonly flags: readonly Flag[] } | undefined;
  constructor(message: string, mistyped?: FlagError["mistyped"]) {
    super(message, { code: "etcdctl.flag" });
    this.mistyped = mistyped;
  }
}

export interface Parsed {
  /** What was given, by the flag's name; checked, as written. */
  readonly values: ReadonlyMap<string, string>;
  /** All other words, those behind `--` too. */
  readonly words: readonly string[];
  /** How many words stood before `--`; undefined without one. */
  readonly separator: number | undefined;
}

export const helpFlag: Flag = {
  name: "help",
  short: "h",
  kind: "yes",
  initial: "false",
  describe: "Show this help",
};

/** Throws FlagError. */
export function parseFlags(line: readonly string[], flags: readonly Flag[]): Parsed {
  const values = new Map<string, string>();
  const words: string[] = [];
  const take = (flag: Flag, value: string): void => {
    const problem = problemOf(flag, value);
    const name = flag.short ? `-${flag.short}, --${flag.name}` : `--${flag.name}`;
    if (problem)
      throw new FlagError(`invalid argument ${JSON.stringify(value)} for "${name}" flag: ${problem}`);
    const before = flag.kind === "list" ? values.get(flag.name) : undefined;
    values.set(flag.name, before === undefined ? value : `${before},${value}`);
  };
  for (let at = 0; at < line.length; at++) {
    const word = line[at]!;
    if (word === "--") return { values, words: [...words, ...line.slice(at + 1)], separator: words.length };
    if (word.startsWith("--")) {
      const [, name, value] = /^--([^=]*)(?:=(.*))?$/s.exec(word)!;
      if (name === "" || name!.startsWith("-")) throw new FlagError(`bad flag syntax: ${word}`);
      const flag = flags.find((each) => each.name === name || each.alias === name);
      if (!flag) throw new FlagError(`unknown flag: --${name}`, { name: name!, flags });
      if (value !== undefined) take(flag, value);
      else if (flag.kind === "yes") take(flag, "true");
      else if (++at < line.length) take(flag, line[at]!);
      else throw new FlagError(`flag needs an argument: --${name}`);
    } else if (word.startsWith("-") && word.length > 1) {
      for (let letters = word.slice(1); letters !== ""; ) {
        const letter = letters[0]!;
        const rest = letters.slice(1);
        const flag = flags.find((each) => each.short === letter);
        if (!flag) throw new FlagError(`unknown shorthand flag: '${letter}' in -${letters}`);
        letters = "";
        if (rest.startsWith("=")) take(flag, rest.slice(1));
        else if (flag.kind === "yes") {
          take(flag, "true");
          letters = rest;
        } else if (rest !== "") take(flag, rest);
        else if (++at < line.length) take(flag, line[at]!);
        else throw new FlagError(`flag needs an argument: '${letter}' in -${letter}`);
      }
    } else words.push(word);
  }
  return { values, words, separator: undefined };
}

const yes = ["1", "t", "T", "true", "TRUE", "True"];
const no = ["0", "f", "F", "false", "FALSE", "False"];

/** Why `value` is none for the flag, in the words of Go's parsers. */
export function problemOf(flag: Flag, value: string): string | undefined {
  switch (flag.kind) {
    case "text":
    case "list":
      return undefined;
    case "yes":
      return truthOf(value) !== null ? undefined : parseProblem("ParseBool", value);
    case "whole":
      return wholeOf(value, "ParseInt").problem;
    case "duration":
      return durationOf(value).problem;
  }
}

export function isYes(value: string): boolean {
  return yes.includes(value);
}

/** In Go's words; null for any other. */
export function truthOf(value: string): boolean | null {
  return isYes(value) || (no.includes(value) ? false : null);
}

const wholePatterns = [
  /^[+-]?0[xX][0-9a-fA-F]+$/,
  /^[+-]?0[bB][01]+$/,
  /^[+-]?0[oO]?[0-7]+$/,
  /^[+-]?(0|[1-9][0-9]*)$/,
];

/** A 64-bit integer in any of Go's notations. `parser` is ParseInt, or ParseUint for one without a sign. */
export function wholeOf(text: string, parser: "ParseInt" | "ParseUint"): { value: bigint; problem?: string } {
  const plain = text.replace(/(?<=[0-9a-fA-FxXoObB])_(?=[0-9a-fA-F])/g, "");
  const isUnsigned = parser === "ParseUint";
  if (!wholePatterns.some((pattern) => pattern.test(plain)) || (isUnsigned && /^[+-]/.test(plain)))
    return { value: 0n, problem: parseProblem(parser, text) };
  const [, sign, digits] = /^([+-]?)(.*)$/.exec(plain)!;
  const magnitude = BigInt(/^0[0-7]+$/.test(digits!) ? `0o${digits!.slice(1)}` : digits!);
  const value = sign === "-" ? -magnitude : magnitude;
  if ((isUnsigned ? BigInt.asUintN(64, value) : BigInt.asIntN(64, value)) !== value)
    return { value: 0n, problem: parseProblem(parser, text, "value out of range") };
  return { value };
}

/** What a checked flag of kind `whole` comes to. */
export function wholeValue(text: string): bigint {
  return wholeOf(text, "ParseInt").value;
}

/** The nearest number that is exact. Rounding 2^63 - 1 up would turn it negative on the wire. */
export function safeNumber(integer: bigint | string): number {
  return Math.min(Math.max(Number(integer), Number.MIN_SAFE_INTEGER), Number.MAX_SAFE_INTEGER);
}

/** Go's words for a number that is none. */
export function parseProblem(parser: string, text: string, why = "invalid syntax"): string {
  return `strconv.${parser}: parsing ${JSON.stringify(text)}: ${why}`;
}
