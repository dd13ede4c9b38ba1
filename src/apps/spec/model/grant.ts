/** Which projects, and which names of services, secrets, volumes and images, belong to a deployer. Without a grant, all do. */

import { binarySizeText } from "../../../base/size-text.ts";
import { ServiceError, type SpecLocation } from "../../../cluster/records/core/service-error.ts";
import { defaultProject, isProjectName } from "../../../cluster/trust/core/project-patterns.ts";
import type { Budget, Grant } from "../../../host/routes/core/access.ts";
import { parseImage, pushedName, pushedRepository } from "./image.ts";
import { isDrillProject, projectOf, resolveName } from "./names.ts";

export function hasProject(grant: Grant | undefined, project: string): boolean {
  if (!grant) return true;
  // It has the data and the secrets of another project.
  if (isDrillProject(project)) return false;
  const matches = (pattern: string): boolean =>
    pattern.endsWith("*") ? project.startsWith(pattern.slice(0, -1)) : project === pattern;
  return project !== defaultProject && isProjectName(project) && grant.projects.some(matches);
}

/** The `*` of a wildcard route is matched only by a label that is `*` alone. */
export function hasDomain({ domains }: Grant, host: string): boolean {
  const labels = host.split(".");
  const fits = (label: string, index: number): boolean =>
    label.endsWith("*") ? labels[index]!.startsWith(label.slice(0, -1)) : labels[index] === label;
  const patterns = domains?.map((pattern) => pattern.split("."));
  return patterns?.some((pattern) => pattern.length === labels.length && pattern.every(fits)) ?? true;
}

/** What a grant imposes on the replicas of a version. */
export interface Restrictions {
  readonly blocksLinkLocal?: true;
  readonly lowPriority?: true;
}

export function restrictionsOf({ blocksLinkLocal, lowPriority }: Grant): Restrictions | undefined {
  if (!blocksLinkLocal && !lowPriority) return undefined;
  return { ...(blocksLinkLocal && { blocksLinkLocal }), ...(lowPriority && { lowPriority }) };
}

/** As lines of a deploy's diff. */
export function restrictionChanges(before: Restrictions = {}, after: Restrictions = {}): string[] {
  const texts = { blocksLinkLocal: "link-local addresses are blocked", lowPriority: "low priority" };
  return (Object.keys(texts) as (keyof Restrictions)[])
    .filter((field) => before[field] !== after[field])
    .map((field) => `${after[field] ? "+" : "-"} grant: ${texts[field]}`);
}

export const amountTexts: Readonly<Record<keyof Budget, (amount: number) => string>> = {
  memoryBytes: (amount) => `${binarySizeText(amount)} of memory`,
  cpuMillis: (amount) => `${amount / 1000} CPU${amount === 1000 ? "" : "s"}`,
  diskBytes: (amount) => `${binarySizeText(amount)} of disk space`,
  replicas: (amount) => `${amount} replica${amount === 1 ? "" : "s"}`,
};

export function budgetText(budget: Budget): string {
  const fields = Object.keys(amountTexts) as (keyof Budget)[];
  return fields.flatMap((field) => (budget[field] ? amountTexts[field](budget[field]) : [])).join(", ");
}

/**
 * Whether a grant may take one more of something that all share. It may hold as many as remain free, so the first grant gets up to half,
 * the next a quarter, and some are always left.
 */
export function isWithinShare({ own, all, limit }: { own: number; all: number; limit: number }): boolean {
  return own + 1 < limit - all;
}

/** Equal for credentials with the same projects. */
export function grantKey({ projects }: Grant): string {
  return projects.join();
}

export function forbidden(problem: string, at?: SpecLocation): ServiceError {
  return new ServiceError("services.forbidden", `permission denied: ${problem}`, at);
}

/** The error is the same whether or not the object exists. */
export function assertProject(grant: Grant | undefined, project: string, what: string): void {
  if (!hasProject(grant, project))
    throw forbidden(`${what} is outside the projects of these credentials (${grant?.projects.join(", ")})`);
}

export function assertDeletesData(grant: Grant | undefined): void {
  if (grant && !grant.deleteData)
    throw forbidden("deleting volumes and secrets needs credentials that were created with --delete-data");
}

/** The project of a deploy. A grant for a single project needs no name. */
export function deployProject({ projects }: Pick<Grant, "projects">, named: string | undefined): string {
  const project = named ?? (projects.length === 1 && isProjectName(projects[0]!) ? projects[0] : undefined);
  if (project !== undefined && hasProject({ projects }, project)) return project;
  const advice =
    named === undefined ? "; name the project with -p" : `, and not to ${named}; name one of those with -p`;
  throw forbidden(`these credentials deploy only to ${projects.join(", ")}${advice}`);
}

export function visibleServices(
  grant: Grant | undefined,
  services: ReadonlySet<string>,
): ReadonlySet<string> {
  return grant ? new Set([...services].filter((name) => hasProject(grant, projectOf(name)))) : services;
}

/** Like `resolveName`, as if the services of other projects did not exist. */
export function resolveGranted(
  grant: Grant | undefined,
  name: string,
  services: ReadonlySet<string>,
): string {
  const service = resolveName(name, visibleServices(grant, services));
  if (hasProject(grant, projectOf(service))) return service;
  throw new ServiceError(
    "services.not-found",
    `service ${JSON.stringify(name)} not found in ${grant?.projects.join(", ")}; run agent service list`,
  );
}

export function projectOfSecret(name: string): string {
  return /.\.([^.]+)$/.exec(name)?.[1] ?? defaultProject;
}

/** Only a full ID, such as `db.shop/data`, names a project. */
export function projectOfVolume(id: string): string {
  return /^[\w-]+\.([\w-]+)[/:]/.exec(id)?.[1] ?? defaultProject;
}

/** A pushed tag hides a registry's image of that name, so those of a project are below a name that is no registry's. */
export function projectOfRepository(repository: string): string {
  return /^([\w-]+)\.project\//.exec(repository)?.[1] ?? defaultProject;
}

export function projectOfImage(image: string): string {
  const name = parseImage(image);
  return name ? projectOfRepository(pushedRepository(name)) : defaultProject;
}

/** The name under which a deployer pushes an image that it has built. */
export function imageInProject(image: string, project: string): string {
  const name = parseImage(image);
  return name && projectOfImage(image) !== project
    ? `localhost/${project}.project/${pushedName(name)}`
    : image;
}
