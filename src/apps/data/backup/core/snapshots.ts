/**
 * The tags of restic snapshots, and the choice of snapshots to restore and to forget. A snapshot is written with the tag
 * `argosy-pending`. It becomes a backup when the leader has validated it and replaced that tag with `argosy`.
 */
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { Volume } from "../../../spec/model/volumes.ts";
import { volumeId } from "../../../spec/model/volumes.ts";
import type { Retention } from "./records.ts";

/** An entry of `restic snapshots --json`. */
export interface Snapshot {
  readonly id: string;
  readonly time: string;
  readonly hostname?: string;
  readonly tags?: readonly string[];
}

/** The backup of one volume, or of the store. */
export interface Backup {
  /** A volume ID, `store` or `images`. */
  readonly volume: string;
  /** The time of the data. It is the same for volumes that were backed up together. */
  readonly time: number;
  readonly kind: "files" | "dump" | "store" | "images";
  /** A dump that was saved in addition to the volume's files, and does not stand for them. */
  readonly isExtra: boolean;
  readonly snapshot: string;
  readonly host: string;
  readonly cluster: string;
  /** See `imageTag` and `bytesTag`. */
  readonly images: readonly string[];
  readonly bytes: number;
  /** Changes whenever the volume gets another directory. */
  readonly generation: string;
  /** When the volume was created. */
  readonly createdAt: number;
  /** The services that wrote to the volume. Empty in old backups. */
  readonly writers: readonly string[];
}

type Timed = Pick<Backup, "volume" | "time">;

export const pendingTag = "argosy-pending";
export const extraTag = "extra";
/** Retention counts the backups that deployers start separately, so that they cannot displace the others. */
export const deployerTag = "deployer";
const backupTag = "argosy";
/** No volume has this ID, since each contains a slash. */
export const storeId = "store";
export const imagesId = "images";
/** `nothing` stands for a path without files, because restic cannot save an empty snapshot. */
export const fileNames = { dump: "dump", store: "store.db", nothing: ".argosy-no-files" } as const;

export function kindTag(kind: Backup["kind"]): string {
  return `kind=${kind}`;
}

export function volumeTags(volume: Volume): string[] {
  return [`volume=${volumeId(volume)}`, `generation=${volume.createdAt}.${volume.generation}`];
}

export function writerTag(service: string): string {
  return `writer=${service}`;
}

/** A backup of images has this image, and a backup of the store needs it. */
export function imageTag(digest: string): string {
  return `image=${digest}`;
}

/** The size of all files in a backup of images. */
export function bytesTag(bytes: number): string {
  return `bytes=${bytes}`;
}

export function commitTags(cluster: string, time: number): string[] {
  return [backupTag, `cluster=${cluster}`, `time=${new Date(time).toISOString()}`];
}

/** Newest first. Snapshots that are pending, or were not made by Argosy, are left out. */
export function backupsOf(snapshots: readonly Snapshot[]): Backup[] {
  const backups = snapshots.flatMap(({ id, hostname = "", tags = [] }): Backup[] => {
    const values = (name: string): string[] =>
      tags.filter((tag) => tag.startsWith(`${name}=`)).map((tag) => tag.slice(name.length + 1));
    const [kind] = values("kind");
    const time = Date.parse(values("time")[0] ?? "");
    const isKnown = kind === "files" || kind === "dump" || kind === "store" || kind === "images";
    if (!tags.includes(backupTag) || !isKnown || Number.isNaN(time)) return [];
    const [cluster = "", generation] = [values("cluster")[0], values("generation").sort().join()];
    const volumes = kind === "store" || kind === "images" ? [kind] : values("volume");
    return volumes.map((volume) => ({
      volume,
      time,
      kind,
      isExtra: tags.includes(extraTag),
      snapshot: id,
      host: hostname,
      cluster,
      generation,
      createdAt: Number.parseInt(generation, 10) || 0,
      writers: values("writer"),
      images: values("image"),
      bytes: Number(values("bytes")[0]) || 0,
    }));
  });
  return backups.sort((a, b) => b.time - a.time || a.volume.localeCompare(b.volume));
}

