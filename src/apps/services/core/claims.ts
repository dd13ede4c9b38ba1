/**
 * Host names, ports and networks belong to the project that has them first, or that an operator gave them to.
 *
 * 1. A deployer cannot take a name that another project uses.
 * 2. It also cannot take one from a kept version or a recently removed service of a project outside its grant.
 * 3. An operator cannot take a name whose traffic would also reach a deployer's service, unless the command allows it.
 */
import type { Grant } from "../../../api/core/access.ts";
import type { Application } from "../../spec/application.ts";
import { forbidden, hasDomain, hasProject } from "../../spec/grant.ts";
import { projectOf } from "../../spec/names.ts";
import { hostsOverlap, isProxyImage } from "../../spec/proxy-labels.ts";
import { type Route, routeId } from "../../spec/route.ts";
import type { ServiceSpec } from "../../spec/spec.ts";
import type { Catalog } from "./catalog.ts";
import { invalid } from "./guards.ts";
import { prunedVersions } from "./project-record.ts";
import type { Claims, Version } from "./records.ts";
import { claimingVersionsOf, claimsOf, keptVersionsOf } from "./remains.ts";
import { ingressPortOf, otherVersions } from "./routes.ts";
import { hostPortsOf, publishedPortsOf } from "./template.ts";

const firstUnprivilegedPort = 1024;

/** Rule 2. */
export function earlierClaims(isOwner: (project: string) => boolean, catalog: Catalog): Claims {
  const hasOwner = (service: string): boolean => isOwner(projectOf(service));
  const kept = claimingVersionsOf(
    catalog.states().filter(({ name }) => hasOwner(name)),
    catalog,
  );
  const all = [
    claimsOf([...kept, ...prunedVersions(catalog).filter(({ spec }) => hasOwner(spec.name))]),
    ...catalog.removedNames().flatMap((name) => (hasOwner(name) && catalog.remains(name)?.claims) || []),
  ];
  return { hosts: all.flatMap(({ hosts }) => hosts), ports: all.flatMap(({ ports }) => ports) };
}

const routesOf = (versions: readonly Version[]): Route[] => versions.flatMap(({ spec }) => spec.routes ?? []);
const claimOf = (route: Route): string => `${routeId(route)} ${route.partial === true}`;

function byProject(project: string, catalog: Catalog): { own?: Version[]; foreign?: Version[] } {
  return Object.groupBy(otherVersions([], catalog), ({ spec }) =>
    projectOf(spec.name) === project ? "own" : "foreign",
  );
}

/** Rules 1 and 2. The error names nothing of another project. */
export function assertClaimsFree(
  spec: ServiceSpec,
  grant: Grant,
  catalog: Catalog,
  labelRoutes: Application["labelRoutes"] = [],
): void {
  const { own = [], foreign = [] } = byProject(projectOf(spec.name), catalog);
  let earlier: Claims | undefined;
  const reserved = (): Claims => {
    earlier ??= earlierClaims((project) => !hasProject(grant, project), catalog);
    return earlier;
  };
  const refusal = (field: string, problem: string): Error =>
    forbidden(`${spec.name} cannot ${problem}`, { service: spec.name, field });

  const held = new Set(own.flatMap((each) => publishedPortsOf(each.spec)));
  const taken = new Set(foreign.flatMap((each) => [...publishedPortsOf(each.spec), ...hostPortsOf(each)]));
  for (const port of publishedPortsOf(spec).filter((each) => !held.has(each))) {
    if (Number.parseInt(port, 10) < firstUnprivilegedPort)
      throw refusal(
        "publish",
        `publish port ${port}; use a route, or a port from ${firstUnprivilegedPort} up`,
      );
    if (taken.has(port)) throw refusal("publish", `publish port ${port}: another project uses it`);
    if (reserved().ports.includes(port))
      throw refusal(
        "publish",
        `publish port ${port}: it is kept for another project, which had it; choose another`,
      );
  }

  const [served, others] = [new Set(routesOf(own).map(claimOf)), routesOf(foreign)];
  const labelled = labelRoutes.flatMap(({ routes }) => routes);
  for (const route of [...(spec.routes ?? []), ...labelled].filter((each) => !served.has(claimOf(each)))) {
    const refuse = (cause: string): Error => refusal("routes", `have the route ${routeId(route)}: ${cause}`);
    const isOwnHost = routesOf(own).some(({ host }) => host === route.host);
    if (!isOwnHost && !hasDomain(grant, route.host))
      throw refuse(`these credentials may use only ${grant.domains!.join(", ")}`);
    if (others.some((other) => hostsOverlap(route, other)))
      throw refuse("another project uses that host name; choose another");
    if (!isOwnHost && reserved().hosts.some((host) => hostsOverlap(route, { host })))
      throw refuse("that host name is kept for another project, which had it; choose another");
  }

  // Another proxy may act on labels that Argosy does not understand.
  const hasLabels =
    labelled.length > 0 || spec.container?.labels?.some((label) => /^(traefik|caddy)/i.test(label));
  const isObstacle = (each: Version): boolean =>
    ingressPortOf(each) !== undefined || (hasLabels === true && isProxyImage(each.spec.container?.image));
  if ((hasLabels || spec.routes) && foreign.some(isObstacle))
    throw refusal(
      "routes",
      "have routes or proxy labels: another project runs a proxy or uses port 80 or 443",
    );

  // The network x_default of the project shop has the name of the default network of shop_x, which may not exist yet.
  for (const { name } of spec.networks ?? []) {
    const isMember = (each: Version): boolean =>
      each.spec.networks?.some((other) => other.name === name) === true;
    const isTheirs =
      name.slice(projectOf(spec.name).length + 1).endsWith("_default") ||
      foreign.some(isMember) ||
      claimsOn(name, projectOf(spec.name), catalog).foreign;
    if (isTheirs && !own.some(isMember))
      throw refusal("networks", `join the network ${name}: it may belong to another project; rename it`);
  }
}

