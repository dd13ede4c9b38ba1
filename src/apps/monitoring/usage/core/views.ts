/** The JSON bodies of the usage routes. Times are milliseconds since 1970. */

export const figureNames = [
  "cpuMillis",
  "memoryBytes",
  "readBytesPerSecond",
  "writtenBytesPerSecond",
  "receivedBytesPerSecond",
  "sentBytesPerSecond",
] as const;
export const trafficNames = ["requestsPerSecond", "errorsPerSecond"] as const;
export const seriesNames = [...figureNames, ...trafficNames, "diskUsedBytes", "latencyMs"] as const;

export type SeriesName = (typeof seriesNames)[number];

/** Null where the host cannot measure a figure, such as the network of a replica that shares the host's. 1000 `cpuMillis` are one CPU. */
export type Figures = { readonly [Name in (typeof figureNames)[number]]: number | null };

/** Of HTTP routes; an error is a response with status 5xx. Null without a route. */
export type Traffic = { readonly [Name in (typeof trafficNames)[number]]: number | null };

/** Null for no limit. */
export interface Limits {
  readonly cpuLimitMillis: number | null;
  readonly memoryLimitBytes: number | null;
}

export interface DiskUsage {
  /** A directory on the file system. */
  readonly path: string;
  readonly usedBytes: number;
  /** Used plus available, as in the percentage of df(1). */
  readonly totalBytes: number;
}

export interface HostUsage extends Figures, Limits {
  readonly name: string;
  readonly machineId: string;
  readonly replicas: number;
  readonly disks: readonly DiskUsage[];
}

export interface ReplicaUsage extends Figures, Limits {
  readonly unit: string;
  readonly service: string;
  readonly host: string;
}

/** The sums over its replicas. */
export interface ServiceUsage extends Figures, Limits, Traffic {
  readonly name: string;
  readonly project: string;
  readonly replicas: number;
  /** Null if it has no volume whose size is known. */
  readonly volumeBytes: number | null;
}

export interface UnreachableHost {
  readonly host: string;
  readonly problem: string;
  /** In a history: the figures have this host until it was lost, from a server's copy. */
  readonly hasCopy?: boolean;
}

/** GET /usage. */
export interface Usage {
  readonly time: number;
  readonly hosts: readonly HostUsage[];
  readonly services: readonly ServiceUsage[];
  readonly replicas: readonly ReplicaUsage[];
  /** The figures leave these hosts out. */
  readonly unreachable: readonly UnreachableHost[];
}

/** GET /usage/history. Each series has one mean for the step that starts at each of `times`, or null where nothing was recorded. */
export interface UsageHistory {
  readonly stepMs: number;
  readonly times: readonly number[];
  readonly series: { readonly [Name in SeriesName]: readonly (number | null)[] };
  readonly unreachable: readonly UnreachableHost[];
}

/** With none of `host`, `project` and `service`, the whole cluster. */
export interface HistoryQuery {
  readonly host?: string | undefined;
  readonly project?: string | undefined;
  readonly service?: string | undefined;
  readonly rangeMs: number;
  readonly points: number;
}

export const historyLimits = { rangeSeconds: 7 * 86_400, points: 720 } as const;
