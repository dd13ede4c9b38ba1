/**
 * Keeps a deployer within its projects. Each function throws ServiceError, with a text that names nothing of another project.
 *
 * 1. A deployer starts, changes and enters only versions within the baseline (spec/baseline.ts).
 * 2. Any other service is protected. Its volumes, pod, secrets and image are too, because their contents could control it.
 *    So are the secrets and images of the ingress and of backups.
 * 3. Host names, ports and networks belong to the project that has them first. A project keeps those that an operator gave it.
 */

import type { Grant } from "../../../api/core/access.ts";
import type { Application } from "../../spec/application.ts";
import { type Violation, violationOf } from "../../spec/baseline.ts";
import { assertProject, forbidden, projectOfRepository } from "../../spec/grant.ts";
import { parseImage, pushedRepository } from "../../spec/image.ts";
import { ingressFlagOfSecret } from "../../spec/ingress.ts";
import { projectOf } from "../../spec/names.ts";
import { hostsOverlap, isProxyImage } from "../../spec/proxy-labels.ts";
import { type Route, routeId } from "../../spec/route.ts";
import { type ServiceSpec, secretNamesOf } from "../../spec/spec.ts";
import { isSameName, nameOfMount } from "../../spec/volumes.ts";
import type { Catalog } from "./catalog.ts";
import { invalid } from "./guards.ts";
import { prunedVersions } from "./project-record.ts";
import { type ProjectDeploy, selectionOf } from "./projects.ts";
import type { Version } from "./records.ts";
import { ingressPortOf, otherVersions } from "./routes.ts";
import { changesStandby } from "./standby.ts";
import { hostPortsOf, publishedPortsOf } from "./template.ts";
import type { Edit } from "./writes.ts";

type Running = Pick<Version, "spec" | "network">;

const firstUnprivilegedPort = 1024;

function violationIn({ spec, network }: Running, { registry }: Catalog): Violation | undefined {
  const ofIngress = secretNamesOf(spec).find((name) => ingressFlagOfSecret(name, registry.records));
  return (
    violationOf({ ...spec, network }) ??
    (ofIngress ? { field: "secrets", what: `the ingress's secret ${ofIngress}` } : undefined)
  );
}

/** Those that run, or that a cancelled rollout or a one-off replica would start. */
function activeVersions(name: string, catalog: Catalog): number[] {
  const { stable, target, rollout } = catalog.state(name) ?? {};
  const numbers = new Set([
    stable?.version,
    stable && rollout?.phase === "rolled-back" ? undefined : target?.version,
    ...catalog.unitsOf(name).map(({ requirements }) => requirements.replica?.version),
  ]);
  return [...numbers].filter((each) => each !== undefined);
}

function isUsedByProtected(project: string, catalog: Catalog, uses: (spec: ServiceSpec) => boolean): boolean {
  return catalog
    .states()
    .flatMap(({ name }) => activeVersions(name, catalog).flatMap((each) => catalog.version(name, each) ?? []))
    .some(
      (version) =>
        uses(version.spec) && (projectOf(version.spec.name) !== project || violationIn(version, catalog)),
    );
}

function sharedWithProtected({ name, pod, volumes }: ServiceSpec, catalog: Catalog): Violation | undefined {
  const shares = (other: ServiceSpec): boolean =>
    (pod !== undefined && other.pod === pod) ||
    other.volumes.some((theirs) =>
      volumes.some((own) => isSameName(nameOfMount(name, own), nameOfMount(other.name, theirs))),
    );
  return (pod || volumes.length > 0) && isUsedByProtected(projectOf(name), catalog, shares)
    ? { field: "volumes", what: "a volume or pod of a service that only an operator may change" }
    : undefined;
}

export function assertAllowed(version: Running, catalog: Catalog): void {
  const service = version.spec.name;
  const violation = violationIn(version, catalog) ?? sharedWithProtected(version.spec, catalog);
  if (violation)
    throw forbidden(`${service} uses ${violation.what}, which needs the operator role`, {
      service,
      field: violation.field,
    });
}

export function assertUnprotected(name: string, catalog: Catalog, advice = ""): void {
  for (const number of activeVersions(name, catalog)) {
    const version = catalog.version(name, number);
    const what = version
      ? (violationIn(version, catalog) ?? sharedWithProtected(version.spec, catalog))?.what
      : "unknown settings";
    if (what)
      throw forbidden(
        `version ${number} of ${name} uses ${what}, so only an operator may change or enter it${advice}`,
      );
  }
}

