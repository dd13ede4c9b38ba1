/**
 * What the process says of itself (etcd.md section 16, row 41), and of its loop (loop-delay.ts), whose delay is a metric, an
 * alarm and a bench figure from the first day.
 */
import { readdir, stat } from "node:fs/promises";
import type { Clock } from "../../../base/ports.ts";
import { residentBytes } from "../../../host/memory-limit.ts";
import type { MetricRegistry } from "../../../host/metrics/metric-registry.ts";
import type { Reading } from "../../../host/metrics/metric-text.ts";
import { ownOpenFilesMax } from "../../../host/open-files.ts";
import { loopDelayMetrics } from "./loop-delay.ts";

/** Registers the process's metrics. Returns what stops the loop measurement. */
export function processMetrics(registry: MetricRegistry, clock: Clock): () => void {
  const startedS = clock.wallMs() / 1000 - process.uptime();
  registry.counter("process_cpu_seconds_total", "User and system CPU time in seconds.", () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
  });
  registry.gauge("process_resident_memory_bytes", "Resident memory in bytes.", residentBytes);
  registry.gauge(
    "process_start_time_seconds",
    "Process start time in seconds since the Unix epoch.",
    () => startedS,
  );
  let open: number | null = null;
  let limit = ownOpenFilesMax();
  const openFilesMax = (): number => limit;
  const openFiles = (): Reading => open ?? [];
  registry.beforeScrape(async () => {
    open = await countOpenFiles().catch(() => null);
    // Without a free descriptor the limit cannot be read, and an alert needs it most.
    const current = ownOpenFilesMax();
    if (Number.isFinite(current)) limit = current;
  });
  registry.gauge("process_open_fds", "Open file descriptors.", openFiles);
  registry.gauge("process_max_fds", "Maximum number of open file descriptors.", openFilesMax);
  registry.gauge("os_fd_used", "Open file descriptors.", openFiles);
  registry.gauge("os_fd_limit", "Maximum number of open file descriptors.", openFilesMax);
  return loopDelayMetrics(registry, clock);
}

/**
 * From Linux 6.2 on the size of the directory is their number. Before, its entries are listed, in a thread of the pool: with
 * the connections of ten thousand clients that takes some 15 ms.
 */
async function countOpenFiles(): Promise<number> {
  const directory = "/proc/self/fd";
  return (await stat(directory)).size || (await readdir(directory)).length;
}
