/** The results that a simulated host's proxy has for the routes that deploys watch. */

import type { Catalog } from "../../src/apps/rollout/controller/core/catalog.ts";
import { recordKeys } from "../../src/apps/rollout/controller/core/records.ts";
import { routeId } from "../../src/apps/spec/model/route.ts";
import { activeWatchIn } from "../../src/apps/spec/model/route-watch.ts";
import { probesOf } from "../../src/apps/traffic/ingress/core/probes.ts";
import { RouteTable } from "../../src/apps/traffic/ingress/core/table.ts";
import type { ProbeResult } from "../../src/units/core/report.ts";

/** `statusOf` is the response of a replica, or undefined while it has not responded. */
export function probeResultsOf(
  catalog: Catalog,
  machine: string,
  statusOf: (unit: string) => number | undefined,
): ProbeResult[] {
  const watches = [...catalog.names]
    .flatMap((name) => activeWatchIn(catalog.registry.records.get(recordKeys.state(name))?.value) ?? [])
    .filter(({ machines }) => machines.includes(machine));
  if (watches.length === 0) return [];
  const table = new RouteTable(machine);
  for (const name of catalog.names) table.set(name, catalog.endpoints(name));
  return watches.flatMap(({ rollout, step, routes }) => {
    const ids = routes.map(({ id }) => id);
    return probesOf(ids, table.routes).flatMap(({ route, target }) => {
      const status = target ? statusOf(target.unit!) : 503;
      return status ? { rollout, step, route: routeId(route), unit: target?.unit ?? "", status } : [];
    });
  });
}
