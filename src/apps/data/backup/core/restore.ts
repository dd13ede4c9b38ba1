/** Decides what a restore replaces, from which backup and on which host, or why it is refused. */

import { conflict } from "../../../../cluster/records/core/service-error.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { latestSpec } from "../../../rollout/controller/core/slots/placement.ts";
import { projectOfVolume } from "../../../spec/model/grant.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { isHostPath, overlaps, type Volume, volumeId } from "../../../spec/model/volumes.ts";
import type { Choice } from "../../volumes/core/commands.ts";
import {
  assertNotTied,
  assertReachable,
  findVolume,
  groupOf,
  isLive,
  matchingVolume,
  mounts,
  placeFor,
  tiedByReaders,
  writersOf,
  writtenWith,
} from "../../volumes/core/groups.ts";
import { idsOf } from "../../volumes/core/tasks.ts";
import type { RestorePart } from "./operations.ts";
import { type FoundBackup, listedId, underPresentIds } from "./renames.ts";
import { type Backup, backupOf, chooseBackups, isoTime } from "./snapshots.ts";
import { policyOf } from "./status.ts";
import type { BackupView, RestoreRequest } from "./views.ts";

export interface RestorePlan<Source extends BackupView = BackupView> {
  /** All that the task replaces. Those without a backup in `backups` start empty. */
  readonly volumes: readonly Volume[];
  readonly to: string;
  readonly backups: readonly Source[];
  /** The replica's volumes that are not restored. */
  readonly others: readonly Volume[];
}

interface PlanRequest extends RestoreRequest {
  /** The user has asked for every lost volume, and so also for those that a reader ties to this one. */
  readonly takesTied?: boolean;
}

/** Throws ServiceError. */
export function planRestore(
  text: string,
  { at, to: host, only, takesTied }: PlanRequest,
  listed: readonly Backup[],
  cluster: Cluster,
): RestorePlan<Backup> {
  const { catalog } = cluster;
  const all = underPresentIds(listed, catalog.allVolumes()).filter(({ isExtra }) => !isExtra);
  const volume = volumeToRestore(text, all, cluster);
  const id = volumeId(volume);
  const newest = backupOf(id, all, at ?? null);
  const policy = policyOf(volume, cluster.catalog);
  // An added --at would get past the check for an unfinished restore.
  const time = at === undefined ? "" : ` --at ${isoTime(newest.time)}`;
  if (newest.kind === "dump" && typeof policy === "object" && policy.onPrimary)
    throw conflict(
      `the backup of ${id} is a dump of the primary of ${policy.service}; run agent volume restore ${id} --empty, and the other members fill it; if none has the data, run agent backup restore ${policy.service}${time} -- COMMAND (see docs/guide/high-availability.md)`,
    );
  if (newest.kind === "dump")
    throw conflict(
      `the backup of ${id} from ${isoTime(newest.time)} is the output of a backup command; load it with agent backup restore ${writersOf(volume, catalog)[0] ?? volume.owner}${time} -- COMMAND, or read it with agent backup dump ${id}`,
    );
  const files = all.filter(({ kind }) => kind === "files");
  const group = groupOf(volume, cluster.catalog);
  const hasFiles = (each: Volume): boolean =>
    (chooseBackups(all, [volumeId(each)], at ?? null) ?? chooseBackups(all, [volumeId(each)], null))?.[0]
      ?.kind === "files";
  const own = writtenWith(volume, catalog);
  // The last backup of an excluded path may be very old, and would take the others back with it.
  const isExcludedPath = (each: Volume): boolean => isHostPath(each) && policyOf(each, catalog) === "off";
  const wanted = own.filter((each) => each === volume || (!only && hasFiles(each) && !isExcludedPath(each)));
  const choose = (volumes: readonly Volume[], limit: number | undefined): Backup[] => {
    const chosen = chooseBackups(files, volumes.map(volumeId), limit ?? null);
    if (chosen) return chosen;
    throw conflict(`no backup has all of ${idsOf(volumes)}; restore them one at a time with --only`);
  };
  const backups = choose(wanted, at);
  const [common] = backups;
  if (common!.time < newest.time && wanted.some((each) => each !== volume && isHostPath(each)))
    throw conflict(
      `the last backup that has all of ${idsOf(wanted)} is from ${isoTime(common!.time)}, but ${id} has a later one; pass --only for that, or --at ${isoTime(common!.time)}`,
    );
  const isLeftOut = (each: Volume): boolean => !backups.some((backup) => backup.volume === volumeId(each));
  const to = placeFor(group, host, cluster);
  if (to === volume.machine) return { volumes: wanted, to, backups, others: own.filter(isLeftOut) };
  const tied = tiedByReaders(volume, catalog).filter((each) => !isHostPath(each));
  assertNotTied(volume, takesTied ? tied.filter((each) => !hasFiles(each)) : tied, cluster, !takesTied);
  for (const each of isLive(volume.machine, cluster) ? [] : group)
    if (!own.includes(each) && isLeftOut(each) && hasFiles(each) && !isExcludedPath(each))
      backups.push(...choose(writtenWith(each, catalog).filter(hasFiles), takesTied ? at : undefined));
  const others = group.filter(isLeftOut);
  assertPathsFree(
    group.filter((each) => isHostPath(each) && !isLeftOut(each)),
    to,
    cluster,
  );
  if (others.length > 0 && isLive(volume.machine, cluster))
    throw conflict(
      `${id} must stay with ${idsOf(others)}; restore it in place, then use agent volume move ${id}`,
    );
  // A host path goes along as a record. Its replica waits until the user has put the directory on the new host.
  const lost = others.filter((each) => each.hasData && !isHostPath(each));
  if (lost.length > 0 && !only)
    throw conflict(
      `${idsOf(lost)} cannot be restored along with ${id}; agent volume restore ${id} --only starts the replica's other volumes empty`,
    );
  return { volumes: group, to, backups, others };
}

