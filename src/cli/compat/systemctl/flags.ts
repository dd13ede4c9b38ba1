/** The flags of systemctl that scripts and people give; those that change nothing here are taken and forgotten. */
import { type ParseArgsOptionsConfig, parseArgs } from "node:util";
import { messageOf } from "../../../base/errors.ts";
import { usageError } from "../../errors.ts";

const options = {
  property: { type: "string", short: "p", multiple: true },
  type: { type: "string", short: "t", multiple: true },
  state: { type: "string", multiple: true },
  lines: { type: "string", short: "n" },
  output: { type: "string", short: "o" },
  "job-mode": { type: "string" },
  all: { type: "boolean", short: "a" },
  quiet: { type: "boolean", short: "q" },
  value: { type: "boolean" },
  plain: { type: "boolean" },
  "no-legend": { type: "boolean" },
  "no-block": { type: "boolean" },
  "no-pager": { type: "boolean" },
  "no-ask-password": { type: "boolean" },
  full: { type: "boolean", short: "l" },
  force: { type: "boolean", short: "f" },
  failed: { type: "boolean" },
  system: { type: "boolean" },
  runtime: { type: "boolean" },
  now: { type: "boolean" },
  version: { type: "boolean" },
  help: { type: "boolean", short: "h" },
} as const satisfies ParseArgsOptionsConfig;

export type SystemctlFlags = ReturnType<typeof readFlags>["values"];

export function readFlags(words: readonly string[]) {
  return parseOptions(words, options);
}

/** Throws `cli.usage`. */
export function parseOptions<Options extends ParseArgsOptionsConfig>(
  words: readonly string[],
  options: Options,
) {
  try {
    return parseArgs({ args: [...words], options, allowPositionals: true });
  } catch (error) {
    throw usageError(messageOf(error));
  }
}

/** `a,b` and repeated flags; undefined if it was not given. */
export function listOf(values: readonly string[] | undefined): string[] | undefined {
  return values?.flatMap((value) => value.split(",")).filter((value) => value !== "");
}
