/** A failed rollout takes back its replicas, but not the passwords and address lists that it has put on routes. */
import { hostPrefix, isWithin } from "../../../network/core/address.ts";
import { type Route, routeId } from "../../spec/route.ts";
import { secretNamesOf } from "../../spec/spec.ts";
import { keptVersions } from "./deploy.ts";
import type { Plan } from "./plan.ts";
import { unitVersionOf, type Version } from "./records.ts";
import { otherVersions } from "./routes.ts";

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
    cause: `version ${stable.version} with the route protection of version ${failed.version}`,
    ...(failed.deployedBy && { deployedBy: failed.deployedBy }),
    spec,
    secretVersions: Object.fromEntries(pins),
    unitsOf: unitVersionOf(stable),
  };
  const versions = keptVersions(state, version, cluster);
  plan.newVersion = version;
  plan.set({
    versions,
    failed: state.failed.filter((each) => versions.includes(each)),
    stable: { ...state.stable!, version: version.version },
  });
  plan.events.push(`version ${version.version} created: ${version.cause}`);
}

/** A new protected route stays if another route of its host would otherwise serve its path. */
function protectedRoutes(
  stable: readonly Route[],
  failed: readonly Route[],
  others: readonly Route[],
): Route[] {
  const guards = new Map(
    failed.filter((route) => route.allow ?? route.basicAuth).map((route) => [routeId(route), route]),
  );
  const kept = stable.map((route) => {
    const { allow, basicAuth, partial, stripAuth } = guards.get(routeId(route)) ?? {};
    return {
      ...route,
      ...(allow && !admitsAll(allow, route.allow) && { allow }),
      ...(basicAuth && { basicAuth }),
      ...(partial && { partial }),
      ...(stripAuth && basicAuth !== route.basicAuth && { stripAuth }),
    };
  });
  const hosts = new Set<string>();
  for (const route of [...stable, ...others]) {
    guards.delete(routeId(route));
    hosts.add(route.host);
  }
  return [
    ...kept,
    ...[...guards.values()].filter(({ host }) => hosts.has(host) || hosts.has(host.replace(/^[^.]+/, "*"))),
  ];
}

function admitsAll(list: readonly string[], earlier: readonly string[] | undefined): boolean {
  const prefixes = list.map((each) => (each.includes("/") ? each : hostPrefix(each)));
  return earlier?.every((each) => prefixes.some((prefix) => isWithin(each, prefix))) ?? false;
}
