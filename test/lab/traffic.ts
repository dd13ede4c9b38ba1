/** The command lines of the traffic programs, and the reader of their logs. */
import { join } from "node:path";
import { type Host, until } from "./hosts.ts";
import type { Outcome } from "./traffic-client.ts";

const logPath = "/var/traffic.log";

const program = (name: string) => `${process.execPath} ${join(import.meta.dirname, name)}`;

export const serverCommand = (version: string) => `${program("traffic-server.ts")} ${version}`;

/** A host can run one client. Lookups block a thread each, and must not queue behind slow ones. */
export const clientCommand = (intervalMs: number, urls: readonly string[]) =>
  `/usr/bin/env UV_THREADPOOL_SIZE=32 ${program("traffic-client.ts")} ${logPath} ${intervalMs} ${urls.join(" ")}`;

/** The outcomes up to the first request that is still open, in the order in which they started. */
function settledOn(host: Host): Outcome[] {
  const lines = host.read(logPath).split("\n").slice(0, -1);
  const outcomes: Outcome[] = lines.map((line) => JSON.parse(line)).sort((a, b) => a.serial - b.serial);
  return outcomes.filter(({ serial }, index) => serial === index);
}

export function clearLog(host: Host): void {
  host.write(logPath, "");
}

/** Waits for all requests that the host's client started in this period, and returns their outcomes. */
export function requestsOn(host: Host, from: number, to: number): Promise<Outcome[]> {
  return until(
    `the requests of ${host.name} have ended`,
    () => {
      const settled = settledOn(host);
      const isComplete = settled.some(({ startedAt }) => startedAt >= to);
      return isComplete && settled.filter(({ startedAt }) => startedAt >= from && startedAt < to);
    },
    { everyMs: 200, withinMs: 60_000 },
  );
}
