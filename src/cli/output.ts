/** Prints a command's result as text or, with `-o json`, as one JSON document. */
import type { Arguments } from "./command.ts";
import { type Cells, columns } from "./table.ts";
import type { Terminal } from "./terminal.ts";

/** False for fleetctl, which shares handlers with `agent unit` but has no such flag. */
export function wantsJson(given: Arguments): boolean {
  return given.maybe("output") === "json";
}

/** Prints `json` or the text, as --output asks. Returns exit code 0. */
export function show(given: Arguments, terminal: Terminal, json: object, text: () => string): number {
  terminal.out(wantsJson(given) ? `${JSON.stringify(json, null, 2)}\n` : text());
  return 0;
}

/** Like `show`, for a list whose text is a table. */
export function showList<Item>(
  given: Arguments,
  terminal: Terminal,
  items: readonly Item[],
  cells: Cells<Item>,
): number {
  return show(given, terminal, items, () => columns(items, cells));
}

/** A terminal for the steps that precede a result. With `-o json`, they go to standard error. */
export function forSteps(given: Arguments, terminal: Terminal): Terminal {
  return wantsJson(given) ? { ...terminal, out: (text) => terminal.complain(text.trimEnd()) } : terminal;
}

/** UTC, to the second. */
export function timeText(ms: number | null): string {
  return ms === null ? "" : new Date(ms).toISOString().replace(/\.\d+Z$/, "Z");
}
