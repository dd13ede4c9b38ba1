/** What a simulated host reports if its replicas listen, and its proxy reaches them. */
import type { Catalog } from "../../src/apps/rollout/controller/core/catalog.ts";

export const openPorts: string = [...Array(100).keys(), 3000, 4000, 4180, 8000, 8080, 9000].join(", ");

/** The `ingress` of a machine's report. Undefined while no service has a route. */
export function reachingIngress(catalog: Catalog | undefined) {
  const routeChecks = (catalog?.states() ?? [])
    .filter(({ name, target }) => catalog!.version(name, target.version)?.spec.routes)
    .map(({ name, target }) => ({ service: name, version: target.version, isReached: true }));
  return routeChecks.length > 0 ? { revision: 0, requests: [], connections: [], routeChecks } : undefined;
}
