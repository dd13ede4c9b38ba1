/** The flags of maintenance and monitoring (etcd.md 15.2, 17.9, 17.11). */

import { serverVersion } from "../api/ops/version.ts";
import { longDurations, type RunFlags, read } from "./flags.ts";
import { type ListenAddress, listenAddresses, urls } from "./urls.ts";
import { ConfigError, duration } from "./values.ts";

export interface MaintenanceConfig {
  /** Null: the store is compacted only when somebody asks. */
  readonly autoCompaction: AutoCompactionPolicy | null;
  readonly initialCorruptCheck: boolean;
  /** How often the leader compares the members' data; 0: never. */
  readonly corruptCheckMs: number;
  /** How often the leader looks for a compaction to compare at; 0: never. */
  readonly compactHashCheckMs: number;
}

/** Throws ConfigError. */
export function parseMaintenance(flags: RunFlags): MaintenanceConfig {
  const compactHashCheckMs = read(flags, "compact-hash-check-time");
  return {
    autoCompaction: parseAutoCompaction(flags),
    initialCorruptCheck: read(flags, "initial-corrupt-check"),
    corruptCheckMs: read(flags, "corrupt-check-time"),
    compactHashCheckMs: read(flags, "compact-hash-check-enabled") ? compactHashCheckMs : 0,
  };
}

/** `--metrics` and `--listen-metrics-urls`. Throws ConfigError. */
export function parseMetrics(flags: RunFlags): { extensive: boolean; listen: ListenAddress[] } {
  const listen = flags["listen-metrics-urls"];
  return {
    extensive: read(flags, "metrics") === "extensive",
    listen: listen ? listenAddresses("listen-metrics-urls", urls("listen-metrics-urls", listen)) : [],
  };
}

/** Throws ConfigError. */
export function parseEtcdVersion(flags: RunFlags): string {
  const version = read(flags, "reported-etcd-version");
  if (/^[1-9]\d{0,3}(\.(0|[1-9]\d{0,3})){2}$/.test(version)) return version;
  throw new ConfigError("reported-etcd-version", `"${version}" is not a version such as ${serverVersion}`);
}

const retention = "auto-compaction-retention";

function parseAutoCompaction(flags: RunFlags): AutoCompactionPolicy | null {
  const mode = read(flags, "auto-compaction-mode");
  const text = read(flags, retention);
  const isNumber = /^\d+$/.test(text);
  if (isNumber && Number(text) === 0) return null;
  if (mode === "revision") {
    if (isNumber && Number.isSafeInteger(Number(text))) return { mode, keep: Number(text) };
    throw new ConfigError(retention, `"${text}" is not a number of revisions to keep`);
  }
  const periodMs = duration(0, longDurations).parse(retention, isNumber ? `${text}h` : text);
  return periodMs === 0 ? null : { mode, periodMs };
}

/** What `--auto-compaction-mode` and `--auto-compaction-retention` come to. */
export type AutoCompactionPolicy =
  | { readonly mode: "periodic"; readonly periodMs: number }
  | { readonly mode: "revision"; readonly keep: number };
