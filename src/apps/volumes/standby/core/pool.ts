/** What the leader knows of a pool, and which snapshots it keeps there. */
import { type Snapshot, sortedSnapshots } from "../../../replicas/core/pool-layout.ts";
import { isSameName, type Volume, type VolumeName } from "../../../spec/volumes.ts";

export interface PooledDirectory extends VolumeName {
  readonly generation: number;
}

export interface PoolReport {
  /** Why this host cannot have a pool. */
  readonly problem: string | null;
  /** What a pool may still take of the host's disk. */
  readonly spareBytes: number;
  /** 0 without a pool. */
  readonly sizeBytes: number;
  readonly freeBytes: number;
  /** The complete ones. */
  readonly snapshots: readonly string[];
  /** The manifest of the newest snapshot. */
  readonly directories: readonly PooledDirectory[];
  /** The time since the primary was known to have nothing newer than that snapshot. A reboot makes it unknown. */
  readonly ageMs: number | null;
  readonly uptimeMs: number;
}

export const poolLimits = { snapshots: 1000, directories: 1000 } as const;

const minuteMs = 60_000;
const hourMs = 3_600_000;
/** Below this share of free space, snapshots give way. Below `warning`, they have, and the user must act. */
const freeShare = { snapshots: 0.15, warning: 0.1 } as const;

export function newestOf({ snapshots }: Pick<PoolReport, "snapshots">): Snapshot | undefined {
  return sortedSnapshots(snapshots).at(-1);
}

/** Whether the newest snapshot has every write that `confirmed` had. A primary may be lost between a transfer and its confirmation. */
export function covers(snapshots: readonly string[], confirmed: string): boolean {
  const newest = newestOf({ snapshots })?.name;
  return newest !== undefined && newestOf({ snapshots: [confirmed, newest] })?.name === newest;
}

/** The snapshot that shows the data as it was at `time`. */
export function snapshotAt(snapshots: readonly string[], time: number): Snapshot | undefined {
  return sortedSnapshots(snapshots)
    .sort((a, b) => a.time - b.time)
    .findLast((each) => each.time <= time);
}

/** Without those of an earlier volume with the same name. */
export function snapshotsOfVolume({ snapshots }: PoolReport, { createdAt }: Volume): string[] {
  return sortedSnapshots(snapshots).flatMap(({ name, time }) => (time >= createdAt ? name : []));
}

export function isLowOnSpace({ freeBytes, sizeBytes }: PoolReport): boolean {
  return freeBytes < sizeBytes * freeShare.warning;
}

/** The volumes with data that the newest snapshot lacks, or has only from before an import, a restore or a failover. */
export function outdatedIn({ directories }: PoolReport, volumes: readonly Volume[]): Volume[] {
  return volumes.filter(
    (volume) =>
      volume.hasData &&
      !directories.some((each) => isSameName(each, volume) && each.generation === volume.generation),
  );
}

export interface Retention {
  readonly wallMs: number;
  /** The creation of the oldest volume. Earlier snapshots have only volumes that were removed. */
  readonly since: number;
  /** The times of deploys. */
  readonly deploys: readonly number[];
  /** They are being read, or are the base of the next transfer. */
  readonly needed: readonly string[];
}

/**
 * The snapshots to delete. A pool keeps the state at each full minute of the last hour, at each full hour of the last day, and at each
 * deploy. An idle project takes no snapshots, so one may stand for many of these times. The newest always stays.
 */
export function expiredSnapshots(
  report: PoolReport,
  { wallMs, since, deploys, needed }: Retention,
): string[] {
  const marks = (count: number, ms: number): number[] =>
    Array.from({ length: count + 1 }, (_, index) => wallMs - (wallMs % ms) - index * ms);
  const byTime = sortedSnapshots(report.snapshots).sort((a, b) => a.time - b.time);
  const wanted = new Set(
    [...marks(60, minuteMs), ...marks(24, hourMs), ...deploys].map((mark) =>
      byTime.findLast(({ time }) => time <= mark),
    ),
  );
  const newest = newestOf(report)?.name;
  const spare = byTime.filter(({ name }) => name !== newest && !needed.includes(name));
  const kept = spare.filter((each) => wanted.has(each) && each.time >= since);
  // btrfs frees their space in the background, so the rest may not have to go.
  const yielding = report.freeBytes < report.sizeBytes * freeShare.snapshots ? Math.ceil(kept.length / 4) : 0;
  return spare.filter((each) => !kept.slice(yielding).includes(each)).map(({ name }) => name);
}
