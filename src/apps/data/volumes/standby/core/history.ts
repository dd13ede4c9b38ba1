/**
 * Which snapshots a pool keeps: the state at each full minute of the last hour, at each full hour of the last day, before each deploy,
 * and before each large change. When space runs out, the last two kinds go last.
 *
 * The time in a snapshot's name comes from a clock that does not step. The wall clock is `skewMs` ahead of it.
 */

import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import { type Snapshot, sortedSnapshots } from "../../../../replicas/driver/core/pool-layout.ts";
import { type Volume, volumeId } from "../../../../spec/model/volumes.ts";
import { newestOf, type PoolReport } from "./pool.ts";

const minuteMs = 60_000;
const hourMs = 3_600_000;
export const dayMs = 24 * hourMs;
/** Below these shares of free space, regular snapshots give way, and then the others. */
const freeShare = { regular: 0.15, marked: 0.05 } as const;
/** As shares of the pool: less than `calm` in one round is ordinary work, and more than `large` since then is a large change. */
const changeShare = { calm: 0.002, large: 0.05 } as const;

/** With their times by the wall clock, oldest first, and without those of an earlier volume with the same name. */
export function snapshotsOfVolume(
  { snapshots }: PoolReport,
  { createdAt }: Volume,
  skewMs: number,
): Snapshot[] {
  return sortedSnapshots(snapshots)
    .filter(({ time }) => time + Math.max(0, skewMs) >= createdAt)
    .map((each) => ({ ...each, time: each.time + skewMs }))
    .sort((a, b) => a.time - b.time);
}

/** As for backups, `at` includes the whole of its second, unless it is `exact`. */
export function chooseSnapshot(
  snapshots: readonly Snapshot[],
  at: number | undefined,
  exact = false,
): Snapshot | undefined {
  if (exact) return snapshots.findLast(({ time }) => time === at);
  return snapshots.findLast(({ time }) => at === undefined || time <= at - (at % 1000) + 999);
}

/** For an `exact` time. */
export function noPointText(id: string, at: number): string {
  return `${id} has no restore point of ${new Date(at).toISOString()}, which may have expired; choose another with agent volume restore-points ${id}`;
}

export function noSnapshotError(source: Volume, [oldest]: readonly Snapshot[]): Error {
  const id = volumeId(source);
  return conflict(
    oldest
      ? `${id} has no snapshot that old; its oldest is from ${new Date(oldest.time).toISOString().slice(0, 19)}Z; see agent volume restore-points ${id}`
      : `${id} has no snapshot yet; see agent volume status ${id}`,
  );
}

/** The last moment at which little was being written. */
export interface Calm {
  readonly usedBytes: number;
  /** Of its snapshot and the one before, because the change may have begun in between. */
  readonly times: readonly number[];
  readonly lastUsedBytes: number;
  readonly precedesLargeChange: boolean;
}

/** Call it with the report after each snapshot. */
export function calmAfter(before: Calm | undefined, report: PoolReport): Calm {
  const usedBytes = report.sizeBytes - report.freeBytes;
  if (before && usedBytes - before.lastUsedBytes > report.sizeBytes * changeShare.calm) {
    const precedesLargeChange = usedBytes - before.usedBytes > report.sizeBytes * changeShare.large;
    return { ...before, lastUsedBytes: usedBytes, precedesLargeChange };
  }
  const times = [before?.times.at(-1), newestOf(report)?.time].filter((time) => time !== undefined);
  return { usedBytes, times, lastUsedBytes: usedBytes, precedesLargeChange: false };
}

export interface Retention {
  readonly wallMs: number;
  readonly skewMs: number;
  /** The creation of the oldest volume. Earlier snapshots have only volumes that were removed. */
  readonly since: number;
  /** By the wall clock. */
  readonly deploys: readonly number[];
  /** See StandbyRecord. */
  readonly marks: readonly number[];
  /** They are being read, or are the base of the next transfer. */
  readonly needed: readonly string[];
  /** A user has just seen them as restore points. They stay only while there is space. */
  readonly listed?: readonly string[];
}

export interface Pruning {
  readonly names: readonly string[];
  /** Those of them that go for lack of space, with the time by the wall clock until which they would have stayed at least. */
  readonly early: readonly { readonly time: number; readonly until: number }[];
}

/** An idle project takes no snapshots, so one may stand for many times. The newest always stays. */
export function pruningOf(
  report: Pick<PoolReport, "snapshots" | "freeBytes" | "sizeBytes">,
  retention: Retention,
): Pruning {
  const { wallMs, skewMs, since, deploys, marks, needed, listed = [] } = retention;
  const byTime = sortedSnapshots(report.snapshots).sort((a, b) => a.time - b.time);
  const statesAt = (times: readonly number[]): Set<Snapshot | undefined> =>
    new Set(times.map((mark) => byTime.findLast(({ time }) => time <= mark)));
  const every = (ms: number, count: number): Set<Snapshot | undefined> =>
    statesAt(Array.from({ length: count + 1 }, (_, index) => wallMs - (wallMs % ms) - index * ms - skewMs));
  const [minutes, hours] = [every(minuteMs, 60), every(hourMs, 24)];
  // A deploy may be from before or after a step of the clock.
  const marked = statesAt([...marks, ...deploys.flatMap((time) => [time, time - skewMs])]);
  const newest = newestOf(report)?.name;
  const free = report.freeBytes / report.sizeBytes;
  const held = free < freeShare.regular ? needed : [...needed, ...listed];
  const spare = byTime.filter(({ name }) => name !== newest && !held.includes(name));
  const kept = spare.filter(
    (each) =>
      [minutes, hours, marked].some((set) => set.has(each)) && each.time + Math.max(0, skewMs) >= since,
  );
  const regular = kept.filter((each) => !marked.has(each));
  // btrfs frees their space in the background, so the rest may not have to go.
  let early = free < freeShare.regular ? regular.slice(0, Math.ceil(regular.length / 4)) : [];
  if (free < freeShare.marked && regular.length === 0) early = kept.slice(0, 1);
  return {
    names: spare.filter((each) => !kept.includes(each) || early.includes(each)).map(({ name }) => name),
    early: early.map((each) => {
      const time = each.time + skewMs;
      return {
        time,
        until: Math.max(wallMs + minuteMs, time + (hours.has(each) || marked.has(each) ? dayMs : hourMs)),
      };
    }),
  };
}
