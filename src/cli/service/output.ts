/** Output that the service commands share. */
import type { Arguments } from "../command.ts";
import type { Terminal } from "../terminal.ts";

export function wantsJson(given: Arguments): boolean {
  return given.text("output") === "json";
}

/** Prints `json` or the text, as --output asks. Returns exit code 0. */
export function show(given: Arguments, terminal: Terminal, json: object, text: () => string): number {
  terminal.out(wantsJson(given) ? `${JSON.stringify(json, null, 2)}\n` : text());
  return 0;
}

/** UTC, to the second. */
export function timeText(ms: number | null): string {
  return ms === null ? "" : new Date(ms).toISOString().replace(/\.\d+Z$/, "Z");
}
