/** Decides which routes a service serves. */

import type { Endpoint } from "../../../../spec/model/endpoints.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import { blockOf } from "../../../../spec/model/proxy-labels.ts";
import {
  ingressPorts,
  isProtected,
  loginServiceOf,
  protectionOf,
  type Route,
  routeId,
  type ServedRoute,
  upstreamOf,
  withoutHold,
} from "../../../../spec/model/route.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import type { Catalog } from "../catalog.ts";
import { invalid } from "../guards.ts";
import { goalOf, isInProgress, type ServiceState, type Version, versionsInUse } from "../records.ts";
import { isGatedRoute } from "../standby/gate.ts";
import { hostPortsOf, publishedPortsOf } from "../template.ts";

export type Placed = Parameters<typeof hostPortsOf>[0];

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
      const earlier = routes.get(routeId(route));
      routes.set(routeId(route), {
        ...(earlier && protectionOf(earlier)),
        ...(earlier?.basicAuth && { usersVersion: earlier.usersVersion! }),
        ...(earlier?.partial && isProtected(earlier) && { partial: true }),
        ...withoutHold(route),
        ...(route.basicAuth && { usersVersion: version!.secretVersions[route.basicAuth] ?? 0 }),
        ...(isGatedRoute(route, projectOf(name), catalog) && { gate: projectOf(name) }),
      });
    }
  }
  // A dependency with a wider route would serve the protected paths of a version that waits for it.
  if (rollout.phase === "waiting" && !state.removing)
    for (const route of catalog.version(name, target.version)?.spec.routes ?? [])
      if (isProtected(route) && !routes.has(routeId(route))) routes.set(routeId(route), blockOf(route));
  return [...routes.values()];
}

/** A route that changes its port in a rollout reaches each replica on the port of that replica's version. */
export function routePortsOf(
  served: readonly Route[],
  routes: readonly ServedRoute[],
): Endpoint["routePorts"] {
  const own = new Map(served.map((route) => [routeId(route), route]));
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
    isProtected(route) ||
    known.has(routeId(route)) ||
    replicas.some(({ routePorts }) => routePorts?.[upstreamOf(route)]);
  return routes.filter((route) => !isServing || isReady(route));
}

/** A route without its login service would reject every request. `specs` are all services of the deploy. */
export function assertLoginsRouted(
  changed: readonly ServiceSpec[],
  specs: readonly ServiceSpec[],
  catalog: Catalog,
  leaving: readonly string[] = [],
): void {
  for (const spec of changed)
    for (const [index, route] of (spec.routes ?? []).entries()) {
      const problem = loginProblem(spec.name, route, (name) => {
        const state = leaving.includes(name) ? undefined : catalog.state(name);
        return specs.find((each) => each.name === name) ?? (state && catalog.goalVersion(state)?.spec);
      });
      if (problem) throw invalid(spec, `routes.${index}`, `the login service of ${spec.name} ${problem}`);
    }
}

/** Completes "the login service ...". */
export function loginProblem(
  service: string,
  { forwardAuth, port }: Route,
  specOf: (name: string) => ServiceSpec | undefined,
): string | undefined {
  if (!forwardAuth) return undefined;
  const name = loginServiceOf(service, forwardAuth);
  const login = specOf(name);
  if (!login) return `is ${name}, which does not exist; correct forward-auth=, or deploy that service first`;
  const routed = login.routes?.find((route) => route.port)?.port;
  if (!login.routes?.some((route) => route.port === forwardAuth.port))
    return `has no route to port ${forwardAuth.port}; ${routed ? `write forward-auth=${forwardAuth.service}:${routed}/PATH` : `give ${name} a Route to that port`}`;
  if (name === service && port === forwardAuth.port && forwardAuth.path === "/")
    return "is its own home page, which would admit everyone; name another service, or the path that checks a login";
  return undefined;
}

export function otherVersions(except: readonly string[], catalog: Catalog): Version[] {
  return catalog
    .states()
    .filter(({ name }) => !except.includes(name))
    .flatMap((state) => versionsInUse(state).flatMap((each) => catalog.version(state.name, each) ?? []));
}

/** The services by `routeId`. */
export function ownersOf(versions: readonly Placed[]): Map<string, string> {
  return new Map(
    versions.flatMap(({ spec }) => (spec.routes ?? []).map((route) => [routeId(route), spec.name])),
  );
}

export function ingressPortOf(version: Placed): string | undefined {
  return [...publishedPortsOf(version.spec), ...hostPortsOf(version)].find((port) =>
    ingressPorts.includes(port),
  );
}
