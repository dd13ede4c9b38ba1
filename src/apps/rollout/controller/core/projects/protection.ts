/** A failed rollout takes back its replicas, but not the passwords and address lists that it has put on routes. */
import { hostPrefix, isWithin } from "../../../../../network/core/address.ts";
import { isBlock } from "../../../../spec/model/proxy-labels.ts";
import {
  isProtected,
  type Protection,
  protectionOf,
  type Route,
  routeId,
} from "../../../../spec/model/route.ts";
import { secretNamesOf } from "../../../../spec/model/spec.ts";
import type { Plan } from "../plan.ts";
import { unitVersionOf, type Version } from "../records.ts";
import { otherVersions } from "../traffic/routes.ts";
import { keptVersions } from "./project-record.ts";

/** Makes the rollback return to a new version: the stable one with that protection. Restarts and secret updates then start from it. */
export function keepProtection(plan: Plan): void {
  const { state, cluster } = plan;
  const [stable, failed] = [plan.version(state.stable?.version), plan.version(state.target.version)];
  if (!stable || !failed?.spec.routes || failed.version <= stable.version || state.removing) return;
  const others = otherVersions([state.name], cluster.catalog).flatMap(({ spec }) => spec.routes ?? []);
  const routes = protectedRoutes(stable.spec.routes ?? [], failed.spec.routes, others);
  const spec = { ...stable.spec, routes };
  const pins = secretNamesOf(spec).map((name): [string, number] => {
    // A value that the replicas read may be the cause of the failure.
    const isMounted = spec.secrets.some((secret) => secret.name === name);
    const source = isMounted || !Object.hasOwn(failed.secretVersions, name) ? stable : failed;
    return [name, source.secretVersions[name]!];
  });
  const isSame =
    JSON.stringify(routes) === JSON.stringify(stable.spec.routes ?? []) &&
    pins.every(([name, pin]) => stable.secretVersions[name] === pin);
  if (isSame) return;
  const version: Version = {
    ...stable,
    version: state.versions.at(-1)! + 1,
    createdAt: cluster.wallMs,
    ...(stable.copiedAt && { copiedAt: cluster.wallMs }),
    cause: `version ${stable.version} with the route protection of version ${failed.version}`,
    ...(failed.deployedBy && { deployedBy: failed.deployedBy }),
    ...(failed.restrictions && { restrictions: failed.restrictions }),
    spec,
    secretVersions: Object.fromEntries(pins),
    unitsOf: unitVersionOf(stable),
    replaces: stable.version,
  };
  const versions = keptVersions(state, version, cluster);
  const { failure } = state.rollout;
  plan.newVersion = version;
  plan.set({
    rollout: {
      ...state.rollout,
      failure: failure && { ...failure, reason: `${failure.reason}; its route protection stays in force` },
    },
    versions,
    failed: state.failed.filter((each) => versions.includes(each)),
    stable: { ...state.stable!, version: version.version },
  });
  plan.events.push(`version ${version.version} created: ${version.cause}`);
}

/** A new protected route stays if a less protected one would otherwise serve its path. */
function protectedRoutes(
  stable: readonly Route[],
  failed: readonly Route[],
  others: readonly Route[],
): Route[] {
  const guards = new Map(failed.filter(isProtected).map((route) => [routeId(route), route]));
  const kept = stable.map((route) => strengthened(route, guards.get(routeId(route))));
  const served = [...kept, ...others].sort((a, b) => b.path.length - a.path.length);
  for (const route of served) guards.delete(routeId(route));
  const added = [...guards.values()].flatMap((guard): Route | [] => {
    const parent = served.find((each) => contains(each, guard));
    if (!parent || isBlock(parent)) return [];
    if (!isProtected(parent) || isBlock(guard)) return guard;
    const protection = protectionOf(strengthened(parent, guard));
    const isSame = JSON.stringify(protection) === JSON.stringify(protectionOf(parent));
    return !kept.includes(parent) || isSame ? [] : { ...guard, ...protection };
  });
  return [...kept, ...added];
}

/** For a rollback that the user has requested. */
export function protectionWarnings(running: Version | undefined, earlier: Version): string[] {
  const textOf = (route: Protection, { secretVersions }: Version): string =>
    JSON.stringify([protectionOf(route), route.basicAuth && secretVersions[route.basicAuth]]);
  const routes = new Map(earlier.spec.routes?.map((route) => [routeId(route), route]));
  return (running?.spec.routes ?? [])
    .filter(
      (route) =>
        isProtected(route) && textOf(route, running!) !== textOf(routes.get(routeId(route)) ?? {}, earlier),
    )
    .map(
      (route) =>
        `${routeId(route)} returns to the passwords and allowed addresses of version ${earlier.version}, if it had any; deploy the file again to keep the present ones`,
    );
}

/** A route for one path of a host would take all its other paths from a wildcard. */
function contains(outer: Route, { host, path, exact }: Route): boolean {
  const hasHost =
    outer.host === host || (path === "/" && !exact && outer.host === host.replace(/^[^.]+/, "*"));
  return (
    hasHost &&
    !outer.exact &&
    `${path}/`.startsWith(outer.partial ? outer.path : outer.path.replace(/\/?$/, "/"))
  );
}

function strengthened(route: Route, guard: Route | undefined): Route {
  if (!guard || isBlock(route) || isBlock(guard)) return route;
  const { allow, basicAuth, forwardAuth, partial, stripAuth } = guard;
  return {
    ...route,
    ...(allow && !admitsAll(allow, route.allow) && { allow }),
    ...(basicAuth && { basicAuth }),
    ...(forwardAuth && { forwardAuth }),
    ...(partial && { partial }),
    ...(stripAuth && basicAuth !== route.basicAuth && { stripAuth }),
  };
}

function admitsAll(list: readonly string[], earlier: readonly string[] | undefined): boolean {
  const prefixes = list.map((each) => (each.includes("/") ? each : hostPrefix(each)));
  return earlier?.every((each) => prefixes.some((prefix) => isWithin(each, prefix))) ?? false;
}
