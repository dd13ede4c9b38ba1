/**
 * Host names, ports and networks belong to the project that has them first, or that an operator gave them to.
 *
 * 1. A deployer cannot take a name that another project uses.
 * 2. It also cannot take one from a kept version or a recently removed service of a project outside its grant.
 * 3. An operator cannot take a name whose traffic would also reach a deployer's service, unless the command allows it.
 * 4. A published port or a route belongs to one service, and routes need ports 80 and 443.
 */
import type { Grant } from "../../../../host/routes/core/access.ts";
import { invalid } from "../../../rollout/controller/core/guards.ts";
import type { Version } from "../../../rollout/controller/core/records.ts";
import { hostPortsOf, publishedPortsOf } from "../../../rollout/controller/core/template.ts";
import { ingressPortOf } from "../../../rollout/controller/core/traffic/routes.ts";
import type { Application } from "../../../spec/model/application.ts";
import { forbidden, hasDomain, hasProject } from "../../../spec/model/grant.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { hostsOverlap, isBlock } from "../../../spec/model/proxy-labels.ts";
import { ingressPorts, type Route, routeId, routeLimits } from "../../../spec/model/route.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import type { ClaimTable, Owner } from "./claim-table.ts";

const firstUnprivilegedPort = 1024;
/** The default ports of the vxlan and udp backends. */
const networkPorts = ["8472/udp", "8285/udp"];
/** DNS and the wireguard backend. The balancer can publish these, because it leaves a port to the agent where that listens. */
const hostNetworkPorts = ["53/udp", "53/tcp", "51820/udp", "51821/udp"];

/** Rules 1 and 2. The error names nothing of another project. */
export function assertClaimsFree(
  spec: ServiceSpec,
  grant: Grant,
  claims: ClaimTable,
  labelRoutes: Application["labelRoutes"] = [],
): void {
  const project = projectOf(spec.name);
  const isOwn = (owner: Owner): boolean => owner.isInUse && owner.project === project;
  const isForeign = (owner: Owner): boolean => owner.isInUse && owner.project !== project;
  const isOutsideGrant = (owner: Owner): boolean => !hasProject(grant, owner.project);
  const refusal = (field: string, problem: string): Error =>
    forbidden(`${spec.name} cannot ${problem}`, { service: spec.name, field });

  for (const port of publishedPortsOf(spec)) {
    const refuse = (cause: string): Error => refusal("publish", `publish port ${port}${cause}`);
    const rivals = claims.ports.filter((claim) => claim.port === port);
    if (rivals.some(({ owner, isPublished }) => isPublished && isOwn(owner))) continue;
    if (Number.parseInt(port, 10) < firstUnprivilegedPort)
      throw refuse(`; use a route, or a port from ${firstUnprivilegedPort} up`);
    if (rivals.some(({ owner }) => isForeign(owner))) throw refuse(": another project uses it");
    if (rivals.some(({ owner }) => isOutsideGrant(owner)))
      throw refuse(": it is kept for another project, which had it; choose another");
  }

  const labelled = labelRoutes.flatMap(({ routes }) => routes);
  for (const route of [...(spec.routes ?? []), ...labelled]) {
    if (isServedBy(project, route, claims)) continue;
    const refuse = (cause: string): Error => refusal("routes", `have the route ${routeId(route)}: ${cause}`);
    const rivals = claims.routes.filter((claim) => hostsOverlap(route, claim.route));
    const isOwnHost = rivals.some((claim) => isOwn(claim.owner) && claim.route.host === route.host);
    if (!isOwnHost && !hasDomain(grant, route.host))
      throw refuse(`these credentials may use only ${grant.domains!.join(", ")}`);
    if (rivals.some(({ owner }) => isForeign(owner)))
      throw refuse("another project uses that host name; choose another");
    if (!isOwnHost && rivals.some(({ owner }) => isOutsideGrant(owner)))
      throw refuse("that host name is kept for another project, which had it; choose another");
  }

  // Another proxy may act on labels that Argosy does not understand.
  const hasLabels =
    labelled.length > 0 || spec.container?.labels?.some((label) => /^(traefik|caddy)/i.test(label));
  const lacksIngress = claims.ports.some(
    ({ port, owner }) => ingressPorts.includes(port) && isForeign(owner),
  );
  if (((hasLabels || spec.routes) && lacksIngress) || (hasLabels && claims.proxies.some(isForeign)))
    throw refusal(
      "routes",
      "have routes or proxy labels: another project runs a proxy or uses port 80 or 443",
    );

  for (const { name } of spec.networks ?? []) {
    const owners = claims.networks.filter(({ network }) => network === name).map(({ owner }) => owner);
    // The network x_default of the project shop has the name of the default network of shop_x, which may not exist yet.
    const isTheirs =
      name.slice(project.length + 1).endsWith("_default") ||
      owners.some(
        (owner) => isForeign(owner) || (owner.project !== project && hasPrefix(name, owner.project)),
      );
    if (isTheirs && !owners.some(isOwn))
      throw refusal("networks", `join the network ${name}: it may belong to another project; rename it`);
  }
}

function isServedBy(project: string, wanted: Route, claims: ClaimTable): boolean {
  return claims.routes.some(
    ({ route, owner }) =>
      owner.isInUse &&
      owner.project === project &&
      routeId(route) === routeId(wanted) &&
      Boolean(route.partial) === Boolean(wanted.partial),
  );
}

/** Several projects can have the prefix: `back` of shop_x has the same name as `x_back` of shop. */
function hasPrefix(network: string, project: string): boolean {
  return network.startsWith(`${project}_`);
}

