/** Service names on the command line. */
import { isProjectName } from "../../cluster/trust/core/project-patterns.ts";
import type { Arguments } from "../command.ts";
import { usageError } from "../errors.ts";

/** Accepts the name of the service's file too. */
export function serviceName(word: string): string {
  return word.replace(/\.(service|container)$/, "");
}

/** The input of a route that names a service. Throws `cli.usage`. */
export function ofService(word: string): { params: { name: string } } {
  const name = serviceName(word);
  // A URL would drop these segments and name another route.
  if (/^\.{0,2}$/.test(name)) throw usageError(`"${word}" is not a service name`);
  return { params: { name } };
}

/** Throws `cli.usage`. */
export function checkProjectName(name: string): void {
  if (!isProjectName(name))
    throw usageError(
      `"${name}" cannot be a project; use up to 63 lowercase letters, digits, "-" and "_", and neither "machines" nor a unit type such as "service"`,
    );
}

/** A service or replica of the command line, with the project of -p. Throws `cli.usage`. */
export function serviceOf(given: Arguments): string {
  return withProject(ofService(given.text("service")).params.name, given);
}

export function withProject(name: string, given: Arguments): string {
  const project = given.maybe("project");
  if (project === undefined) return name;
  checkProjectName(project);
  return name.replace(/^[\w-]+(?=@|$)/, (service) => `${service}.${project}`);
}
