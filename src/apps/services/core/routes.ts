/** Decides which routes a service serves, and whether a deploy may claim them. */
import { settingFeature } from "../../../units/core/replica.ts";
import type { Application } from "../../spec/application.ts";
import type { Endpoint } from "../../spec/endpoints.ts";
import { ingressSettingsIn } from "../../spec/ingress.ts";
import { fullName, localName } from "../../spec/names.ts";
import {
  ingressPorts,
  routeId,
  routeLimits,
  routeProblem,
  type ServedRoute,
  upstreamOf,
} from "../../spec/route.ts";
import type { ServiceSpec } from "../../spec/spec.ts";
import type { Catalog } from "./catalog.ts";
import { invalid } from "./guards.ts";
import type { Cluster } from "./observe.ts";
import { goalOf, isInProgress, type ServiceState, type Version, versionsInUse } from "./records.ts";
import { hostPortsOf, publishedPortsOf } from "./template.ts";

type Placed = Parameters<typeof hostPortsOf>[0];

export const routesFeature: string = settingFeature("routes.host");

/** The routes of the version that should run, and until its rollout has ended also those of the version that it replaces. */
export function wantedRoutes(state: ServiceState, catalog: Catalog): ServedRoute[] {
  const { name, stable, target, rollout } = state;
  const replaced = rollout.phase === "rolling-back" ? target : stable;
  const isMixed = isInProgress(rollout.phase) || rollout.phase === "paused" || state.removing;
  const routes = new Map<string, ServedRoute>();
  for (const each of [isMixed ? replaced : null, goalOf(state)]) {
    const version = catalog.version(name, each?.version);
    for (const route of version?.spec.routes ?? []) {
      // The old replicas keep their protection for as long as they may serve.
      const { allow, basicAuth, usersVersion } = routes.get(routeId(route)) ?? {};
      routes.set(routeId(route), {
        ...(allow && { allow }),
        ...(basicAuth && { basicAuth, usersVersion: usersVersion! }),
        ...route,
        ...(route.basicAuth && { usersVersion: version!.secretVersions[route.basicAuth] ?? 0 }),
      });
    }
  }
  return [...routes.values()];
}

/** A route that changes its port in a rollout reaches each replica on the port of that replica's version. */
export function routePortsOf({ spec }: Version, routes: readonly ServedRoute[]): Endpoint["routePorts"] {
  const own = new Map(spec.routes?.map((route) => [routeId(route), route]));
  const ports: Record<string, number> = {};
  for (const route of routes) {
    const earlier = own.get(routeId(route));
    if (route.port && earlier?.port && earlier.h2c === route.h2c) ports[upstreamOf(route)] = earlier.port;
  }
  return Object.keys(ports).length > 0 ? ports : undefined;
}

/** A new route waits for its first replica while the old ones serve, because it may take requests from one of their routes. */
export function readyRoutes(
  routes: readonly ServedRoute[],
  replicas: readonly Endpoint[],
  listed: readonly ServedRoute[] = [],
): ServedRoute[] {
  const known = new Set(listed.map(routeId));
  const isServing = replicas.some(({ routePorts }) => routePorts);
  const isReady = (route: ServedRoute): boolean =>
    !route.port ||
    Boolean(route.allow ?? route.basicAuth) ||
    known.has(routeId(route)) ||
    replicas.some(({ routePorts }) => routePorts?.[upstreamOf(route)]);
  return routes.filter((route) => !isServing || isReady(route));
}

/** `leaving` are services that the client removes after this deploy. */
export function assertRoutesFree(
  versions: readonly Version[],
  catalog: Catalog,
  leaving: readonly string[] = [],
): void {
  if (!versions.some((version) => version.spec.routes || ingressPortOf(version))) return;
  const others = otherVersions([...versions.map(({ spec }) => spec.name), ...leaving], catalog);
  const owners = ownersOf(others);
  const publisher = [...versions, ...others].find(ingressPortOf);
  for (const { spec } of versions)
    for (const [index, id] of (spec.routes ?? []).map(routeId).entries()) {
      const refuse = (cause: string): Error =>
        invalid(spec, `routes.${index}`, `${spec.name} cannot have the route ${id}: ${cause}`);
      if (owners.has(id))
        throw refuse(`the service ${owners.get(id)} has it; choose another name or path, or remove it there`);
      if (owners.size >= routeLimits.perCluster)
        throw refuse(`the cluster has reached its limit of ${routeLimits.perCluster} routes`);
      if (publisher)
        throw refuse(
          `routes need ports 80 and 443, and ${publisher.spec.name} uses port ${ingressPortOf(publisher)}; give it a route or another port instead`,
        );
      owners.set(id, spec.name);
    }
  const [id, owner] = owners.entries().next().value ?? [];
  if (publisher && owner && versions.includes(publisher))
    throw invalid(
      publisher.spec,
      "publish",
      `${publisher.spec.name} cannot use port ${ingressPortOf(publisher)}: it serves routes, such as ${id} of ${owner}; use Route= or another port, or remove all routes (for those from labels, run agent ingress set --ignore-labels and deploy again)`,
    );
}

