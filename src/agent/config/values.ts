/** The types a flag can have, and how each is parsed. flags.ts declares the flags. */

import { ConfigError } from "../../base/config-error.ts";
import { durationOf, shortDurationText } from "../../base/duration.ts";
import { parseSize } from "../../base/size-text.ts";

/** Both ends are included. Durations are in milliseconds. */
export type Range = readonly [min: number, max: number];

export interface ValueType<Value> {
  /** The type's name in the reference page. */
  readonly type: "string" | "list" | "path" | "boolean" | "integer" | "duration" | "size";
  /** The default as a user would type it. Without one, the value of an absent flag is undefined. */
  readonly default?: string | undefined;
  /** The accepted values, in words. */
  readonly accepts?: string;
  readonly range?: Range;
  /** Throws ConfigError naming `flag`. */
  parse(flag: string, text: string | undefined): Value;
}

/** A value is optional only if its flag has no default. */
type Parsed<Value, Default> = ValueType<Default extends undefined ? Value | undefined : Value>;

function valueType<Value, Default>(
  type: ValueType<Value>["type"],
  fallback: string | undefined,
  parse: (flag: string, text: string) => Value,
  details: Pick<ValueType<Value>, "accepts" | "range"> = {},
): Parsed<Value, Default> {
  const parseOrDefault = (flag: string, text = fallback): Value | undefined =>
    text === undefined ? undefined : parse(flag, text);
  return { type, default: fallback, ...details, parse: parseOrDefault } as Parsed<Value, Default>;
}

export function string<Default extends string | undefined = undefined>(
  fallback?: Default,
): Parsed<string, Default> {
  return valueType("string", fallback, (_flag, text) => text);
}

/** Comma-separated names. Empty ones are dropped. */
export function list(): ValueType<string[]> {
  return {
    type: "list",
    parse: (_flag, text = "") => text.split(",").flatMap((name) => name.trim() || []),
  };
}

/** An absolute path, without a trailing slash. */
export function path(fallback: string): ValueType<string> {
  return valueType<string, string>("path", fallback, (flag, text) => {
    if (!text.startsWith("/")) throw new ConfigError(flag, `"${text}" must start with /`);
    return text.length > 1 && text.endsWith("/") ? text.slice(0, -1) : text;
  });
}

export function boolean(fallback: boolean): ValueType<boolean> {
  return valueType<boolean, string>(
    "boolean",
    String(fallback),
    (flag, text) => choose(flag, text, ["true", "false"]) === "true",
  );
}

export function oneOf<const Choice extends string>(
  choices: readonly Choice[],
  fallback: NoInfer<Choice>,
): ValueType<Choice> {
  return valueType<Choice, string>("string", fallback, (flag, text) => choose(flag, text, choices), {
    accepts: choices.join(", "),
  });
}

function choose<Choice extends string>(flag: string, text: string, choices: readonly Choice[]): Choice {
  const choice = choices.find((candidate) => candidate === text);
  if (choice === undefined) throw new ConfigError(flag, `"${text}" is not one of ${choices.join(", ")}`);
  return choice;
}

/** Without a range, any safe integer is accepted, negative ones too. */
export function integer<Default extends number | undefined>(
  fallback: Default,
  range?: Range,
): Parsed<number, Default> {
  const [min, max] = range ?? [Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER];
  const parse = (flag: string, text: string): number => {
    const value = Number(text);
    if ((min < 0 ? /^-?\d+$/ : /^\d+$/).test(text) && value >= min && value <= max) return value;
    throw new ConfigError(flag, `"${text}" is not a whole number${range ? ` from ${min} to ${max}` : ""}`);
  };
  return valueType("integer", fallback?.toString(), parse, range && { range, accepts: `${min} to ${max}` });
}

/** A Go duration such as `30s` or `1m30s`. The value is in milliseconds. */
export function duration(fallbackMs: number, range: Range): ValueType<number> {
  const [min, max] = range.map(shortDurationText);
  const parse = (flag: string, text: string): number => {
    const { ms, problem } = durationOf(text);
    if (problem !== undefined)
      throw new ConfigError(flag, `"${text}" is not a duration such as 30s or 1m30s`);
    if (ms < range[0] || ms > range[1])
      throw new ConfigError(flag, `"${text}" is not between ${min} and ${max}`);
    return ms;
  };
  const details = { range, accepts: `${min} to ${max}` };
  return valueType<number, string>("duration", shortDurationText(fallbackMs), parse, details);
}

/** A size such as `512M`, `512MiB` or `1.5GB`. As in systemd and Docker, every unit is a power of 1024. The value is in bytes. */
export function size(minMib: number): ValueType<number | undefined> {
  const parse = (flag: string, text: string): number => {
    const bytes = parseSize(text.trim());
    if (bytes === null || !Number.isSafeInteger(bytes))
      throw new ConfigError(flag, `"${text}" is not a size such as 512M or 2GiB`);
    if (bytes >= minMib * 2 ** 20) return bytes;
    const unit = /[kmgt]/i.test(text) ? "" : " bytes";
    throw new ConfigError(flag, `"${text}"${unit} is too small; use at least ${minMib}M`);
  };
  return valueType<number, undefined>("size", undefined, parse, { accepts: `at least ${minMib}M` });
}

/** As with several of etcd's flags, 0 selects the default. */
export function zeroIsDefault(value: ValueType<number>): ValueType<number> {
  const zero = value.type === "duration" ? /^0(?:ms|s|m|h)?$/ : /^-?0+$/;
  return {
    ...value,
    accepts: `${value.accepts === undefined ? "" : `${value.accepts}; `}0 selects the default`,
    parse: (flag, text) => value.parse(flag, zero.test(text ?? "") ? undefined : text),
  };
}
