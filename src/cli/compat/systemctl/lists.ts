/** The tables of `systemctl list-units` and `list-timers`. */
import type { UnitFacts } from "../../../units/supervisor/host/unit-facts.ts";
import type { Terminal } from "../../terminal.ts";
import { listOf, type SystemctlFlags } from "./flags.ts";
import { timestamp } from "./status.ts";

/** Units that do nothing are shown with --all, or if their state or name was asked for. */
export function listUnits(units: readonly UnitFacts[], flags: SystemctlFlags, terminal: Terminal): number {
  const states = [...(listOf(flags.state) ?? []), ...(flags.failed ? ["failed"] : [])];
  const types = listOf(flags.type);
  const shown = units.filter(({ name, active, sub, load }) => {
    if (types && !types.some((type) => name.endsWith(`.${type}`))) return false;
    if (states.length > 0) return states.some((state) => [active, sub, load].includes(state));
    return flags.all || active !== "inactive" || load !== "loaded";
  });
  const rows = shown.map(({ name, load, active, sub, description }) => [
    name,
    load,
    active,
    sub,
    description,
  ]);
  terminal.out(columns(["UNIT", "LOAD", "ACTIVE", "SUB", "DESCRIPTION"], rows, flags));
  if (!flags["no-legend"]) terminal.out(`\n${shown.length} loaded units listed.\n`);
  return 0;
}

export function listTimers(units: readonly UnitFacts[], flags: SystemctlFlags, terminal: Terminal): number {
  const timers = units.filter(({ timer, active }) => timer && (flags.all || active === "active"));
  const moment = (wallMs: number | null): string => (wallMs === null ? "n/a" : timestamp(wallMs));
  const rows = timers.map(({ name, timer }) => [
    moment(timer!.nextMs),
    moment(timer!.lastMs),
    name,
    timer!.unit,
  ]);
  terminal.out(columns(["NEXT", "LAST", "UNIT", "ACTIVATES"], rows, flags));
  if (!flags["no-legend"]) terminal.out(`\n${timers.length} timers listed.\n`);
  return 0;
}

function columns(header: readonly string[], rows: readonly string[][], flags: SystemctlFlags): string {
  const all = flags["no-legend"] ? rows : [header, ...rows];
  const widths = header.map((_name, at) => Math.max(...all.map((row) => row[at]!.length)));
  return all
    .map(
      (row) =>
        `${row
          .map((cell, at) => cell.padEnd(widths[at]!))
          .join(" ")
          .trimEnd()}\n`,
    )
    .join("");
}