function otherVersions(except: readonly string[], catalog: Catalog): Version[] {
  return catalog
    .states()
    .filter(({ name }) => !except.includes(name))
    .flatMap((state) => versionsInUse(state).flatMap((each) => catalog.version(state.name, each) ?? []));
}

/** The services by `routeId`. */
function ownersOf(versions: readonly Placed[]): Map<string, string> {
  return new Map(
    versions.flatMap(({ spec }) => (spec.routes ?? []).map((route) => [routeId(route), spec.name])),
  );
}

function ingressPortOf(version: Placed): string | undefined {
  return [...publishedPortsOf(version.spec), ...hostPortsOf(version)].find((port) =>
    ingressPorts.includes(port),
  );
}

/** Files with proxy labels were accepted before there were routes, so where routes cannot work, the deploy goes on without them. */
export function withLabelRoutes(
  { specs, project, orphans }: { specs: readonly ServiceSpec[]; project: string; orphans: readonly string[] },
  { labelRoutes = [], prune }: Application,
  cluster: Cluster,
  lacksClusterKey: boolean,
): { readonly specs: readonly ServiceSpec[]; readonly notes: readonly string[] } {
  if (labelRoutes.length === 0 || ingressSettingsIn(cluster.catalog.registry.records)?.ignoreLabels)
    return { specs, notes: [] };
  const { catalog } = cluster;
  const others = otherVersions([...specs.map(({ name }) => name), ...(prune ? orphans : [])], catalog);
  const all = [...specs.map((spec) => ({ spec, network: spec.network })), ...others];
  const publisher = all.find(ingressPortOf);
  const obstacle = lacksClusterKey
    ? "routes need a cluster created by agent init"
    : publisher && `${publisher.spec.name} publishes port 80 or 443; remove it to let Argosy route`;
  const firstObstacle = obstacleToFirstRoute(all, cluster);
  const owners = ownersOf(all);
  const labelled = new Map(
    labelRoutes.map(({ service, routes }) => [fullName(localName(service), project), routes]),
  );
  const unused: { name: string; reason: string }[] = [];
  const routed = specs.map((spec) => {
    const { name } = spec;
    const routes = labelled.get(name);
    if (!routes || spec.routes || spec.mode !== "service") return spec;
    const taken = routes.map(routeId).find((id) => owners.has(id));
    const reason =
      obstacle ??
      routes.map(routeProblem).find(Boolean) ??
      (taken && `the service ${owners.get(taken)} has the route ${taken}`) ??
      // A service must not lose its routes at the next deploy.
      (catalog.endpoints(name)?.routes ? undefined : firstObstacle);
    if (reason) unused.push({ name, reason });
    else for (const route of routes) owners.set(routeId(route), name);
    return reason ? spec : { ...spec, routes };
  });
  const notes = Array.from(
    Map.groupBy(unused, ({ reason }) => reason),
    ([reason, group]) =>
      `the proxy labels of ${group.map(({ name }) => name).join(", ")} are not used: ${reason}`,
  );
  return { specs: routed, notes };
}

function obstacleToFirstRoute(all: readonly Placed[], { table }: Cluster): string | undefined {
  const proxy = all.find(({ spec }) =>
    /(^|\/)(traefik|caddy-docker-proxy)([:@]|$)/.test(spec.container?.image ?? ""),
  );
  if (proxy) return `${proxy.spec.name} is a proxy; remove it to let Argosy route`;
  const old = [...table.machines.values()].find(
    ({ report }) => !report.machine.offer?.features.includes(routesFeature),
  );
  return old && `${old.report.machine.name} cannot serve routes; upgrade it`;
}
