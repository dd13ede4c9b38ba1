/** Which routes and ports a rollout must reach. Hosts probe them, and the leader waits for the results, so both use these rules. */
import { jsonOrNull } from "../../../base/json.ts";
import { isBlock } from "./proxy-labels.ts";
import { type Route, routeId, withoutHold } from "./route.ts";
import type { ServiceSpec } from "./spec.ts";

/** The fields of a stored version that the rule reads. */
export interface RoutedVersion {
  readonly version: number;
  readonly unitsOf?: number;
  readonly checkedPorts?: readonly number[];
  readonly spec: Pick<ServiceSpec, "routes" | "pod">;
}

/** The `checkedPorts` of a new version. An unchanged route that was never checked may lead nowhere, and must not block deploys. */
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

/** The new and changed routes, which a proxy must load and use. */
export function routesToReach(target: RoutedVersion, stable: RoutedVersion | undefined): Route[] {
  const before = new Set(stable?.spec.routes?.map((route) => JSON.stringify(withoutHold(route))));
  if (target.spec.pod && !sharesUnits(target, stable)) return [];
  const routes = target.spec.routes?.map(withoutHold) ?? [];
  return routes.filter(
    (route) =>
      !isBlock(route) &&
      !before.has(JSON.stringify(route)) &&
      (!route.port || target.checkedPorts?.includes(route.port)),
  );
}

interface StoredState {
  readonly rollout?: { readonly phase: string };
  readonly stable?: { readonly version: number } | null;
  readonly target?: { readonly version: number };
}

/** Applies a rule to the versions of the service's unfinished rollout. Undefined if it has none. */
export function ofRollout<Result>(
  records: ReadonlyMap<string, { readonly value: string }>,
  service: string,
  rule: (target: RoutedVersion, stable: RoutedVersion | undefined) => Result,
): Result | undefined {
  const read = <Value>(key: string): Value | undefined =>
    (jsonOrNull(records.get(key)?.value) ?? undefined) as Value | undefined;
  const state = read<StoredState>(`state/${service}`);
  if (state?.rollout?.phase !== "rolling" && state?.rollout?.phase !== "paused") return undefined;
  const target = read<RoutedVersion>(`versions/${service}/${state.target?.version}`);
  try {
    return target && rule(target, read(`versions/${service}/${state.stable?.version}`));
  } catch {
    // A record that was edited by hand must not stop the agent.
    return undefined;
  }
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