/** A restored host path must not displace the files of another service on its new host. */
function assertPathsFree(paths: readonly Volume[], machine: string, { catalog }: Cluster): void {
  for (const path of paths) {
    const other = catalog
      .allVolumes()
      .find((each) => each.machine === machine && each.hasData && isHostPath(each) && overlaps(each, path));
    if (other)
      throw conflict(
        `${volumeId(path)} would replace the files of ${volumeId(other)} on ${other.host}; choose another host with --to`,
      );
  }
}

/** Fills the volume from a backup of `from`. The replica's other volumes get those of the same names in that project. Throws ServiceError. */
export function planRestoreFrom(
  text: string,
  { from, at, only }: RestoreRequest & { readonly from: string },
  listed: readonly Backup[],
  cluster: Cluster,
): RestorePlan {
  const { catalog } = cluster;
  const all = underPresentIds(listed, catalog.allVolumes()).filter(({ isExtra }) => !isExtra);
  const volume = findVolume(text, catalog);
  const known = matchingVolume(from, catalog);
  const source = known ? volumeId(known) : (listedId(from, all) ?? volumeId(findVolume(from, catalog)));
  if (source === volumeId(volume)) return planRestore(text, { at, only }, listed, cluster);
  if (isHostPath(volume)) throw conflict(`${volumeId(volume)} is a host path; restore into a named volume`);
  assertReachable(volume.machine, volume.host, cluster);
  if (!all.some((each) => each.volume === source))
    throw conflict(`${source} has no backup; see agent backup list`);
  const newest = backupOf(source, all, at ?? null);
  if (newest.kind === "dump")
    throw conflict(
      `the backup of ${source} from ${isoTime(newest.time)} is the output of a backup command; read it with agent backup dump ${source} --at ${isoTime(newest.time)}`,
    );
  const project = projectOfVolume(source);
  const together = all.filter(
    (each) => each.time === newest.time && each.kind === "files" && projectOfVolume(each.volume) === project,
  );
  const backupFor = (each: Volume): Backup | undefined => {
    if (each === volume) return newest;
    if (only || isHostPath(each) || project === projectOf(volume.owner)) return undefined;
    const [namesake, second] = together.filter(
      (backup) => !backup.volume.includes(":") && nameInBackup(backup.volume) === each.name,
    );
    return second ? undefined : namesake;
  };
  const own = writtenWith(volume, catalog);
  const volumes = own.filter(backupFor);
  const backups = volumes.map((each) => ({
    ...backupFor(each)!,
    volume: volumeId(each),
    backupOf: backupFor(each)!.volume,
  }));
  return { volumes, to: volume.machine, backups, others: own.filter((each) => !volumes.includes(each)) };
}

