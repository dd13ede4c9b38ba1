/**
 * The history of one host or service is a ring of fixed-size records, one per minute (docs/internals/format-usage.md). A record holds
 * its minute and a checksum, so one that is stale, damaged or from a clock that was wrong reads as a gap.
 */

import { crc32c } from "../../../../base/crc32c.ts";
import type { Steps } from "../../../../base/steps.ts";
import { amountOf } from "./cluster.ts";
import { type HostReport, recordOf, rounded, sum, totalOf } from "./samples.ts";
import { figureNames, type HistoryQuery, trafficNames, type UsageHistory } from "./views.ts";

export const minuteMs = 60_000;
/** In the order of a record's fields. */
export const storedNames = [
  ...figureNames,
  ...trafficNames,
  "diskUsedBytes",
  "waitedMsPerSecond",
  "timedPerSecond",
] as const;
type StoredName = (typeof storedNames)[number];

/** A week, with some time to spare, because a window that is aligned to its steps can start earlier. */
export const ringMinutes = 10_200;
export const recordBytes: number = 8 + 4 * storedNames.length;

export type Point = { readonly [Name in StoredName]?: number | null };
export type Series = Readonly<Record<StoredName, readonly (number | null)[]>>;

/** `steps` steps of `stepMinutes` each, from the minute `first`. Minutes count from 1970. */
export interface Window {
  readonly first: number;
  readonly stepMinutes: number;
  readonly steps: number;
}

/** The last step holds the last complete minute. Steps are aligned, so that a chart's earlier points stay the same when it is reloaded. */
export function windowOf(
  { rangeMs, points }: Pick<HistoryQuery, "rangeMs" | "points">,
  wallMs: number,
): Window {
  const minutes = Math.ceil(rangeMs / minuteMs);
  const stepMinutes = Math.ceil(minutes / points);
  const steps = Math.ceil(minutes / stepMinutes);
  const lastStep = Math.floor((Math.floor(wallMs / minuteMs) - 1) / stepMinutes);
  return { first: (lastStep - steps + 1) * stepMinutes, stepMinutes, steps };
}

export function pointsOf({ host, disks, replicas, routes }: HostReport): {
  host: Point;
  services: Map<string, Point>;
} {
  const replicasOf = Map.groupBy(replicas, ({ service }) => service);
  const routesOf = Map.groupBy(routes, ({ service }) => service);
  const pointOf = (service: string): Point => ({
    ...totalOf(figureNames, replicasOf.get(service) ?? []),
    ...trafficOf(routesOf.get(service) ?? []),
  });
  return {
    host: { ...host, ...trafficOf(routes), diskUsedBytes: sum(disks.map(({ usedBytes }) => usedBytes)) },
    services: new Map([...replicasOf.keys(), ...routesOf.keys()].map((name) => [name, pointOf(name)])),
  };
}

function trafficOf(routes: HostReport["routes"]): Point {
  return totalOf([...trafficNames, "waitedMsPerSecond", "timedPerSecond"], routes);
}

export function offsetOf(minute: number): number {
  return (minute % ringMinutes) * recordBytes;
}

export function encodeRecord(minute: number, point: Point): Buffer {
  const record = Buffer.alloc(recordBytes);
  record.writeUInt32LE(minute);
  for (const [index, name] of storedNames.entries())
    record.writeFloatLE(point[name] ?? Number.NaN, 4 + 4 * index);
  record.writeUInt32LE(crc32c(0, record.subarray(0, -4)), record.length - 4);
  return record;
}

function hasRecord(bytes: Buffer, minute: number): boolean {
  const at = offsetOf(minute);
  const checksumAt = at + recordBytes - 4;
  return (
    at >= 0 &&
    checksumAt + 4 <= bytes.length &&
    bytes.readUInt32LE(at) === minute &&
    bytes.readUInt32LE(checksumAt) === crc32c(0, bytes.subarray(at, checksumAt))
  );
}

/**
 * The mean of each step. A minute that only `hostRing` has counts as zero, because the
 * service did not run here. A service that moves within a step is therefore not counted twice in the sum over the hosts.
 */
export function* seriesOf(ring: Buffer, hostRing: Buffer, window: Window): Steps<Series> {
  const { first, stepMinutes, steps } = window;
  const series = recordOf(storedNames, (): (number | null)[] => []);
  for (let step = 0; step < steps; step++) {
    const totals = storedNames.map(() => ({ sum: 0, count: 0 }));
    let absent = 0;
    for (let minute = first + step * stepMinutes; minute < first + (step + 1) * stepMinutes; minute++) {
      if (!hasRecord(ring, minute)) {
        if (hasRecord(hostRing, minute)) absent++;
        continue;
      }
      for (let index = 0; index < storedNames.length; index++) {
        const value = ring.readFloatLE(offsetOf(minute) + 4 + 4 * index);
        if (!Number.isFinite(value)) continue;
        totals[index]!.sum += value;
        totals[index]!.count++;
      }
    }
    for (const [index, { sum, count }] of totals.entries())
      series[storedNames[index]!].push(count > 0 ? precise(sum / (count + absent)) : null);
    yield;
  }
  return series;
}

/** Also takes what another host sent. */
export function totalSeries(parts: readonly unknown[], steps: number): Series {
  return recordOf(storedNames, (name) =>
    Array.from({ length: steps }, (_, step) => {
      const known = parts.flatMap((part) => amountOf((part as Partial<Series> | null)?.[name]?.[step]) ?? []);
      return known.length > 0 ? precise(known.reduce((total, value) => total + value)) : null;
    }),
  );
}

/** One request in an hour must not be rounded away. */
function precise(value: number): number {
  return value < 1 ? Number(value.toPrecision(3)) : rounded(value);
}

export function withLatency({
  waitedMsPerSecond,
  timedPerSecond,
  ...series
}: Series): UsageHistory["series"] {
  const latencyMs = timedPerSecond.map((timed, step) =>
    timed ? rounded((waitedMsPerSecond[step] ?? 0) / timed) : null,
  );
  return { ...series, latencyMs };
}
