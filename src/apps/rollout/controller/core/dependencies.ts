/** What a rollout in the phase `waiting` waits for. */
import { dataMountsOf } from "../../../spec/model/mounts.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { loginServiceOf, type Route } from "../../../spec/model/route.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import { isSameName, type VolumeName } from "../../../spec/model/volumes.ts";
import type { Catalog } from "./catalog.ts";
import { type Cluster, problemOf, replicasOf } from "./observe.ts";
import { goalOf, type ServiceState, type Version } from "./records.ts";

export interface Outage {
  readonly service: string;
  /** The replica whose log may explain it. */
  readonly unit: string | null;
  readonly problem: string;
}

/** These services and all that they depend on, also through others, such as a migration between an application and its database. */
function reachedFrom(names: readonly string[], catalog: Catalog): Set<string> {
  const reached = new Set(names);
  for (const name of reached) {
    const state = catalog.state(name);
    for (const next of (state && catalog.specsInUse(state).at(-1)?.dependsOn) ?? []) reached.add(next);
  }
  return reached;
}

export function dependsOn(one: ServiceState, other: ServiceState, catalog: Catalog): boolean {
  return one !== other && reachedFrom([one.name], catalog).has(other.name);
}

/** The service, and those of its project that depend on it or have their logins checked by it. */
export function dependentsOf(service: string, catalog: Catalog): ServiceState[] {
  return catalog.inProject(projectOf(service)).flatMap((name) => {
    const state = catalog.state(name);
    const routes = (state && catalog.goalVersion(state)?.spec.routes) ?? [];
    const logins = routes.flatMap(({ forwardAuth }) =>
      forwardAuth ? loginServiceOf(name, forwardAuth) : [],
    );
    return state && reachedFrom([name, ...logins], catalog).has(service) ? state : [];
  });
}

/** The routes whose requests wait while the service is stopped on purpose (hold.ts). */
export function heldRoutesOf(service: string, catalog: Catalog): Route[] {
  return dependentsOf(service, catalog)
    .filter((state) => goalOf(state)?.replicas)
    .flatMap((state) => catalog.specsInUse(state).flatMap((spec) => spec.routes ?? []))
    .filter((route) => route.port && route.holdMs !== 0);
}

/** The dependencies that share a volume with the service, while both replace their only replica. They stop together, so requests wait only once. */
export function restartingWith(state: ServiceState, catalog: Catalog): ServiceState[] {
  const mountsOf = ({ name, stable, target }: ServiceState): VolumeName[] => {
    const spec = catalog.version(name, target.version)?.spec;
    const isReplaced = stable?.replicas === 1 && target.replicas === 1 && stable.version !== target.version;
    // A paused rollout would leave the other service stopped.
    return isReplaced && spec?.mode === "service" && spec.rollout.onFailure !== "pause"
      ? dataMountsOf(spec)
      : [];
  };
  const own = mountsOf(state);
  return (own.length > 0 ? catalog.deployOf(state) : []).filter(
    (other) =>
      other.rollout.phase === "rolling" &&
      mountsOf(other).some((mount) => own.some((each) => isSameName(each, mount))) &&
      startsAfter(state, other, catalog),
  );
}

/** Versions from different deploys may depend on each other in a cycle, and then neither comes first. */
export function startsAfter(one: ServiceState, other: ServiceState, catalog: Catalog): boolean {
  return dependsOn(one, other, catalog) && !dependsOn(other, one, catalog);
}

/**
 * The services whose rollout comes first if they are in the same deploy: the direct dependencies, and the indirect ones that do not run
 * yet. Versions from different deploys may form a cycle, which must not wait for itself.
 */
export function prerequisitesOf(spec: ServiceSpec | undefined, catalog: Catalog): string[] {
  if (!spec) return [];
  return [...reachedFrom(spec.dependsOn, catalog)].filter(
    (name) =>
      spec.dependsOn.includes(name) ||
      (!catalog.state(name)?.stable?.replicas && !reachedFrom([name], catalog).has(spec.name)),
  );
}

/**
 * The dependencies without a healthy replica, apart from the `peers`, whose rollouts are awaited instead. Only a deployed file waits for
 * them, because a restart may be the repair.
 */
export function outagesOf({ spec, cause }: Version, peers: readonly string[], cluster: Cluster): Outage[] {
  if (cause !== "deploy") return [];
  return spec.dependsOn.flatMap((name) => (peers.includes(name) ? [] : (outageOf(name, cluster) ?? [])));
}

export function outageOf(service: string, cluster: Cluster): Outage | null {
  const state = cluster.catalog.state(service);
  if (!state || goalOf(state)?.replicas === 0) return null;
  if (cluster.catalog.goalVersion(state)?.spec.mode !== "service") return null;
  const replicas = replicasOf(service, cluster);
  if (replicas.some(({ health }) => health === "healthy" || health === "stable")) return null;
  const replica = replicas.find((each) => problemOf(each, cluster) !== null);
  const cause = replica ? ` (${replica.name}: ${problemOf(replica, cluster)})` : "";
  return {
    service,
    unit: replica?.name ?? null,
    problem: `its dependency ${service} has no healthy replica${cause}`,
  };
}

/** A change of the number of replicas does not wait for an outage. */
export function awaitedOutages({ name, rollout, target, stable }: ServiceState, cluster: Cluster): Outage[] {
  const version = cluster.catalog.version(name, target.version);
  if (rollout.phase !== "waiting" || !version || target.version === stable?.version) return [];
  return outagesOf(version, rollout.peers, cluster);
}

/** The dependencies whose rollout is unfinished, or that are down. */
export function awaitedServices(state: ServiceState, cluster: Cluster): string[] {
  const { name, rollout, target } = state;
  if (rollout.phase !== "waiting") return [];
  const isUnfinished = (dependency: string): boolean => {
    const other = cluster.catalog.state(dependency)?.rollout;
    return other?.id === rollout.id && other.phase !== "ready" && other.phase !== "deployed";
  };
  const spec = cluster.catalog.version(name, target.version)?.spec;
  const direct = spec?.dependsOn.filter(isUnfinished) ?? [];
  return [
    ...(direct.length > 0 ? direct : prerequisitesOf(spec, cluster.catalog).filter(isUnfinished)),
    ...awaitedOutages(state, cluster).map(({ service }) => service),
  ];
}
