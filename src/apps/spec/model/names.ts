/** Names in projects. The service `db` of the project `shop` is `db.shop`. In the default project it is just `db`. */
import { ServiceError } from "../../../cluster/records/core/service-error.ts";
import { defaultProject } from "../../../cluster/trust/core/project-patterns.ts";
import { text } from "./field.ts";

/** As long as the names that `agent secret create` accepts. */
export const secretName = text(
  /^\w[\w.-]{0,127}$/,
  'at most 128 letters, digits, ".", "-" and "_", not starting with "." or "-"',
  "db-password",
);

/** What Compose makes of a directory's name, or of `name:`. The result need not be valid here. */
export function composeNameOf(text: string): string {
  return text
    .toLowerCase()
    .replace(/[^a-z0-9_-]/g, "")
    .replace(/^[_-]+/, "");
}

/** The project that a drill starts, and removes again. */
export function drillProjectOf(operation: number): string {
  return `argosy-drill-${operation}`;
}

export function isDrillProject(project: string): boolean {
  return /^argosy-drill-\d+$/.test(project);
}

export function projectOf(service: string): string {
  return service.split(".")[1] ?? defaultProject;
}

export function localName(service: string): string {
  return service.split(".")[0]!;
}

export function fullName(name: string, project: string): string {
  return project === defaultProject ? name : `${name}.${project}`;
}

/** A name that cannot be taken for the bare name of another project's service. */
export function exactName(service: string): string {
  return `${localName(service)}.${projectOf(service)}`;
}

/** The service that a user means, or `name` itself if there is none. Throws `services.invalid` if there are several. */
export function resolveName(name: string, services: ReadonlySet<string>): string {
  if (name.endsWith(`.${defaultProject}`)) return localName(name);
  if (services.has(name) || name.includes(".")) return name;
  const matches = [...services].filter((each) => localName(each) === name).sort();
  if (matches.length <= 1) return matches[0] ?? name;
  throw new ServiceError(
    "services.invalid",
    `several projects have a service ${name}; name one of ${matches.slice(0, 10).join(", ")}`,
  );
}

/** The owner of the volumes that files declare as external. */
export const externalOwner = "external";

/** Hosts fetch the private values of a version as this secret, with the version's number. */
export const valuesSecret = ".values";

/** The internal secret whose versions are the stored files of a service. */
export function filesSecret(service: string): `.${string}` {
  return `.files-${service}`;
}