/** Rule 3: a deployer must not be able to wait on a network that an operator's project will take for its own. */
export function assertNetworksFree(
  versions: readonly Version[],
  shared: readonly string[],
  claims: ClaimTable,
): void {
  const users = new Map(
    versions.flatMap(({ spec }) => (spec.networks ?? []).map(({ name }) => [name, spec])),
  );
  for (const [name, spec] of users) {
    const project = projectOf(spec.name);
    if (shared.includes(name) || !hasPrefix(name, project)) continue;
    const rivals = claims.networks.filter(
      ({ network, owner }) => network === name && hasPrefix(name, owner.project),
    );
    if (rivals.some(({ owner }) => owner.project === project)) continue;
    if (rivals.some(({ owner }) => owner.isConfined))
      throw invalid(
        spec,
        "networks",
        `${spec.name} cannot have the network ${name}: a deployer uses that name in another project; rename it, or declare it external to share it`,
      );
  }
}

/** Rule 3. The proxy prefers the longer path and the exact name, so the deployer's route would receive a part of the requests. */
export function assertHostsFree(versions: readonly Version[], claims: ClaimTable): void {
  const ofDeployers = claims.routes.filter(({ owner }) => owner.isInUse && owner.isConfined);
  for (const { spec } of versions)
    for (const [index, route] of (spec.routes ?? []).entries()) {
      const project = projectOf(spec.name);
      const isMoreSpecific = (other: Route): boolean =>
        other.host === route.host
          ? !route.exact && other.path.startsWith(route.path)
          : other.host.replace(/^[^.]+/, "*") === route.host;
      const rival = ofDeployers.find(
        (claim) => claim.owner.project !== project && isMoreSpecific(claim.route),
      );
      if (rival && !isServedBy(project, route, claims))
        throw invalid(
          spec,
          `routes.${index}`,
          `${spec.name} cannot have the route ${routeId(route)}: a deployer's service, ${rival.owner.service}, would keep receiving the requests for ${routeId(rival.route)}; remove that route, or pass --share-hosts`,
        );
    }
}

/** True if the owner still uses its names after a command that deploys `versions` and removes `leaving`. */
function stays(
  { service, isInUse }: Owner,
  versions: readonly Version[],
  leaving: readonly string[],
): boolean {
  return isInUse && !leaving.includes(service) && !versions.some(({ spec }) => spec.name === service);
}

/** Rule 4. */
export function assertPortsFree(
  versions: readonly Version[],
  agentPorts: readonly number[],
  claims: ClaimTable,
  leaving: readonly string[] = [],
): void {
  const reserved = [...agentPorts.map((port) => `${port}/tcp`), ...networkPorts];
  const published = claims.ports.filter(({ owner, isPublished }) => isPublished && owner.isInUse);
  for (const version of versions) {
    const { spec } = version;
    const own = [...publishedPortsOf(spec), ...hostPortsOf(version)].find(
      (port) => reserved.includes(port) || (version.network === "host" && hostNetworkPorts.includes(port)),
    );
    if (own)
      throw invalid(
        spec,
        spec.publish.length > 0 ? "publish" : "health",
        `${spec.name} cannot use port ${own}: it is reserved for the agent; choose another port`,
      );
    const held = published.filter(({ owner }) => owner.service === spec.name).map(({ port }) => port);
    const wanted = publishedPortsOf(spec).filter((port) => !held.includes(port));
    const rival = published.find(
      ({ port, owner }) => wanted.includes(port) && stays(owner, versions, leaving),
    );
    if (rival)
      throw invalid(
        spec,
        "publish",
        `${spec.name} cannot publish port ${rival.port}: the service ${rival.owner.service} publishes it; choose another port, or remove that service`,
      );
  }
}

/** Rule 4. */
export function assertRoutesFree(
  versions: readonly Version[],
  claims: ClaimTable,
  leaving: readonly string[] = [],
): void {
  const routes = claims.routes.filter(({ owner }) => stays(owner, versions, leaving));
  const owners = new Map(routes.map(({ route, owner }) => [routeId(route), owner.service]));
  const publisher = versions.find(ingressPortOf);
  const rival = claims.ports.find(
    ({ port, owner }) => ingressPorts.includes(port) && stays(owner, versions, leaving),
  );
  const service = publisher?.spec.name ?? rival?.owner.service;
  const port = publisher ? ingressPortOf(publisher) : rival?.port;
  const hasRoutes = publisher ? publisher.spec.routes : routes.some(({ owner }) => owner === rival?.owner);
  for (const { spec } of versions)
    for (const [index, route] of (spec.routes ?? []).entries()) {
      const id = routeId(route);
      const refuse = (cause: string): Error =>
        invalid(spec, `routes.${index}`, `${spec.name} cannot have the route ${id}: ${cause}`);
      if (owners.has(id))
        throw refuse(`the service ${owners.get(id)} has it; choose another name or path, or remove it there`);
      if (owners.size >= routeLimits.perCluster)
        throw refuse(`the cluster has reached its limit of ${routeLimits.perCluster} routes`);
      if (port && !isBlock(route))
        throw refuse(
          `routes need ports 80 and 443, and ${service} uses port ${port}; ${hasRoutes ? "remove that published port, because the route already leads to the service" : "give it a route or another port instead"}`,
        );
      owners.set(id, spec.name);
    }
  const served = routes.find(({ route }) => !isBlock(route));
  if (publisher && served)
    throw invalid(
      publisher.spec,
      "publish",
      `${service} cannot use port ${port}: it serves routes, such as ${routeId(served.route)} of ${served.owner.service}; use Route= or another port, or remove all routes (for those from labels, run agent ingress set --ignore-labels and deploy again)`,
    );
}
