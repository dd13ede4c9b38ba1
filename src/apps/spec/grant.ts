/** Which projects, and which names of services, secrets, volumes and images, belong to a deployer. Without a grant, all do. */
import type { Grant } from "../../api/core/access.ts";
import { ServiceError, type SpecLocation } from "./errors.ts";
import { parseImage, pushedName, pushedRepository } from "./image.ts";
import { defaultProject, isProjectName, projectOf, resolveName } from "./names.ts";

/** A project's name, or the start of one followed by `*`. */
export function isProjectPattern(pattern: string): boolean {
  return pattern !== defaultProject && isProjectName(pattern.replace(/(?<=.)\*$/, "0"));
}

export function hasProject(grant: Grant | undefined, project: string): boolean {
  if (!grant) return true;
  const matches = (pattern: string): boolean =>
    pattern.endsWith("*") ? project.startsWith(pattern.slice(0, -1)) : project === pattern;
  return project !== defaultProject && isProjectName(project) && grant.projects.some(matches);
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
  throw forbidden(`these credentials deploy only to ${projects.join(", ")}; name the project with -p`);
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
