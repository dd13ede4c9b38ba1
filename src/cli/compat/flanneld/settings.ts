/** What a command line of `flanneld` and the environment ask for together (flannel.md 5). */

import { messageOf } from "../../../base/errors.ts";
import { checked, readGoFlags } from "../../go-flags.ts";
import type { Terminal } from "../../terminal.ts";
import { flanneldFlags, flanneldGoFlags } from "./flag-table.ts";

export type Settings =
  | { readonly type: "help" | "version" }
  | {
      readonly type: "start";
      /** By name, only what was given: once, or several times for one that may be repeated. */
      readonly values: ReadonlyMap<string, readonly string[]>;
      /** Variables that name no flag. */
      readonly unknown: readonly string[];
      /** Errors of variables with invalid values. flannel logs these and starts without them. */
      readonly invalid: readonly string[];
    };

/** A flag wins over its variable. Words behind the flags are ignored, as flannel does. Throws CliError `cli.usage`. */
export function readSettings(words: readonly string[], environment: Terminal["environment"]): Settings {
  const { each } = readGoFlags(words, flanneldGoFlags);
  const values = new Map<string, string[]>();
  for (const [name, value] of each) values.set(name, [...(values.get(name) ?? []), value]);
  if (values.get("help")?.at(-1) === "true") return { type: "help" };
  if (values.get("version")?.at(-1) === "true") return { type: "version" };
  const given = new Set(values.keys());
  const unknown: string[] = [];
  const invalid: string[] = [];
  for (const [variable, value] of Object.entries(environment)) {
    if (!variable.startsWith("FLANNELD_") || !value) continue;
    const flag = flagOfVariable(variable);
    if (flag === undefined) unknown.push(variable);
    else if (!given.has(flag.name)) {
      try {
        values.set(flag.name, [checked(flag, value, variable)]);
      } catch (error) {
        invalid.push(messageOf(error));
      }
    }
  }
  return { type: "start", values, unknown, invalid };
}

function flagOfVariable(variable: string): ReturnType<typeof flanneldGoFlags.find> {
  const name = variable.slice("FLANNELD_".length).toLowerCase();
  // The one flag with an underscore keeps it.
  return flanneldFlags.get(name.replaceAll("_", "-")) ?? flanneldFlags.get(name);
}
