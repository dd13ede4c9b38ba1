/**
 * Keeps a deployer within its projects. Each function throws ServiceError, with a text that names nothing of another project.
 *
 * 1. A deployer starts, changes and enters only versions within the baseline (spec/model/baseline.ts).
 * 2. Any other service is protected. Its volumes, pod, secrets and image are too, because their contents could control it.
 *    So are the secrets and images of the ingress and of backups.
 * 3. It takes no name that another project owns (claims.ts), and stays within its budget (budget.ts).
 * 4. It neither closes nor opens a network for a protected service or one of another project.
 */

import type { Grant } from "../../../../host/routes/core/access.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { type Version, withReplicas } from "../../../rollout/controller/core/records.ts";
import { changesStandby } from "../../../rollout/controller/core/standby/standby.ts";
import { otherVersions } from "../../../rollout/controller/core/traffic/routes.ts";
import type { Edit } from "../../../rollout/controller/core/writes.ts";
import { type Violation, violationOf } from "../../../spec/model/baseline.ts";
import { diffOf } from "../../../spec/model/diff.ts";
import { assertProject, forbidden, projectOfRepository } from "../../../spec/model/grant.ts";
import { parseImage, pushedRepository } from "../../../spec/model/image.ts";
import { ingressFlagOfSecret } from "../../../spec/model/ingress.ts";
import { isDrillProject, projectOf } from "../../../spec/model/names.ts";
import { withoutStartPeriodFlag } from "../../../spec/model/settings.ts";
import { type ServiceSpec, secretNamesOf } from "../../../spec/model/spec.ts";
import { isSameName, nameOfMount } from "../../../spec/model/volumes.ts";
import { assertWithinBudget } from "./budget.ts";
import { claimTableOf } from "./claim-table.ts";
import { assertClaimsFree } from "./claims.ts";
import { networkChanges } from "./network-changes.ts";
import { type ProjectDeploy, selectedSpecs } from "./projects.ts";

type Running = Pick<Version, "spec" | "network">;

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
    .filter(({ name }) => !isDrillProject(projectOf(name)))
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

/** Why only an operator may change the service; undefined if a deployer may. */
export function protectionOf(name: string, catalog: Catalog): string | undefined {
  for (const number of activeVersions(name, catalog)) {
    const version = catalog.version(name, number);
    const what = version
      ? (violationIn(version, catalog) ?? sharedWithProtected(version.spec, catalog))?.what
      : "unknown settings";
    if (what) return `version ${number} of ${name} uses ${what}, so only an operator may change or enter it`;
  }
  return undefined;
}

export function assertUnprotected(name: string, catalog: Catalog): void {
  const protection = protectionOf(name, catalog);
  if (protection) throw forbidden(protection);
}

/** A deployer's file may have a protected service as it is deployed. `spec` has its stored names. */
function assertUnchanged(spec: ServiceSpec, catalog: Catalog): void {
  const state = catalog.state(spec.name)!;
  const deployed = state.removing ? undefined : catalog.version(spec.name, state.stable?.version);
  // The number may be that of the operator's file, or that of a later scale.
  const replicas = spec.replicas === deployed?.spec.replicas ? spec.replicas : state.stable?.replicas;
  const diff = deployed && diffOf({ ...deployed.spec, replicas: replicas! }, withoutStartPeriodFlag(spec));
  if (diff?.length === 0) return;
  // The values may be passwords, and this text ends up in the logs of CI.
  const settings = [...new Set(diff?.map((line) => /^. ([^:=]*)/.exec(line)![1]))].slice(0, 5).join(", ");
  const difference = settings && `. The file differs in ${settings}`;
  throw forbidden(
    `${protectionOf(spec.name, catalog)}${difference}; let an operator deploy it with -p first, or name the other services with --service`,
  );
}

export function assertDeployAllowed(deploy: ProjectDeploy, grant: Grant, catalog: Catalog): void {
  const { labelRoutes, prune } = deploy.application;
  const claims = claimTableOf(catalog);
  for (const spec of selectedSpecs(deploy)) assertClaimsFree(spec, grant, claims, labelRoutes);
  // The ports and routes of pruned services count as free.
  for (const name of prune ? deploy.orphans : []) assertUnprotected(name, catalog);
}

/**
 * Checks a deployer's settings, and leaves out the services that its file has as an operator deployed them. `bound` are the specs with their
 * mounts bound, because a mount can get its owner from a service that is not selected.
 */
export function confineDeploy(
  deploy: ProjectDeploy,
  bound: readonly ServiceSpec[],
  catalog: Catalog,
): ProjectDeploy {
  const selection = new Map(deploy.selection ?? deploy.specs.map(({ name, replicas }) => [name, replicas]));
  const kept = bound.filter(({ name }) => selection.has(name) && protectionOf(name, catalog));
  for (const spec of kept) {
    assertUnchanged(spec, catalog);
    selection.delete(spec.name);
  }
  for (const spec of selectedSpecs({ specs: [...deploy.specs, ...bound], selection }))
    assertAllowed({ spec, network: spec.network ?? "overlay" }, catalog);
  const notes = kept.map(({ name }) => `${name} is unchanged, and stays as an operator deployed it`);
  return kept.length > 0 ? { ...deploy, selection, notes: [...deploy.notes, ...notes] } : deploy;
}

/** The last check of every command, on what it is about to write. */
export function assertEditsAllowed(edits: readonly Edit[], grant: Grant, cluster: Cluster): void {
  const { catalog } = cluster;
  const claims = claimTableOf(catalog);
  const goals = edits.flatMap(({ state, version }): Version | [] => {
    assertProject(grant, projectOf(state.name), "a service of the same rollout");
    assertUnprotected(state.name, catalog);
    const target = version ?? catalog.version(state.name, state.target.version);
    if (!target || state.removing) return [];
    assertAllowed(target, catalog);
    const before = catalog.state(state.name)?.target;
    const isNewTarget = state.target.version !== before?.version;
    if (isNewTarget && changesStandby(target.spec, catalog))
      throw forbidden(`that would change the standby of ${state.name}, which needs the operator role`);
    assertClaimsFree(target.spec, grant, claims);
    return state.target === before ? [] : withReplicas(target, state.target.replicas);
  });
  assertWithinBudget(goals, grant, cluster);
  assertNetworksUnchanged(edits, [], catalog);
}

/** Rule 4. `leaving` are services that the command removes after its edits. */
export function assertNetworksUnchanged(
  edits: readonly Edit[],
  leaving: readonly string[],
  catalog: Catalog,
): void {
  for (const { service, network, by, closes } of networkChanges(edits, leaving, catalog)) {
    if (projectOf(service) === projectOf(by) && !protectionOf(service, catalog)) continue;
    throw forbidden(
      `changing ${by} would ${closes ? "close" : "open"} the network ${network} for a service that only an operator may change; ${closes ? "use a network of another name" : "keep the network internal"}, or let an operator make the change`,
      { service: by, field: "networks" },
    );
  }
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
