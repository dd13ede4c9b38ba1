/** The flag table as yargs options: the common flags first, then the rest by group. */
import type { Options } from "yargs";
import { type Flag, flagGroups } from "../../agent/config/flags.ts";

function optionOf([value, help, details = {}]: Flag, group: string): Options {
  const defaultDescription = details.derivedDefault ?? value.default;
  const accepted = value.type === "string" && value.accepts ? `. One of: ${value.accepts}` : "";
  // There is no `default`, so that the configuration can tell an absent flag from a given one.
  return {
    type: value.type === "boolean" ? "boolean" : "string",
    describe: help + accepted,
    group: details.common ? "Common flags" : group,
    ...(defaultDescription === undefined ? {} : { defaultDescription }),
    ...(details.aliases === undefined ? {} : { alias: details.aliases }),
  };
}

const rows = Object.entries(flagGroups).flatMap(([group, flags]) =>
  Object.entries<Flag>(flags).map(([name, flag]) => ({ name, flag, group })),
);

export const runOptions: Readonly<Record<string, Options>> = Object.fromEntries(
  rows
    .toSorted((a, b) => Number(!a.flag[2]?.common) - Number(!b.flag[2]?.common))
    .map(({ name, flag, group }) => [name, optionOf(flag, group)]),
);
