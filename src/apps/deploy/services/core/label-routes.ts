/** Decides whether the routes that a deploy has read from proxy labels are used. */

import { conflict } from "../../../../cluster/records/core/service-error.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import {
  ingressPortOf,
  loginProblem,
  otherVersions,
  ownersOf,
  type Placed,
} from "../../../rollout/controller/core/traffic/routes.ts";
import type { Application } from "../../../spec/model/application.ts";
import { externalEtcdProblem } from "../../../spec/model/external-etcd.ts";
import { ingressSettingsIn } from "../../../spec/model/ingress.ts";
import { fullName, localName } from "../../../spec/model/names.ts";
import {
  blockOf,
  hostsOverlap,
  isBlock,
  isProxyImage,
  withoutLabelPasswords,
} from "../../../spec/model/proxy-labels.ts";
import { isProtected, type Route, routeId, routeProblem } from "../../../spec/model/route.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";

interface Routed {
  readonly specs: readonly ServiceSpec[];
  readonly notes: readonly string[];
}

/** Also removes the passwords from the labels, unless the cluster may have a proxy of its own that reads them. */
export function withLabelRoutes(
  { specs, project, orphans }: { specs: readonly ServiceSpec[]; project: string; orphans: readonly string[] },
  { labelRoutes = [], prune }: Application,
  cluster: Cluster,
  { lacksClusterKey, hasExternalEtcd }: { lacksClusterKey?: boolean; hasExternalEtcd?: boolean },
): Routed {
  const exposed = specs.filter((spec) => withoutLabelPasswords(spec) !== spec);
  if (labelRoutes.length + exposed.length === 0) return { specs, notes: [] };
  const { catalog } = cluster;
  const others = otherVersions([...specs.map(({ name }) => name), ...(prune ? orphans : [])], catalog);
  const all = [...specs.map((spec) => ({ spec, network: spec.network })), ...others];
  const isIgnored = ingressSettingsIn(catalog.registry.records)?.ignoreLabels;
  const labelled = new Map(
    labelRoutes.map(({ service, routes }) => [fullName(localName(service), project), routes]),
  );
  const noRoutes = hasExternalEtcd
    ? externalEtcdProblem("routes and their certificates")
    : lacksClusterKey && "routes need a cluster created by agent init";
  const routed = isIgnored ? { specs, notes: [] } : addRoutes(specs, labelled, all, cluster, noRoutes);
  if (prune) assertNoGuardPruned(routed.specs, new Set([...labelled.values()].flat()), orphans, catalog);
  const hasOwnProxy =
    isIgnored || lacksClusterKey || all.some((each) => isProxy(each) || ingressPortOf(each));
  const kept = exposed.filter((spec) => hasOwnProxy || wouldRestart(spec, cluster)).map(({ name }) => name);
  const reason = hasOwnProxy ? "another proxy may need them" : "they have not changed";
  const note = `the passwords in the labels of ${kept.join(", ")} stay readable for viewers, because ${reason}; remove the labels that you do not need`;
  return {
    specs: routed.specs.map((spec) => (kept.includes(spec.name) ? spec : withoutLabelPasswords(spec))),
    notes: kept.length > 0 ? [...routed.notes, note] : routed.notes,
  };
}

/** The settings of Traefik that restrict a whole entry point, as arguments or as variables. */
const entryPointGuard = /entrypoints[._][^.=]+[._]http[._](middlewares|tls[._]options)/i;

/** The labels do not show what the proxy that the deploy removes has applied to all their routes. */
function assertNoGuardPruned(
  specs: readonly ServiceSpec[],
  fromLabels: ReadonlySet<Route>,
  pruned: readonly string[],
  catalog: Catalog,
): void {
  const open = specs
    .flatMap(({ routes = [] }) => routes)
    .find((route) => fromLabels.has(route) && !route.redirect && !isProtected(route));
  for (const name of open ? pruned : []) {
    const container = catalog.stableVersion(name)?.spec.container;
    if (!container || !isProxyImage(container.image)) continue;
    const settings = [...(container.command ?? []), ...container.environment.map((each) => each.name)];
    const [guard] = settings.flatMap((setting) => entryPointGuard.exec(setting)?.[0] ?? []);
    if (guard)
      throw conflict(
        `${name} has the setting ${guard}, and without it the labels would make ${routeId(open!)} public; give each labelled service a Route with allow=, basic-auth= or forward-auth= where it needs them, or run agent service remove ${name} first to publish them all`,
      );
  }
}

