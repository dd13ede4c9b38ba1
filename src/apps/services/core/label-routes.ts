/** Decides whether the routes that a deploy has read from proxy labels are used. */
import type { Application } from "../../spec/application.ts";
import { ingressSettingsIn } from "../../spec/ingress.ts";
import { fullName, localName } from "../../spec/names.ts";
import { routeId, routeProblem } from "../../spec/route.ts";
import type { ServiceSpec } from "../../spec/spec.ts";
import type { Cluster } from "./observe.ts";
import { ingressPortOf, otherVersions, ownersOf, type Placed, routesFeature } from "./routes.ts";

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
