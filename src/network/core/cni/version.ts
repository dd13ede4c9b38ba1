/** Versions of the CNI specification that the plugin speaks, and what each of them brought. */
import { cniError } from "./errors.ts";

/** Oldest first. */
export const cniVersions = ["0.1.0", "0.2.0", "0.3.0", "0.3.1", "0.4.0", "1.0.0", "1.1.0"] as const;
export type CniVersion = (typeof cniVersions)[number];

export const newestVersion: CniVersion = "1.1.0";

/** A configuration without a version is of 0.1.0, as the specification says. Throws CniError. */
export function versionOf(value: unknown): CniVersion {
  if (value === undefined || value === "") return "0.1.0";
  const known = cniVersions.find((version) => version === value);
  if (known) return known;
  const problem = `cniVersion ${JSON.stringify(value)} is not supported`;
  throw cniError("incompatibleVersion", problem, `supported: ${cniVersions.join(", ")}`);
}

/** Whether `version` is `least` or newer. */
export function isSince(version: CniVersion, least: CniVersion): boolean {
  return cniVersions.indexOf(version) >= cniVersions.indexOf(least);
}
