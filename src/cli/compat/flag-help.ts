/** The flag tables of `etcd` and `flanneld`, and their help text. */
import { type FlagName, flagTable } from "../../agent/config/flags.ts";
import type { FlagKind, GoFlag } from "../go-flags.ts";

export interface DocumentedFlag extends GoFlag {
  /** As the help shows it. */
  readonly initial: string;
  readonly help: string;
  /** Why the flag has no effect here. */
  readonly idle?: string;
}

/** A row without help uses that of the `agent run` flag of the same name. */
export type Row = readonly [name: string, kind: FlagKind, initial: string, help?: string, idle?: string];

/** By the title of each group. */
export type FlagGroups = ReadonlyMap<string, readonly DocumentedFlag[]>;

export function flagOf([
  name,
  kind,
  initial,
  help = flagTable[name as FlagName][1],
  idle,
]: Row): DocumentedFlag {
  return { name, kind, initial, help, ...(idle === undefined ? {} : { idle }) };
}

export function groupsOf(rows: Readonly<Record<string, readonly Row[]>>): FlagGroups {
  return new Map(Object.entries(rows).map(([title, group]) => [title, group.map(flagOf)]));
}

export function flagsHelp(groups: FlagGroups, dashes: "-" | "--"): string {
  const sections = [...groups].map(([title, flags]) => {
    const rows = flags.map(({ name, initial, help, idle }) => {
      return `  ${dashes}${name} '${initial}'\n    ${help}${idle === undefined ? "" : ` (no effect: ${idle})`}`;
    });
    return `\n${title}:\n${rows.join("\n")}\n`;
  });
  return sections.join("");
}
