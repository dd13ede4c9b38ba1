/** Readings of the kernel's counters, and the rates between two of them. */
import type { DiskUsage, Figures, Limits, Traffic } from "./views.ts";

/** All but `memoryBytes` only rise, until they are reset. Null if the host cannot measure it. */
export interface Counters {
  readonly cpuSeconds: number | null;
  readonly memoryBytes: number | null;
  readonly readBytes: number | null;
  readonly writtenBytes: number | null;
  readonly receivedBytes: number | null;
  readonly sentBytes: number | null;
}

export interface ReplicaSample extends Counters, Limits {
  readonly service: string;
}

export interface RouteSample {
  readonly service: string;
  readonly requests: number;
  readonly errors: number;
  /** The sum of the times until the response headers, over `timed` requests. */
  readonly waitedMs?: number;
  readonly timed?: number;
}

export interface Sample {
  /** Monotonic, so that a step of the wall clock does not distort a rate. */
  readonly at: number;
  readonly host: Counters & Limits;
  readonly disks: readonly DiskUsage[];
  /** By unit. */
  readonly replicas: ReadonlyMap<string, ReplicaSample>;
  /** By route ID. */
  readonly routes: ReadonlyMap<string, RouteSample>;
}

/** Unlike a mean latency, which is their quotient, these add up over routes and hosts. */
export type Waiting = Readonly<Record<"waitedMsPerSecond" | "timedPerSecond", number | null>>;

/** One host's usage between two samples. It is also the response to another agent. */
export interface HostReport {
  readonly host: Figures & Limits;
  readonly disks: readonly DiskUsage[];
  readonly replicas: readonly (Figures & Limits & { readonly unit: string; readonly service: string })[];
  /** The requests that this host's proxy has served, one entry per route. */
  readonly routes: readonly (Traffic & Partial<Waiting> & { readonly service: string })[];
}

export function reportOf(before: Sample, after: Sample): HostReport {
  const seconds = (after.at - before.at) / 1000;
  /** A counter that has fallen was reset or has lost a process, so the rate is unknown. */
  const rate = (from: number | null | undefined, to: number | null, scale = 1): number | null =>
    typeof from !== "number" || to === null || to < from || seconds <= 0
      ? null
      : rounded(((to - from) * scale) / seconds);
  const figures = (from: Counters | undefined, to: Counters & Limits): Figures & Limits => ({
    cpuMillis: rate(from?.cpuSeconds, to.cpuSeconds, 1000),
    memoryBytes: to.memoryBytes,
    readBytesPerSecond: rate(from?.readBytes, to.readBytes),
    writtenBytesPerSecond: rate(from?.writtenBytes, to.writtenBytes),
    receivedBytesPerSecond: rate(from?.receivedBytes, to.receivedBytes),
    sentBytesPerSecond: rate(from?.sentBytes, to.sentBytes),
    cpuLimitMillis: to.cpuLimitMillis,
    memoryLimitBytes: to.memoryLimitBytes,
  });
  return {
    host: figures(before.host, after.host),
    disks: after.disks,
    replicas: [...after.replicas].map(([unit, replica]) => ({
      unit,
      service: replica.service,
      ...figures(before.replicas.get(unit), replica),
    })),
    routes: [...after.routes].map(([id, { service, requests, errors, waitedMs = null, timed = null }]) => ({
      service,
      requestsPerSecond: rate(before.routes.get(id)?.requests, requests),
      errorsPerSecond: rate(before.routes.get(id)?.errors, errors),
      waitedMsPerSecond: rate(before.routes.get(id)?.waitedMs, waitedMs),
      timedPerSecond: rate(before.routes.get(id)?.timed, timed),
    })),
  };
}

export function rounded(value: number): number {
  return Math.round(value * 1000) / 1000;
}

/** The sum of the known values; null if there is none. */
export function sum(values: readonly (number | null | undefined)[]): number | null {
  const known = values.filter((value) => typeof value === "number");
  return known.length > 0 ? rounded(known.reduce((total, value) => total + value)) : null;
}

export function recordOf<Name extends string, Value>(
  names: readonly Name[],
  valueFor: (name: Name, index: number) => Value,
): Record<Name, Value> {
  return Object.fromEntries(names.map((name, index) => [name, valueFor(name, index)])) as Record<Name, Value>;
}

/** The sum of each named field over the items. */
export function totalOf<Name extends string>(
  names: readonly Name[],
  items: readonly Partial<Record<Name, number | null>>[],
): Record<Name, number | null> {
  return recordOf(names, (name) => sum(items.map((item) => item[name])));
}

export function percentFull({ usedBytes, totalBytes }: DiskUsage): number {
  return totalBytes > 0 ? Math.ceil((100 * usedBytes) / totalBytes) : 0;
}
