/** The log routes respond with one JSON record per line. An empty line is a heartbeat. */

import { limitedJsonOrNull } from "../../../../base/json.ts";
import { withoutColors } from "../../../../base/printable.ts";
import { ServiceError, unavailable } from "../../../../cluster/records/core/service-error.ts";

export const logLimits = {
  /** Of the newest lines that a request selects by their number, or returns before it follows. */
  lines: 10_000,
  backlogBytes: 4 * 1024 * 1024,
  lineCharacters: 16 * 1024,
  grepCharacters: 256,
  /** Per agent and route. */
  streams: 16,
} as const;

export const defaultLines = 100;

/** How long a host waits for journald to store queued lines, and its warning if that was not enough. */
export const journalWaitMs = 10_000;
export const journalBehindWarning = "the log is still being written, so its last lines may be missing";

export interface LogLine {
  /** Milliseconds since 1970, by the clock of the unit's host. */
  readonly time: number;
  readonly unit: string;
  readonly text: string;
}

/** GET /host-logs/NAME. `caughtUp` ends the lines that were written before the request. */
export type HostRecord = LogLine | { readonly warning: string } | { readonly caughtUp: true };

/** GET /logs/NAME. */
export type LogRecord = (LogLine & { readonly host: string }) | { readonly warning: string };

export interface LogQuery {
  readonly lines: number;
  /** Milliseconds since 1970. */
  readonly since: number;
  readonly until?: number | undefined;
  /** Text that a line must contain, in any case. */
  readonly grep?: string | undefined;
  /** Selects every line of the period, instead of the last `lines`. */
  readonly all?: true;
  readonly follow: boolean;
  /** The calling agent has found that the service or project existed. */
  readonly removed?: true;
  /** Includes what systemd and podman log about starts and stops. */
  readonly system?: true;
  /** Stands for the grant of a deployer, whose streams every host counts. */
  readonly holder?: string | undefined;
}

export function queryText(query: LogQuery): string {
  const entries = Object.entries(query).filter(([, value]) => value !== undefined);
  return `${new URLSearchParams(entries.map(([name, value]): [string, string] => [name, `${value}`]))}`;
}

/** A search reads its period from the start. Any other request reads only the end of the log. */
export function isSearch({ all, until, grep, follow }: LogQuery): boolean {
  return !follow && (all === true || until !== undefined || grep !== undefined);
}

export function matcherOf({
  since,
  until = Number.POSITIVE_INFINITY,
  grep,
}: LogQuery): (line: LogLine) => boolean {
  const needle = grep?.toLowerCase();
  return ({ time, text }) =>
    time >= since &&
    Math.floor(time) <= until &&
    (needle === undefined || withoutColors(text).toLowerCase().includes(needle));
}

/** Throws ServiceError. */
export function parseLogQuery(query: Readonly<Record<string, unknown>>): LogQuery {
  const { lines = `${defaultLines}`, since = "0", until, grep } = query;
  const invalid = (problem: string): ServiceError => new ServiceError("services.invalid", problem);
  if (!/^\d+$/.test(`${lines}`) || Number(lines) > logLimits.lines)
    throw invalid(`lines must be a number from 0 to ${logLimits.lines}`);
  for (const [name, value = "0"] of Object.entries({ since, until }))
    if (!/^\d{1,13}(\.\d+)?$/.test(`${value}`))
      throw invalid(`${name} must be a time in milliseconds since 1970`);
  const [follow, system, all] = ["follow", "system", "all"].map((name) => {
    const { [name]: value = "false" } = query;
    if (value !== "true" && value !== "false") throw invalid(`${name} must be true or false`);
    return value === "true";
  });
  if (
    grep !== undefined &&
    (typeof grep !== "string" || /\n/.test(grep) || grep.length > logLimits.grepCharacters)
  )
    throw invalid(`grep must be one line of at most ${logLimits.grepCharacters} characters`);
  if (follow && (all || until !== undefined)) throw invalid("follow cannot be combined with until or all");
  return {
    lines: Number(lines),
    since: Number(since),
    follow: follow!,
    ...(until !== undefined && { until: Number(until) }),
    ...(grep && { grep }),
    ...(all && { all: true }),
    ...(system && { system: true }),
  };
}

export function shortened(text: string): string {
  const { lineCharacters } = logLimits;
  return text.length > lineCharacters ? `${text.slice(0, lineCharacters - 12)} [truncated]` : text;
}

/** Keeps only known fields, because another host wrote the line. Null for a heartbeat or an unknown record. */
export function parseHostRecord(line: string): HostRecord | null {
  const { time, unit, text, warning, caughtUp } = jsonObjectOf(line);
  if (typeof warning === "string") return { warning: warning.slice(0, 512) };
  if (caughtUp === true) return { caughtUp };
  const isTime = typeof time === "number" && time >= 0 && time < 1e13;
  if (!isTime || typeof unit !== "string" || typeof text !== "string") return null;
  return { time, unit: unit.slice(0, 256), text: shortened(text) };
}

/** Empty for anything but a JSON object. */
export function jsonObjectOf(text: string): Readonly<Record<string, unknown>> {
  return text.startsWith("{") ? (limitedJsonOrNull(text) ?? {}) : {};
}

/** JSON needs up to six characters for one. */
const recordCharactersMax = 8 * logLimits.lineCharacters;

/** Splits a response into lines. */
export class LineSplitter {
  #rest = "";

  /** Throws ServiceError if a line is longer than any record. */
  push(chunk: string): string[] {
    const lines = (this.#rest + chunk).split("\n");
    this.#rest = lines.pop()!;
    if (this.#rest.length > recordCharactersMax) throw unavailable("the response is not a log stream");
    return lines.filter((line) => line !== "");
  }
}
