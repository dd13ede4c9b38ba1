/** Reads what HAProxy prints. It faces the internet, so its output is input: lines of an unexpected form are ignored. */

import type { RequestCounts } from "../../../../units/core/report.ts";
import { parseResponseTimes } from "./latency.ts";
import type { TimedCounts } from "./state.ts";

export interface ServerUse {
  readonly backend: string;
  readonly server: string;
}

const serverPattern = /^\d{1,3}(\.\d{1,3}){3}:\d{1,5}(:h2c)?$/;

/** From `haproxy -v` or `show info`. Null if it is older than 2.6. */
export function supportedVersion(output: string): string | null {
  const [, version, major, minor] = /version:? ((\d{1,3})\.(\d{1,3})(?:\.\d{1,4})?)/i.exec(output) ?? [];
  return version && Number(major) * 1000 + Number(minor) >= 2006 ? version : null;
}

export interface Processes {
  readonly reloads: number;
  readonly current: number | null;
  readonly old: readonly number[];
}

/** From the master's `show proc`. */
export function parseProcesses(output: string): Processes | null {
  const reloads = /^\d+ +master +(\d+)/m.exec(output)?.[1];
  const [current = [], old = []] = output
    .split("# old workers")
    .map((part) => Array.from(part.matchAll(/^(\d+) +worker /gm), (match) => Number(match[1])));
  return reloads === undefined ? null : { reloads: Number(reloads), current: current[0] ?? null, old };
}

/** From `show servers state`. Bit 0 of the administrative state is maintenance. */
export function parseServers(output: string): (ServerUse & { readonly isEnabled: boolean })[] {
  return output.split("\n").flatMap((line) => {
    const [, backend = "", , server = "", , , admin] = line.split(" ", 7);
    return serverPattern.test(server) ? { backend, server, isEnabled: (Number(admin) & 1) === 0 } : [];
  });
}

/** The columns of `show stat`. Later versions only append columns. */
const column = {
  backend: 0,
  server: 1,
  sessions: 4,
  started: 7,
  deniedResponses: 11,
  errors: 13,
  backendId: 27,
  responses: 39,
  requests: 48,
  responseMs: 60,
} as const;

function statRows(output: string): string[][] {
  return output.split("\n").map((line) => line.split(",", column.responseMs + 1));
}

/** The servers with open requests, from `show stat`. */
export function parseBusyServers(output: string): ServerUse[] {
  return statRows(output)
    .filter((row) => serverPattern.test(row[column.server] ?? "") && Number(row[column.sessions]) > 0)
    .map((row) => ({ backend: row[column.backend]!, server: row[column.server]! }));
}

/** The backends with open requests other than streams, from `show stat` and the table of hold.ts. */
export function parseBusyBackends(output: string): string[] {
  const streams = new Map(
    Array.from(output.matchAll(/ key=(\d+) .*conn_cur=(\d+)/g), (row) => [row[1], row[2]]),
  );
  return statRows(output)
    .filter((row) => row[column.server] === "BACKEND")
    .filter((row) => Number(row[column.sessions]) > Number(streams.get(row[column.backendId]) ?? 0))
    .map((row) => row[column.backend]!);
}

export interface Session extends ServerUse {
  readonly id: string;
}

/** The open requests to servers, from `show sess`. */
export function parseSessions(output: string): Session[] {
  return Array.from(output.matchAll(/^(0x[\da-f]+):.*? be=(\S+) srv=(\S+)/gm), (match) => ({
    id: match[1]!,
    backend: match[2]!,
    server: match[3]!,
  })).filter(({ server }) => serverPattern.test(server));
}

/** By backend, from `show stat` and the map of latency.ts. */
export function parseCounts(output: string): Map<string, TimedCounts> {
  const times = parseResponseTimes(output);
  const counts = new Map<string, TimedCounts>();
  for (const row of statRows(output)) {
    if (row[column.server] !== "BACKEND") continue;
    const responses = responsesIn(row);
    counts.set(row[column.backend]!, {
      requests: total(responses),
      clientErrors: responses[3] ?? 0,
      serverErrors: responses[4] ?? 0,
      latencyMs: Number(row[column.responseMs]) || 0,
      ...times.get(row[column.backend]!),
    });
  }
  return counts;
}

