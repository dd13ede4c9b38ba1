/** The names of projects, and the patterns by which a grant names projects and domains. */

export const defaultProject = "default";

export const labelPattern = "[a-z0-9](?:[a-z0-9_-]{0,61}[a-z0-9])?";

/** `db.service` would name a unit, and `db.machines` a host. */
const reserved = /^(machines|service|container|socket|timer|path|mount|automount|target)$/;

export function isProjectName(name: string): boolean {
  return new RegExp(`^${labelPattern}$`).test(name) && !reserved.test(name);
}

/** A project's name, or the start of one followed by `*`. */
export function isProjectPattern(pattern: string): boolean {
  return pattern !== defaultProject && isProjectName(pattern.replace(/(?<=.)\*$/, "0"));
}

/** A host name in which a label may end in `*`. */
export function isDomainPattern(pattern: string): boolean {
  const isLabel = (label: string): boolean => /^(?:[a-z0-9][a-z0-9-]{0,62})?\*?$/.test(label) && label !== "";
  return pattern.length <= 253 && pattern.split(".").every(isLabel);
}
