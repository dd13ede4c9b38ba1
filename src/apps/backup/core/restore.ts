/** Decides what a restore replaces, from which backup and on which host, or why it is refused. */
import type { Cluster } from "../../services/core/observe.ts";
import { latestSpec } from "../../services/core/slots/placement.ts";
import { conflict } from "../../spec/errors.ts";
import { isHostPath, type Volume, volumeId, waysOut } from "../../spec/volumes.ts";
import {
  assertNotTied,
  findVolume,
  groupOf,
  isLive,
  matchingVolume,
  mounts,
  placeFor,
  tiedByReaders,
  writtenWith,
} from "../../volumes/core/groups.ts";
import { idsOf } from "../../volumes/core/tasks.ts";
import { type FoundBackup, listedId, underPresentIds } from "./renames.ts";
import { type Backup, backupOf, chooseBackups, isoTime } from "./snapshots.ts";
import { policyOf } from "./status.ts";
import type { RestoreRequest } from "./views.ts";

export interface RestorePlan {
  /** All that the task replaces. Those without a backup in `backups` start empty. */
  readonly volumes: readonly Volume[];
  readonly to: string;
  readonly backups: readonly Backup[];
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
): RestorePlan {
  const { catalog } = cluster;
  const all = underPresentIds(listed, catalog.allVolumes()).filter(({ isExtra }) => !isExtra);
  const volume = volumeToRestore(text, all, cluster);
  const id = volumeId(volume);
  if (isHostPath(volume)) throw conflict(`${id} is a host path, which is not backed up; ${waysOut(volume)}`);
  const newest = backupOf(id, all, at ?? null);
  const policy = policyOf(volume, cluster.catalog);
  if (newest.kind === "dump" && typeof policy === "object" && policy.onPrimary)
    throw conflict(
      `the backup of ${id} is a dump of the primary of ${policy.service}; run agent volume restore ${id} --empty, and the other members fill it; if none has the data, start them all empty and load the output of agent backup dump ${id} --at ${isoTime(newest.time)} (see docs/guide/high-availability.md)`,
    );
  if (newest.kind === "dump")
    throw conflict(
      `the backup of ${id} from ${isoTime(newest.time)} is the output of a backup command; start empty with agent volume restore ${id} --empty, then load the output of agent backup dump ${id} --at ${isoTime(newest.time)}`,
    );
  const files = all.filter(({ kind }) => kind === "files");
  const group = groupOf(volume, cluster.catalog);
  const hasFiles = (each: Volume): boolean =>
    (chooseBackups(all, [volumeId(each)], at ?? null) ?? chooseBackups(all, [volumeId(each)], null))?.[0]
      ?.kind === "files";
  const own = writtenWith(volume, catalog);
  const wanted = own.filter((each) => each === volume || (!only && hasFiles(each)));
  const choose = (volumes: readonly Volume[], limit: number | undefined): Backup[] => {
    const chosen = chooseBackups(files, volumes.map(volumeId), limit ?? null);
    if (chosen) return chosen;
    throw conflict(`no backup has all of ${idsOf(volumes)}; restore them one at a time with --only`);
  };
  const backups = choose(wanted, at);
  const isLeftOut = (each: Volume): boolean => !backups.some((backup) => backup.volume === volumeId(each));
  const to = placeFor(group, host, cluster);
  if (to === volume.machine) return { volumes: wanted, to, backups, others: own.filter(isLeftOut) };
  const tied = tiedByReaders(volume, catalog).filter((each) => !isHostPath(each));
  assertNotTied(volume, takesTied ? tied.filter((each) => !hasFiles(each)) : tied, cluster, !takesTied);
  for (const each of isLive(volume.machine, cluster) ? [] : group)
    if (!own.includes(each) && isLeftOut(each) && hasFiles(each))
      backups.push(...choose(writtenWith(each, catalog).filter(hasFiles), takesTied ? at : undefined));
  const others = group.filter(isLeftOut);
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

/** `text` may be an ID that the volume had before it was removed and created again. Throws ServiceError. */
export function volumeToRestore(text: string, backups: readonly FoundBackup[], cluster: Cluster): Volume {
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
