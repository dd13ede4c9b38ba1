/** How far the leader may raise the cluster's format, and the clusters in which this release must not run. */
import { highestFormat, lowestFormat } from "../../../base/format.ts";
import { type HostRelease, isTooOld, tooOldProblem } from "../../../base/previous-release/hosts.ts";
import { UpgradeError } from "./errors.ts";

/**
 * `known` has the highest format of every host, also of those that are down. An unfinished upgrade may still take any host back to the
 * previous release, which knows `lowestFormat`.
 */
export function allowedFormat(known: readonly number[], isUpgrading: boolean): number {
  return isUpgrading ? lowestFormat : Math.max(lowestFormat, Math.min(highestFormat, ...known));
}

export function laterFormatError(format: number): UpgradeError | null {
  if (format <= highestFormat) return null;
  return new UpgradeError(
    "upgrade.conflict",
    `the cluster has format ${format}, but this release supports formats up to ${highestFormat}; use a newer release`,
  );
}

/** `running` are the other hosts whose agents run now. Stopped ones do not count, so that old data opens and old snapshots restore. */
export function oldHostError(
  running: readonly (HostRelease & { readonly name: string })[],
): UpgradeError | null {
  const old = running.find(isTooOld);
  return old ? new UpgradeError("upgrade.conflict", tooOldProblem(old.name, old)) : null;
}
