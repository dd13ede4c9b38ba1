/** Decides whether a restore reads a snapshot in a project's pool instead of a backup, and what it then replaces. */

import { conflict } from "../../../../cluster/records/core/service-error.ts";
import type { Snapshot } from "../../../replicas/driver/core/pool-layout.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { isHostPath, type Volume, volumeId } from "../../../spec/model/volumes.ts";
import {
  assertReachable,
  findVolume,
  hasLiveStandby,
  isLive,
  machineNamed,
  matchingVolume,
  writtenWith,
} from "../../volumes/core/groups.ts";
import { chooseSnapshot, noPointText, noSnapshotError } from "../../volumes/standby/core/history.ts";
import { pooledVolumes } from "../../volumes/standby/core/project.ts";
import type { RestorePlan } from "./restore.ts";
import type { BackupView, RestoreRequest } from "./views.ts";

/** The volume whose snapshots the request may use. Throws ServiceError. */
export function snapshotSourceOf(
  text: string,
  { at, to, from, backupOnly }: RestoreRequest,
  cluster: Cluster,
): Volume | undefined {
  if (from !== undefined) {
    if (to !== undefined)
      throw conflict("--from cannot be combined with --to; restore first, then use agent volume move ID");
    const source = backupOnly ? undefined : matchingVolume(from, cluster.catalog);
    if (!source?.subvolume) return undefined;
    if (isLive(source.machine, cluster)) return source;
    throw conflict(
      `${source.host} has the snapshots of ${volumeId(source)}, and is down; pass --backup to use a backup`,
    );
  }
  const volume = at === undefined || backupOnly ? undefined : matchingVolume(text, cluster.catalog);
  if (!volume?.subvolume) return undefined;
  if (!isLive(volume.machine, cluster)) {
    if (to !== undefined || !hasLiveStandby(volume, cluster)) return undefined;
    throw conflict(
      `${volume.host} is down; run agent volume promote ${volumeId(volume)} first, or pass --to HOST to use a backup`,
    );
  }
  return to === undefined || machineNamed(to, cluster) === volume.machine ? volume : undefined;
}

/** Undefined if only a backup can serve the request. Throws ServiceError. */
export function snapshotToRestore(
  source: Volume,
  snapshots: readonly Snapshot[],
  { at, exact }: RestoreRequest,
  mayUseBackup: boolean,
): Snapshot | undefined {
  const snapshot = chooseSnapshot(snapshots, at, exact);
  if (snapshot || (mayUseBackup && !exact)) return snapshot;
  throw exact ? conflict(noPointText(volumeId(source), at!)) : noSnapshotError(source, snapshots);
}

/** Whether every volume returns to its own state in one snapshot. */
export function isOwnSnapshot(backups: readonly BackupView[]): boolean {
  const snapshot = backups[0]?.snapshot;
  return (
    snapshot !== undefined &&
    backups.every((each) => each.snapshotOf === each.volume && each.snapshot === snapshot)
  );
}

/** The replica's other volumes get the source's volumes of the same names. Throws ServiceError. */
export function planSnapshotRestore(
  text: string,
  source: Volume,
  { name: snapshot, time }: { readonly name: string; readonly time: number },
  only: boolean,
  cluster: Cluster,
): RestorePlan {
  const { catalog } = cluster;
  const volume = findVolume(text, catalog);
  if (isHostPath(volume)) throw conflict(`${volumeId(volume)} is a host path; restore into a named volume`);
  assertReachable(volume.machine, volume.host, cluster);
  const pooled = pooledVolumes(projectOf(source.owner), catalog);
  const sourceOf = (each: Volume): Volume | undefined => {
    if (each === volume) return source;
    if (only) return undefined;
    if (volumeId(source) === volumeId(volume)) return pooled.find((other) => other === each);
    const namesakes = pooled.filter(({ name }) => name === each.name);
    return projectOf(source.owner) !== projectOf(volume.owner) && namesakes.length === 1
      ? namesakes[0]
      : undefined;
  };
  const own = writtenWith(volume, catalog);
  const volumes = own.filter(sourceOf);
  const backups = volumes.map((each) => ({
    volume: volumeId(each),
    time,
    kind: "files" as const,
    snapshot,
    host: source.host,
    snapshotOf: volumeId(sourceOf(each)!),
  }));
  return { volumes, to: volume.machine, backups, others: own.filter((each) => !volumes.includes(each)) };
}