/** Comes before the checks for all callers, whose errors and notes name the services of other projects. */
export function assertDeployAllowed(deploy: ProjectDeploy, application: Application, catalog: Catalog): void {
  const selection = selectionOf(deploy, application, catalog);
  for (const spec of deploy.specs.filter(({ name }) => selection?.has(name) ?? true)) {
    assertUnprotected(spec.name, catalog, "; name the other services with --service");
    assertClaimsFree(spec, catalog, application.labelRoutes);
  }
  // The ports and routes of pruned services count as free.
  for (const name of application.prune ? deploy.orphans : []) assertUnprotected(name, catalog);
}

/** The last check of every command, on what it is about to write. */
export function assertEditAllowed({ state, version }: Edit, grant: Grant, catalog: Catalog): void {
  assertProject(grant, projectOf(state.name), "a service of the same rollout");
  assertUnprotected(state.name, catalog);
  const target = version ?? catalog.version(state.name, state.target.version);
  if (!target || state.removing) return;
  assertAllowed(target, catalog);
  const isNewTarget = state.target.version !== catalog.state(state.name)?.target.version;
  if (isNewTarget && changesStandby(target.spec, catalog))
    throw forbidden(`that would change the standby of ${state.name}, which needs the operator role`);
  assertClaimsFree(target.spec, catalog);
}

export function assertSecretUnprotected(secret: string, project: string, catalog: Catalog): void {
  if (ingressFlagOfSecret(secret, catalog.registry.records))
    throw forbidden(`the secret ${secret} is used by the ingress, so only an operator may change it`);
  if (isUsedByProtected(project, catalog, (spec) => secretNamesOf(spec).includes(secret)))
    throw forbidden(`the secret ${secret} is used by a service that only an operator may change`);
}

/** `toolImages` are those that the agents themselves run. */
export function assertRepositoryUnprotected(
  repository: string,
  toolImages: readonly string[],
  catalog: Catalog,
): void {
  const isInRepository = (image: string | undefined): boolean => {
    const name = image ? parseImage(image) : null;
    return name !== null && pushedRepository(name) === repository;
  };
  if (toolImages.some(isInRepository))
    throw forbidden(
      `the image ${repository} is used by the ingress or by backups, so only an operator may change it`,
    );
  if (
    isUsedByProtected(projectOfRepository(repository), catalog, (spec) =>
      isInRepository(spec.container?.image),
    )
  )
    throw forbidden(`the image ${repository} is used by a service that only an operator may change`);
}

/** The registry logins serve a project only for repositories that it already pulls from. For a private one, that takes an operator's deploy. */
export function pullsFrom(image: string, project: string, catalog: Catalog): boolean {
  const wanted = parseImage(image);
  return otherVersions([], catalog).some(({ spec, image: pin }) => {
    const name =
      projectOf(spec.name) === project && pin?.source === "registry" && parseImage(spec.container!.image);
    return name && name.registry === wanted?.registry && name.repository === wanted.repository;
  });
}

export function assertClaimsFree(
  spec: ServiceSpec,
  catalog: Catalog,
  labelRoutes: Application["labelRoutes"] = [],
): void {
  const { own = [], foreign = [] } = Object.groupBy(otherVersions([], catalog), (version) =>
    projectOf(version.spec.name) === projectOf(spec.name) ? "own" : "foreign",
  );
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
  }

  const routesOf = (versions: readonly Version[]): Route[] =>
    versions.flatMap((each) => each.spec.routes ?? []);
  const claimOf = (route: Route): string => `${routeId(route)} ${route.partial === true}`;
  const [served, others] = [new Set(routesOf(own).map(claimOf)), routesOf(foreign)];
  const labelled = labelRoutes.flatMap(({ routes }) => routes);
  for (const route of [...(spec.routes ?? []), ...labelled])
    if (!served.has(claimOf(route)) && others.some((other) => hostsOverlap(route, other)))
      throw refusal("routes", `have the route ${routeId(route)}: another project uses that host name`);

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
  const kept = catalog
    .states()
    .filter(hasPrefix)
    .flatMap(({ name, versions }) => versions.flatMap((each) => catalog.version(name, each) ?? []));
  const claims = [...kept, ...prunedVersions(catalog)].filter(
    ({ spec }) => hasPrefix(spec) && spec.networks?.some(({ name }) => name === network),
  );
  return Object.groupBy(claims, ({ spec }) => (projectOf(spec.name) === project ? "own" : "foreign"));
}

/** For every role: a deployer must not be able to wait on a network that an operator's project will take for its own. */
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