/** 1xx to 5xx, and others. */
function responsesIn(row: readonly string[]): number[] {
  return row.slice(column.responses, column.responses + 6).map(countIn);
}

function countIn(field: string): number {
  return /^\d{1,14}$/.test(field) ? Number(field) : 0;
}

function total(counts: readonly number[]): number {
  return counts.reduce((sum, count) => sum + count, 0);
}

export interface Activity {
  readonly pid: number;
  /** Rises when a request starts or ends. */
  readonly events: number;
  /** True if this version is known to add only one to `eresp` when a server closes without a response. */
  readonly countsErrorsOnce: boolean;
}

/** From `show info` and the frontends' `show stat`. */
export function parseActivity(output: string): Activity {
  const frontends = statRows(output).filter((row) => row[column.server] === "FRONTEND");
  return {
    pid: Number(/^Pid: (\d+)/m.exec(output)?.[1] ?? 0),
    events: total(frontends.flatMap((row) => [...responsesIn(row), countIn(row[column.requests] ?? "")])),
    countsErrorsOnce: /^Version: 2\.6\./m.test(output),
  };
}

export interface StatCounts extends RequestCounts {
  readonly backendId: string;
  /** Includes the requests without a result. */
  readonly started: number;
  readonly connectErrors: number;
  /** The part of a server's failures that comes from the column `eresp`. */
  readonly responseErrors: number;
}

/** By BACKEND and BACKEND/SERVER, from `show stat`. Leaves out those without requests. */
export function parseTallies(output: string): Map<string, StatCounts> {
  const tallies = new Map<string, StatCounts>();
  for (const row of statRows(output)) {
    const [backend = "", server = ""] = row;
    const isServer = serverPattern.test(server);
    if (!isServer && server !== "BACKEND") continue;
    const responses = responsesIn(row);
    // Failed connections and responses, retries and redispatches. A server's row has no status for them.
    const errors = isServer ? total(row.slice(column.errors, column.errors + 4).map(countIn)) : 0;
    const responseErrors = isServer ? countIn(row[column.errors + 1] ?? "") : 0;
    // Only the gate denies responses, which says nothing about the replicas or their release.
    const denied = isServer ? 0 : countIn(row[column.deniedResponses] ?? "");
    const counts = {
      backendId: row[column.backendId] ?? "",
      started: countIn(row[column.started] ?? ""),
      requests: total(responses) + errors,
      failures: Math.max(0, (responses[4] ?? 0) - denied) + errors,
      connectErrors: errors - responseErrors,
      responseErrors,
    };
    if (counts.started + counts.requests > 0)
      tallies.set(isServer ? `${backend}/${server}` : backend, counts);
  }
  return tallies;
}

/** The distinct and definite failures from `get var`, by variable. */
export function parseFailures(output: string): Map<string, [number, number]> {
  return new Map(
    Array.from(output.matchAll(/(proc\.\w+): type=str value=<(\d+)\/(\d+)\//g), (match) => [
      match[1]!,
      [countIn(match[2]!), countIn(match[3]!)],
    ]),
  );
}

/** Has the keys of `later`. */
export function addCounts(
  earlier: ReadonlyMap<string, TimedCounts>,
  later: ReadonlyMap<string, TimedCounts>,
): Map<string, TimedCounts> {
  return new Map(
    Array.from(later, ([backend, counts]) => {
      const before = earlier.get(backend);
      if (!before) return [backend, counts];
      const sum: TimedCounts = {
        requests: before.requests + counts.requests,
        clientErrors: before.clientErrors + counts.clientErrors,
        serverErrors: before.serverErrors + counts.serverErrors,
        latencyMs: (counts.requests > 0 ? counts : before).latencyMs,
        waitedMs: (before.waitedMs ?? 0) + (counts.waitedMs ?? 0),
        timed: (before.timed ?? 0) + (counts.timed ?? 0),
      };
      return [backend, sum];
    }),
  );
}

/** The first error of a failed command, as one printable line. It may quote the configuration. */
export function firstError(output: string): string {
  const lines = output.split("\n").filter((line) => line.trim() !== "");
  const line = lines.find((each) => each.startsWith("[ALERT]")) ?? lines.at(-1) ?? "no output";
  return line
    .replace(/^\[ALERT\][^:]*: (config : )?(parsing \[.*?\] ?: )?/, "")
    .replace(/[^ -~]/g, "?")
    .slice(0, 300);
}
