/**
 * The history of one host or service is a ring of fixed-size records, one per minute (docs/internals/format-usage.md). A record holds
 * its minute and a checksum, so one that is stale, damaged or from a clock that was wrong reads as a gap.
 */
import { crc32c } from "../../../base/crc32c.ts";
import { amountOf } from "./cluster.ts";
import { type HostReport, recordOf, rounded, sum, totalFigures, totalTraffic } from "./samples.ts";
import { type HistoryQuery, type SeriesName, seriesNames, type UsageHistory } from "./views.ts";

export const minuteMs = 60_000;
/** A day, and the hour by which a window that is aligned to its steps can start earlier. */
export const ringMinutes = 1500;
const checksumAt = 4 + 4 * seriesNames.length;
export const recordBytes = checksumAt + 4;

export type Point = { readonly [Name in SeriesName]?: number | null };
export type Series = UsageHistory["series"];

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
    ...totalFigures(replicasOf.get(service) ?? []),
    ...totalTraffic(routesOf.get(service) ?? []),
  });
  return {
    host: { ...host, ...totalTraffic(routes), diskUsedBytes: sum(disks.map(({ usedBytes }) => usedBytes)) },
    services: new Map([...replicasOf.keys(), ...routesOf.keys()].map((name) => [name, pointOf(name)])),
  };
}

export function offsetOf(minute: number): number {
  return (minute % ringMinutes) * recordBytes;
}

export function encodeRecord(minute: number, point: Point): Buffer {
  const record = Buffer.alloc(recordBytes);
  record.writeUInt32LE(minute);
  for (const [index, name] of seriesNames.entries())
    record.writeFloatLE(point[name] ?? Number.NaN, 4 + 4 * index);
  record.writeUInt32LE(crc32c(0, record.subarray(0, checksumAt)), checksumAt);
  return record;
}

function hasRecord(ring: Buffer, minute: number): boolean {
  const at = offsetOf(minute);
  return (
    at >= 0 &&
    at + recordBytes <= ring.length &&
    ring.readUInt32LE(at) === minute &&
    ring.readUInt32LE(at + checksumAt) === crc32c(0, ring.subarray(at, at + checksumAt))
  );
}

/**
 * The mean of each step. A minute that `hostRing` has and `ring` lacks counts as zero, because the service did not run here. A service
 * that moves within a step is therefore not counted twice in the sum over the hosts.
 */
export function seriesOf(ring: Buffer, hostRing: Buffer, { first, stepMinutes, steps }: Window): Series {
  const means = Array.from({ length: steps }, (_, step) => {
    const minutes = Array.from({ length: stepMinutes }, (_, index) => first + step * stepMinutes + index);
    const present = minutes.filter((minute) => hasRecord(ring, minute));
    const absent = minutes.filter(
      (minute) => !present.includes(minute) && hasRecord(hostRing, minute),
    ).length;
    return seriesNames.map((_, index) => {
      const values = present
        .map((minute) => ring.readFloatLE(offsetOf(minute) + 4 + 4 * index))
        .filter(Number.isFinite);
      return values.length > 0 ? rounded(sum(values)! / (values.length + absent)) : null;
    });
  });
  return recordOf(seriesNames, (_, index) => means.map((step) => step[index]!));
}

/** Also takes what another host sent. */
export function totalSeries(parts: readonly unknown[], steps: number): Series {
  return recordOf(seriesNames, (name) =>
    Array.from({ length: steps }, (_, step) =>
      sum(parts.map((part) => amountOf((part as Partial<Series> | null)?.[name]?.[step]))),
    ),
  );
}
