/** The recent requests that the hosts' proxies have reported. */

import type { Instant } from "../../../../../base/ids.ts";
import { isReporting } from "../../../../../units/core/host-state.ts";
import type { MachineTable } from "../../../../../units/core/machine-table.ts";
import type { ReplicaCounts, RequestCounts, TrafficReport } from "../../../../../units/core/report.ts";
import { type Route, routeId } from "../../../../spec/model/route.ts";

/** With little traffic, one replica among several gets only a few requests before they expire. */
const failuresMin = { amongSuccesses: 5, alone: 3 } as const;

interface Reports {
  readonly table: MachineTable;
  readonly now: Instant;
}

/** The last report of a silent host is left out, because its counts would never expire. */
export function* trafficReports({ table, now }: Reports): Generator<TrafficReport> {
  for (const [id, { report }] of table.machines) {
    const traffic = report.machine.ingress?.traffic;
    if (traffic && isReporting(id, { table, now })) yield traffic;
  }
}

/** True if a proxy expects further results of requests to one of the routes. */
export function hasTraffic(cluster: Reports, routes: readonly Route[]): boolean {
  const ids = new Set(routes.map(routeId));
  return [...trafficReports(cluster)].some((report) =>
    report.routes.some(({ id, isActive }) => isActive && ids.has(id)),
  );
}

/** The sum over all proxies, for the replicas whose unit name matches. A removed replica counts until its requests expire. */
export function replicaRequests(cluster: Reports, matches: (unit: string) => boolean): ReplicaCounts {
  const sum = { requests: 0, failures: 0, unavailable: 0, repeats: 0 };
  for (const { replicas } of trafficReports(cluster))
    for (const { unit, requests, failures, unavailable, repeats } of replicas) {
      if (!matches(unit)) continue;
      sum.requests += requests;
      sum.failures += failures;
      sum.unavailable += unavailable;
      sum.repeats += repeats;
    }
  return sum;
}

/** A client that repeats a broken URL counts once. */
export function withoutRepeats({ requests, failures, repeats }: ReplicaCounts): RequestCounts {
  return { requests: requests - repeats, failures: failures - repeats };
}

export function requestsOf(replicas: readonly { readonly name: string }[], cluster: Reports): ReplicaCounts {
  const units = new Set(replicas.map(({ name }) => name));
  return replicaRequests(cluster, (unit) => units.has(unit));
}

export function shareOf({ requests, failures }: RequestCounts): number {
  return failures / Math.max(1, requests);
}

export function hasEnoughFailures({ requests, failures }: RequestCounts): boolean {
  return failures >= failuresMin[failures < requests ? "amongSuccesses" : "alone"];
}

export function failuresText({ requests, failures }: RequestCounts, subject: string): string {
  return `${subject} failed ${failures} of ${requests} requests`;
}