/** Any new version runs a job again, and replaces replicas that were deployed before `runtime` existed. */
function wouldRestart({ name, mode, container }: ServiceSpec, { catalog }: Cluster): boolean {
  const running = catalog.stableVersion(name);
  if (!running || (running.runtime && mode !== "job")) return false;
  return container!.labels!.every((label) => running.spec.container?.labels?.includes(label));
}

function isProxy({ spec }: Placed): boolean {
  return isProxyImage(spec.container?.image);
}

/** Files with proxy labels were accepted before there were routes, so where routes cannot work, the deploy goes on without them. */
function addRoutes(
  specs: readonly ServiceSpec[],
  labelled: ReadonlyMap<string, readonly Route[]>,
  all: readonly Placed[],
  cluster: Cluster,
  noRoutes: string | false | undefined,
): Routed {
  const publisher = all.find(ingressPortOf);
  const obstacle =
    noRoutes ||
    (publisher && `${publisher.spec.name} publishes port 80 or 443; remove it to let Argosy route`);
  const proxy = all.find(isProxy);
  const firstObstacle = proxy && `${proxy.spec.name} is a proxy; remove it to let Argosy route`;
  const owners = ownersOf(all);
  // A service must not lose its routes at the next deploy.
  const isRouted = (name: string): boolean =>
    cluster.catalog.endpoints(name)?.routes?.some((route) => !isBlock(route)) === true;
  const served = all
    .filter((each) => !isProxy(each))
    .flatMap(({ spec }) => spec.routes ?? (isRouted(spec.name) ? (labelled.get(spec.name) ?? []) : []))
    .filter((route) => !isBlock(route));
  const unused: { name: string; reason: string }[] = [];
  const notes: string[] = [];
  const routed = specs.map((spec) => {
    const { name } = spec;
    const given = labelled.get(name)?.filter((route) => !spec.routes || isBlock(route));
    if (!given || spec.mode !== "service") return spec;
    const wanted = given.filter((route) => !isBlock(route));
    const taken = wanted.map(routeId).find((id) => owners.has(id));
    const reason =
      obstacle ??
      given.map(routeProblem).find(Boolean) ??
      (taken && `the service ${owners.get(taken)} has the route ${taken}`) ??
      (isRouted(name) ? undefined : firstObstacle);
    if (reason && wanted.length > 0) unused.push({ name, reason });
    if (obstacle) return spec;
    const routes = [...(spec.routes ?? [])];
    for (const route of reason ? given.map(blockOf) : given) {
      const id = routeId(route);
      // Beside another proxy, a block alone must not start the ingress.
      if (firstObstacle && isBlock(route) && !served.some((other) => hostsOverlap(route, other))) continue;
      if (!owners.has(id)) {
        owners.set(id, name);
        routes.push(route);
        if (reason) notes.push(`${id} is blocked, so that no wider route serves it in place of ${name}`);
      } else if (id !== taken)
        notes.push(
          `the labels of ${name} do not apply to ${id}, because the service ${owners.get(id)} has that route`,
        );
    }
    return routes.length > 0 ? { ...spec, routes } : spec;
  });
  const causes = Array.from(
    Map.groupBy(unused, ({ reason }) => reason),
    ([reason, group]) =>
      `the proxy labels of ${group.map(({ name }) => name).join(", ")} are not used: ${reason}`,
  );
  return blockFailedLogins(
    { specs: routed, notes: [...causes, ...notes] },
    new Set([...labelled.values()].flat()),
  );
}

/** Labels name a login service of the same files, whose own routes may not have been used. */
function blockFailedLogins({ specs, notes }: Routed, fromLabels: ReadonlySet<Route>): Routed {
  const added: string[] = [];
  const checked = specs.map((spec) => {
    const routes = spec.routes?.map((route) => {
      const problem =
        fromLabels.has(route) &&
        loginProblem(spec.name, route, (name) => specs.find((each) => each.name === name));
      if (problem) added.push(`${routeId(route)} is blocked, because its login service ${problem}`);
      return problem ? blockOf(route) : route;
    });
    return routes ? { ...spec, routes } : spec;
  });
  if (added.length === 0) return { specs, notes };
  // A blocked route may have led to another login service.
  return blockFailedLogins({ specs: checked, notes: [...notes, ...added] }, fromLabels);
}
