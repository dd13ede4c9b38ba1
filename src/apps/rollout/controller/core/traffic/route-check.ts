/** Applies the hosts' probes of route ports: a port gets requests, and its rollout succeeds, only after it has accepted a connection. */
import { isGone } from "../../../../../units/core/host-state.ts";
import { keepsData } from "../../../../spec/model/mounts.ts";
import { type Route, routeId } from "../../../../spec/model/route.ts";
import { portsToReach, routesToReach, sharesUnits } from "../../../../spec/model/route-check.ts";
import { isHealthy, type Replica } from "../observe.ts";
import type { Plan } from "../plan.ts";
import type { Rollout, Version } from "../records.ts";

/** How long a port may refuse connections, by how likely it is that the program still opens it. */
const refusedMs = { running: 5000, misplaced: 10_000, healthy: 30_000 } as const;
/** A proxy repeats a failed reload or pull within this time. */
const proxyProblemMs = 30_000;
const proxyPollMs = 100;

/** One proxy is enough, because a host with a broken one must not block all releases. `waiting` ends at the deadline. */
export function proxyVerdict(
  plan: Plan,
  version: Version,
  isLate: boolean,
): "reached" | "waiting" | { readonly reason: string } {
  const { name, rollout } = plan.state;
  const [route] = routesToReach(version, stableOf(plan));
  const hosts = [...plan.cluster.table.machines]
    .filter(([id]) => !isGone(id, plan.cluster))
    .map(([, { report }]) => report.machine);
  const serves = plan.replicas.some(
    (each) => isHealthy(each) && (!version.spec.primary || each.report?.primary),
  );
  if (!route || !serves) return "reached";
  const checks = hosts.flatMap(({ name: host, ingress }) => {
    const check = ingress?.routeChecks?.find(
      (each) => each.service === name && each.version === version.version,
    );
    return check ? { host, ...check } : [];
  });
  if (checks.some(({ isReached }) => isReached)) return "reached";
  plan.wakeIn(proxyPollMs);
  const isDue = checks.every(({ problem }) => problem) && plan.hasLasted("proxy", rollout.id, proxyProblemMs);
  if (!isDue && !isLate) return "waiting";
  const check = checks.find(({ problem }) => problem) ?? checks[0];
  if (!check)
    return { reason: `no host runs a proxy for the route ${routeId(route)}; see agent ingress status` };
  return {
    reason: `the proxy on ${check.host} ${check.problem ?? `has not loaded the route ${routeId(route)}; see agent ingress status`}`,
  };
}

/** The replicas of `version` that the rollout waits for. */
export function unreachedReplicas(plan: Plan, version: Version): Replica[] {
  const candidates = plan.replicas.filter(
    ({ version: own, report }) =>
      own === version.version && report?.health !== "succeeded" && (!version.spec.primary || report?.primary),
  );
  const healthy = candidates.filter(isHealthy);
  // One broken replica must not block a change of routes.
  const awaited = healthy.length > 0 && sharesUnits(version, stableOf(plan)) ? healthy : candidates;
  return awaited.filter((replica) => unreachedPorts(plan, version, replica).length > 0);
}

/** Null while the rollout may continue. Until the ports are reached, the replicas are not `stable`, so no further old one stops. */
export function unreachedRoute(
  plan: Plan,
  version: Version,
  { isLate, mayBeStarting }: Timing,
): Rollout["failure"] {
  const unreached = unreachedReplicas(plan, version);
  for (const replica of unreached) {
    const ports = unreachedPorts(plan, version, replica);
    const refused = ports.find((port) => listOf(replica.report?.refusedPorts).includes(`${port}`));
    if (replica.condition !== "live" || (!refused && !isHealthy(replica))) continue;
    const waitMs = refused && timeoutOf(plan, version, replica, refused, mayBeStarting);
    const isDue =
      waitMs && plan.hasLasted(`refuses ${replica.name}`, `${version.version} ${refused}`, waitMs);
    // The deadline's own message says more about a replica that fails its check or crashes.
    if (isDue || (isLate && (isHealthy(replica) || replica.report?.listensOn)))
      return {
        reason: reasonOf(version, replica, refused ?? ports[0]!, Boolean(refused)),
        unit: replica.name,
      };
  }
  if (unreached.some(({ health }) => health === "stable")) plan.withholdStable(version.version);
  return null;
}

interface Timing {
  readonly isLate: boolean;
  /** The version has a start period, or waits for another service. */
  readonly mayBeStarting: boolean;
}

/** Undefined if only the deadline applies. */
function timeoutOf(
  plan: Plan,
  version: Version,
  replica: Replica,
  port: number,
  mayBeStarting: boolean,
): number | undefined {
  const stable = stableOf(plan);
  if (replica.health === "stable" && sharesUnits(version, stable)) return refusedMs.running;
  if (!isHealthy(replica) && mayBeStarting) return undefined;
  const listeners = listOf(replica.report?.listensOn);
  const ids = new Set(version.spec.routes?.filter((route) => route.port === port).map(routeId));
  const keepsOldPort = stable?.spec.routes?.some(
    (route) => ids.has(routeId(route)) && route.port !== port && listeners.includes(`${route.port}`),
  );
  // A database may listen on loopback while it prepares its files, and must not be stopped then.
  const mayBePreparing = !isHealthy(replica) && (!stable || keepsData(version.spec));
  if (keepsOldPort || (isOnLoopback(replica, port) && !mayBePreparing)) return refusedMs.misplaced;
  if (mayBeStarting || (listeners.length === 0 && version.network !== "host")) return undefined;
  return isHealthy(replica) ? refusedMs.healthy : undefined;
}

function reasonOf({ spec }: Version, replica: Replica, port: number, isRefused: boolean): string {
  const { listensOn } = replica.report!;
  const route = routeId(spec.routes!.find((each) => each.port === port)!);
  const fault = `${replica.name} ${isRefused ? "refuses" : "does not accept"} connections on port ${port}`;
  const advice = isOnLoopback(replica, port)
    ? `make it listen on 0.0.0.0, so that the route ${route} can reach it`
    : `check the port of the route ${route}`;
  return [fault, ...(listensOn ? [`it listens on ${listensOn}`] : []), advice].join("; ");
}

/** The routes that the replica may serve. A replica that the deployed version shares keeps a route's old port until the new one is reached. */
export function reachedRoutes(
  plan: Plan,
  version: Version,
  replica: Replica,
  listed: readonly number[],
): readonly Route[] {
  const { target, rollout } = plan.state;
  const routes = version.spec.routes ?? [];
  if (version.version !== target.version || rollout.phase === "ready") return routes;
  // A new leader or a restarted agent has no results yet.
  const unreached = unreachedPorts(plan, version, replica).filter((port) => !listed.includes(port));
  const stable = stableOf(plan);
  const earlier = (sharesUnits(version, stable) && stable?.spec.routes) || [];
  return routes.flatMap((route) =>
    unreached.includes(route.port ?? 0) ? earlier.filter((each) => routeId(each) === routeId(route)) : route,
  );
}

function unreachedPorts(plan: Plan, version: Version, { report }: Replica): number[] {
  const open = listOf(report?.openPorts);
  return portsToReach(version, stableOf(plan)).filter((port) => !open.includes(`${port}`));
}

function stableOf(plan: Plan): Version | undefined {
  return plan.version(plan.state.stable?.version);
}

function isOnLoopback({ report }: Replica, port: number): boolean {
  return listOf(report?.listensOn).some((listener) => listener.endsWith(`:${port}`));
}

function listOf(text: string | undefined): string[] {
  return text?.split(", ") ?? [];
}