/** The newest backup of a pushed image. */
export function backupOfImage(digest: string, backups: readonly Backup[]): Backup | undefined {
  return backups.find(({ kind, images }) => kind === "images" && images.includes(digest));
}

/** The newest backup that has all these volumes, up to the end of the second `at`. Null if there is none. */
export function chooseBackups<Entry extends Timed>(
  backups: readonly Entry[],
  volumes: readonly string[],
  at: number | null,
): Entry[] | null {
  const limit = at === null ? Number.POSITIVE_INFINITY : at - (at % 1000) + 1000;
  const candidates = backups.filter(({ volume, time }) => time < limit && volumes.includes(volume));
  for (const together of Map.groupBy(candidates, ({ time }) => time).values()) {
    const chosen = volumes.flatMap((id) => together.find(({ volume }) => volume === id) ?? []);
    if (chosen.length === volumes.length) return chosen;
  }
  return null;
}

/** The newest backup of one volume. Throws ServiceError. */
export function backupOf<Entry extends Timed>(id: string, all: readonly Entry[], at: number | null): Entry {
  const [backup] = chooseBackups(all, [id], at) ?? [];
  if (backup) return backup;
  const oldest = all.findLast(({ volume }) => volume === id);
  throw new ServiceError(
    "services.not-found",
    oldest
      ? `${id} has no backup that old; its oldest is from ${isoTime(oldest.time)}`
      : `${id} has no backup; see agent backup list, or start empty with agent volume restore ${id} --empty`,
  );
}

export function isoTime(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 19)}Z`;
}

const dayMs = 86_400_000;
/** In UTC. 1970 began on a Thursday, and weeks begin on Monday. */
const periods: Readonly<Record<keyof Retention, (time: number) => number | string>> = {
  last: (time) => time,
  hourly: (time) => Math.floor(time / 3_600_000),
  daily: (time) => Math.floor(time / dayMs),
  weekly: (time) => Math.floor((time / dayMs + 3) / 7),
  monthly: (time) => new Date(time).toISOString().slice(0, 7),
};

/**
 * The IDs of the snapshots to forget. Like restic, it counts only periods that have a backup, so the backups of a removed or lost
 * volume never expire. The last backup of each generation stays too: otherwise a volume that was started empty would push out the data
 * that it replaced. An image stays for as long as a backup of the store needs it. Call it only while no backup is running, because it
 * includes the pending snapshots.
 */
export function snapshotsToForget(snapshots: readonly Snapshot[], keep: Retention): string[] {
  const backups = backupsOf(snapshots);
  const newestOfEach = (list: readonly Backup[], keyOf: (backup: Backup) => unknown): number[] =>
    [...Map.groupBy(list, keyOf).values()].map(([newest]) => newest!.time);
  const ofDeployers = new Set(
    snapshots.filter(({ tags }) => tags?.includes(deployerTag)).map(({ id }) => id),
  );
  const rules = Object.keys(periods) as (keyof Retention)[];
  // By time, so that volumes that were backed up together stay together.
  const kept = new Set(
    [
      ...Map.groupBy(
        backups.filter(({ kind }) => kind !== "images"),
        ({ volume, isExtra, snapshot }) => `${volume} ${isExtra} ${ofDeployers.has(snapshot)}`,
      ).values(),
    ].flatMap((own) => [
      ...newestOfEach(own, ({ generation }) => generation),
      ...rules.flatMap((rule) => newestOfEach(own, ({ time }) => periods[rule](time)).slice(0, keep[rule])),
    ]),
  );
  const stores = backups.filter(({ kind, time }) => kind === "store" && kept.has(time));
  for (const digest of new Set(stores.flatMap(({ images }) => images))) {
    const backup = backupOfImage(digest, backups);
    if (backup) kept.add(backup.time);
  }
  const expired = backups.filter(({ time }) => !kept.has(time)).map(({ snapshot }) => snapshot);
  return [...new Set([...expired, ...pendingIds(snapshots)])];
}

export function pendingIds(snapshots: readonly Snapshot[]): string[] {
  return snapshots
    .filter(({ tags }) => tags?.includes(pendingTag) && !tags.includes(backupTag))
    .map(({ id }) => id);
}
