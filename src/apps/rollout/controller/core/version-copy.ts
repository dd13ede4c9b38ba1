/** A stored version never changes, so a rollback that cannot run it as it is runs a copy. */
import type { Cluster } from "./observe.ts";
import type { Version } from "./records.ts";

/**
 * The copy has a free number. It keeps the time, which says with which other versions it may share a volume. Like any new version, it
 * inherits the limits of the last deployer.
 */
export function copyOfVersion(version: Version, cause: string, { catalog, wallMs }: Cluster): Version {
  const { unitsOf: _unitsOf, restrictions: _restrictions, ...rest } = version;
  const state = catalog.state(version.spec.name);
  const kept = catalog.keptVersions(version.spec.name);
  const { restrictions } = kept.at(-1) ?? version;
  return {
    ...rest,
    version: Math.max(version.version, (state?.versions.at(-1) ?? 0) + 1),
    copiedAt: wallMs,
    cause,
    ...(restrictions && { restrictions }),
    ...(kept.some(({ confined }) => confined) && { confined: true }),
  };
}
