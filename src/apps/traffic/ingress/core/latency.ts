/**
 * Sums the times until the replicas' response headers. HAProxy's own mean covers the last 1,024 requests, which can be days for a small site.
 * A map has MILLISECONDS/REQUESTS for each backend. A busy one samples its requests, because a change of a map takes a lock.
 */
import { digest, proxyFiles } from "./names.ts";
import type { ResponseTimes } from "./state.ts";

const exactPerSecond = 20;
const sampleWeight = 64;

/** The file is empty, and HAProxy keeps the entries in memory. */
export const timesMapName = `times-${digest("")}`;

export function timesMap(directory: string): string {
  return `${directory}/${proxyFiles.maps}/${timesMapName}`;
}

/** For a route's backend. */
export const exactTimeRule: string = `http-request set-var(txn.weight) int(1) if { be_sess_rate le ${exactPerSecond} }`;

/** For the frontends, before `hangRules` end the wait that `txn.since` stands for. */
export function latencyRules(directory: string): string[] {
  const map = timesMap(directory);
  const total = (field: number, added: string): string =>
    `%[var(res.before),field(${field},/),add(${added})]`;
  return [
    `http-response set-var(txn.weight,ifnotset) int(${sampleWeight}) if { rand(${sampleWeight}) eq 0 }`,
    "http-response set-var(res.ms) date(0,ms),sub(txn.since),mul(txn.weight) if { var(txn.weight) -m found }",
    "acl timed var(res.ms) -m int ge 0",
    `http-response set-var(res.before) be_name,map(${map},0/0) if timed`,
    `http-response set-map(${map}) %[be_name] ${total(1, "res.ms")}/${total(2, "txn.weight")} if timed`,
  ];
}

/** By backend, from `show map`. */
export function parseResponseTimes(output: string): Map<string, ResponseTimes> {
  return new Map(
    Array.from(output.matchAll(/^\S+ (\S+) (\d{1,15})\/(\d{1,15})$/gm), ([, backend, ms, count]) => [
      backend!,
      { waitedMs: Number(ms), timed: Number(count) },
    ]),
  );
}
