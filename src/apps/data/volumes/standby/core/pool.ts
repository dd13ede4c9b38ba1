/** What the leader knows of a pool. */
import { type Snapshot, sortedSnapshots } from "../../../../replicas/driver/core/pool-layout.ts";
import { isSameName, type Volume, type VolumeName, volumeId } from "../../../../spec/model/volumes.ts";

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

/** Shares of free space. Below `growth` the pool grows if it can, and below `warning` the user must act. */
const freeShare = { growth: 0.25, warning: 0.1 } as const;
/** As multiples of the setting. */
const growth = { step: 0.5, max: 2 } as const;

export function newestOf({ snapshots }: Pick<PoolReport, "snapshots">): Snapshot | undefined {
  return sortedSnapshots(snapshots).at(-1);
}

/** Whether the newest snapshot has every write that `confirmed` had. A primary may be lost between a transfer and its confirmation. */
export function covers(snapshots: readonly string[], confirmed: string): boolean {
  const newest = newestOf({ snapshots })?.name;
  return newest !== undefined && newestOf({ snapshots: [confirmed, newest] })?.name === newest;
}

/** The size that a pool should have. `atLeast` lets a standby follow its primary. It takes at most half of the host's spare space. */
export function wantedSize(
  { sizeBytes, freeBytes, spareBytes }: PoolReport,
  setting: number,
  atLeast = 0,
): number {
  const isTight = sizeBytes >= setting && freeBytes < sizeBytes * freeShare.growth;
  const grown = Math.min(
    setting * growth.max,
    Math.max(atLeast, isTight ? sizeBytes + setting * growth.step : 0),
  );
  return grown > sizeBytes && grown - sizeBytes <= spareBytes / 2
    ? Math.max(setting, Math.floor(grown))
    : setting;
}

export function isLowOnSpace({ freeBytes, sizeBytes }: Pick<PoolReport, "freeBytes" | "sizeBytes">): boolean {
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

/** The volumes whose data a promotion of the newest snapshot replaces with that of an earlier generation, or with none. */
export function revertedBy({ directories }: PoolReport, volumes: readonly Volume[]): Volume[] {
  return volumes.filter((volume) => {
    const copied = directories.find((each) => isSameName(each, volume));
    return copied ? copied.generation < volume.generation : volume.hasData;
  });
}

/** What a promotion of the newest snapshot does to each volume that it does not have in its present generation. */
export function promotionWarnings(report: PoolReport, volumes: readonly Volume[]): string[] {
  const reverted = revertedBy(report, volumes);
  return [...new Set([...reverted, ...outdatedIn(report, volumes)])].map((volume) => {
    const { task, generation } = volume;
    const id = volumeId(volume);
    if (!report.directories.some((each) => isSameName(each, volume)))
      return `the copy lacks ${id}, which starts empty`;
    if (!reverted.includes(volume)) return `the copy has later data of ${id} than the store knows`;
    return task?.id === generation && ["restore", "import", "reset"].includes(task.kind)
      ? `this undoes the ${task.kind} of ${id}, because the copy is from before it`
      : `the copy has earlier data of ${id}`;
  });
}
