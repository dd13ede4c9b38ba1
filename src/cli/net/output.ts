/** How the commands of `agent net` print: for people, or JSON for programs. */
import type { Options } from "yargs";
import type { Arguments } from "../command.ts";
import { connectionOptions, outputOption } from "../common-options.ts";
import type { Terminal } from "../terminal.ts";

/** Of every command that asks the agent. */
export const askingOptions: Readonly<Record<string, Options>> = {
  ...connectionOptions,
  ...outputOption,
  json: { type: "boolean", describe: "Print JSON; equivalent to -o json" },
};

/** Prints the value as JSON if that is wanted, else the text that `screen` makes of it. */
export function show<Value>(
  value: Value,
  screen: (value: Value) => string,
  given: Arguments,
  terminal: Terminal,
): void {
  const json = given.flag("json") || given.text("output") === "json";
  terminal.out(json ? `${JSON.stringify(value, null, 2)}\n` : screen(value));
}