/**
 * The versions that have `network` under their project's prefix: `back` of shop_x has the same name as `x_back` of shop. All kept versions
 * count, because a rollback or a one-off replica can start them.
 */
function claimsOn(
  network: string,
  project: string,
  catalog: Catalog,
): { own?: Version[]; foreign?: Version[] } {
  const hasPrefix = ({ name }: { readonly name: string }): boolean =>
    network.startsWith(`${projectOf(name)}_`);
  const kept = keptVersionsOf(catalog.states().filter(hasPrefix), catalog);
  const claims = [...kept, ...prunedVersions(catalog)].filter(
    ({ spec }) => hasPrefix(spec) && spec.networks?.some(({ name }) => name === network),
  );
  return Object.groupBy(claims, ({ spec }) => (projectOf(spec.name) === project ? "own" : "foreign"));
}

/** Rule 3: a deployer must not be able to wait on a network that an operator's project will take for its own. */
export function assertNetworksFree(
  specs: readonly ServiceSpec[],
  shared: readonly string[],
  catalog: Catalog,
): void {
  const users = new Map(specs.flatMap((spec) => (spec.networks ?? []).map(({ name }) => [name, spec])));
  for (const [name, spec] of users) {
    const project = projectOf(spec.name);
    if (shared.includes(name) || !name.startsWith(`${project}_`)) continue;
    const { own, foreign } = claimsOn(name, project, catalog);
    if (!own && foreign?.some(({ confined }) => confined))
      throw invalid(
        spec,
        "networks",
        `${spec.name} cannot have the network ${name}: a deployer uses that name in another project; rename it, or declare it external to share it`,
      );
  }
}

/** Rule 3. The proxy prefers the longer path and the exact name, so the deployer's route would receive a part of the requests. */
export function assertHostsFree(specs: readonly ServiceSpec[], catalog: Catalog): void {
  for (const spec of specs.filter(({ routes }) => routes)) {
    const { own = [], foreign = [] } = byProject(projectOf(spec.name), catalog);
    const served = new Set(routesOf(own).map(claimOf));
    for (const [index, route] of spec.routes!.entries()) {
      if (served.has(claimOf(route))) continue;
      const isMoreSpecific = (other: Route): boolean =>
        other.host === route.host
          ? !route.exact && other.path.startsWith(route.path)
          : other.host.replace(/^[^.]+/, "*") === route.host;
      const owner = foreign.find(({ confined, spec }) => confined && spec.routes?.some(isMoreSpecific))?.spec;
      if (owner)
        throw invalid(
          spec,
          `routes.${index}`,
          `${spec.name} cannot have the route ${routeId(route)}: a deployer's service, ${owner.name}, would keep receiving the requests for ${routeId(owner.routes!.find(isMoreSpecific)!)}; remove that route, or pass --share-hosts`,
        );
    }
  }
}
