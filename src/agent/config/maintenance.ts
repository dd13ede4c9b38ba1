/** The flags of maintenance and monitoring (etcd.md 15.2, 17.9, 17.11). */

import { ConfigError } from "../../base/config-error.ts";
import { type ListenAddress, listenAddresses, urls } from "../../host/urls.ts";
import { serverVersion } from "../../store/api/ops/version.ts";
import type { AutoCompactionPolicy, MaintenanceConfig } from "../../store/server/options.ts";
import { longDurations, type RunFlags, read } from "./flags.ts";
import { duration } from "./values.ts";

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
