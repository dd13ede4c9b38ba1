/** Which ports of its routes a rollout must reach. Hosts probe them, and the leader waits for the results, so both use this rule. */
import { type Route, routeId } from "./route.ts";
import type { ServiceSpec } from "./spec.ts";

/** Offered by hosts that report `openPorts` and `refusedPorts`. */
export const routeCheckFeature = "route-check";

/** The fields of a stored version that the rule reads. */
export interface RoutedVersion {
  readonly version: number;
  readonly unitsOf?: number;
  readonly checkedPorts?: readonly number[];
  readonly spec: Pick<ServiceSpec, "routes" | "pod">;
}

/** The `checkedPorts` of a new version. An unchanged route of an earlier release may lead nowhere, and must not block deploys. */
export function checkedPortsOf(routes: readonly Route[], stable: RoutedVersion | undefined): number[] {
  const inherited = routes.flatMap(({ port }) => (port && stable?.checkedPorts?.includes(port) ? port : []));
  return [...new Set([...changedPorts(routes, stable), ...inherited])];
}

export function portsToReach(target: RoutedVersion, stable: RoutedVersion | undefined): number[] {
  const { checkedPorts = [], spec } = target;
  if (sharesUnits(target, stable)) {
    const changed = changedPorts(spec.routes ?? [], stable);
    return checkedPorts.filter((port) => changed.includes(port));
  }
  // The port may belong to another service of the pod, which starts only after this rollout.
  return spec.pod ? [] : [...checkedPorts];
}

export function sharesUnits(target: RoutedVersion, stable: RoutedVersion | undefined): boolean {
  return (target.unitsOf ?? target.version) === (stable?.unitsOf ?? stable?.version);
}

function changedPorts(routes: readonly Route[], stable: RoutedVersion | undefined): number[] {
  const before = new Map(stable?.spec.routes?.map((route) => [routeId(route), route.port]));
  return routes.flatMap((route) =>
    route.port && before.get(routeId(route)) !== route.port ? route.port : [],
  );
}