/** The directory in a backup of the volume with this ID: `data` for `db.shop/data@2`. */
export function nameInBackup(id: string): string {
  return id.slice(id.lastIndexOf("/") + 1).replace(/@\d+$/, "");
}

/** `text` may be an ID that the volume had before it was removed and created again. Throws ServiceError. */
function volumeToRestore(text: string, backups: readonly FoundBackup[], cluster: Cluster): Volume {
  const known = matchingVolume(text, cluster.catalog);
  if (known) return known;
  const id = listedId(text, backups);
  const successor = cluster.catalog.allVolumes().find((volume) => volumeId(volume) === id);
  if (successor) return successor;
  assertNotRemoved(id, cluster);
  return findVolume(text, cluster.catalog);
}

/** A backup can only replace an existing volume, so the error says how to create this one again. */
function assertNotRemoved(id: string | undefined, { catalog }: Cluster): void {
  const [, owner, name, instance = "1"] = /^([^/]+)\/([^@]+)(?:@(\d+))?$/.exec(id ?? "") ?? [];
  if (!owner || !name) return;
  const spec = latestSpec(owner, catalog);
  const step =
    spec && spec.replicas !== "all" && mounts(spec, { owner, name })
      ? `run agent service scale ${owner} ${Math.max(Number(instance), spec.replicas + 1)}`
      : `deploy a file in which ${owner} mounts ${name}`;
  throw conflict(
    `${id} has backups, but was removed; ${step}, which creates it empty, and then run agent volume restore ${id}`,
  );
}

/** A volume counts as lost, or not, by what the user saw. */
export function assertHostUnchanged(volume: Volume, wasLive: boolean, cluster: Cluster): void {
  if (isLive(volume.machine, cluster) === wasLive) return;
  const id = volumeId(volume);
  throw conflict(
    `${id} was not restored, because ${volume.host} ${wasLive ? "stopped responding" : "responds again"}; see agent volume status ${id}`,
  );
}

/** A further attempt replaces the same data on the same host as the first, or nothing. Throws ServiceError. */
export function chooseAgain({ task, to, generations, wasLive }: RestorePart, cluster: Cluster): Choice {
  const { catalog } = cluster;
  const volumes = task!.volumes.map((id) => findVolume(id, catalog));
  const moves = volumes[0]!.machine !== to;
  const isReplaced = volumes.some(({ generation }, index) => generation !== generations[index]);
  if (isReplaced || (moves && groupOf(volumes[0]!, catalog).length !== volumes.length))
    throw conflict("the leader changed, and another command has changed the volumes; see agent volume list");
  if (!wasLive) assertHostUnchanged(volumes[0]!, wasLive, cluster);
  return { volumes, to };
}

export function usingText({ volume, time, snapshot, snapshotOf, backupOf: source }: BackupView): string {
  if (snapshotOf)
    return `${volume}: using the snapshot of ${snapshotOf === volume ? "" : `${snapshotOf} from `}${isoTime(time)}`;
  return `${volume}: using the backup of ${source ? `${source} from ` : ""}${isoTime(time)} (snapshot ${snapshot.slice(0, 8)})`;
}

export function planLines({ backups, others, volumes }: RestorePlan, host: string): string[] {
  const fateOf = (other: Volume): string => {
    if (!volumes.includes(other)) return "not restored, and left as it is";
    return isHostPath(other) ? `has no backup; copy it to ${host} yourself` : "starts empty";
  };
  const pooled = volumes.find(({ subvolume }) => subvolume);
  const warnings =
    pooled && backups.some((each) => !each.snapshotOf && !each.backupOf)
      ? [
          `warning: this restores a backup, not a snapshot; agent volume restore-points ${volumeId(pooled)} lists both`,
        ]
      : [];
  return [
    ...warnings,
    ...backups.map(usingText),
    ...volumes
      .filter((each) => isHostPath(each) && !others.includes(each))
      .map((each) => `${volumeId(each)}: its present files on ${host} are kept as .*argosy-before-restore-*`),
    ...others.map((other) => `${volumeId(other)}: ${fateOf(other)}`),
  ];
}
