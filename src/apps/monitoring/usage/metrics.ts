/** The metrics of this host's usage (docs/reference/metrics.md). */
import type { MetricRegistry } from "../../../host/metrics/metric-registry.ts";
import type { Counters, Sample } from "./core/samples.ts";
import type { Limits } from "./core/views.ts";

const replicasMax = 1000;

const figures: readonly (readonly [
  name: string,
  field: keyof (Counters & Limits),
  help: string,
  divisor?: number,
])[] = [
  ["cpu_seconds_total", "cpuSeconds", "CPU time used by"],
  ["cpu_limit_cores", "cpuLimitMillis", "CPUs available to", 1000],
  ["memory_bytes", "memoryBytes", "Memory used by"],
  ["memory_limit_bytes", "memoryLimitBytes", "Memory available to"],
  ["disk_read_bytes_total", "readBytes", "Bytes read from disks by"],
  ["disk_written_bytes_total", "writtenBytes", "Bytes written to disks by"],
  ["network_received_bytes_total", "receivedBytes", "Bytes received by"],
  ["network_sent_bytes_total", "sentBytes", "Bytes sent by"],
];

/** `counters` resolves with null on a host that does not collect. */
export function usageMetrics(registry: MetricRegistry, counters: () => Promise<Sample | null>): void {
  let sample: Sample | null = null;
  registry.beforeScrape(async () => {
    sample = await counters();
  });
  for (const [name, field, help, divisor = 1] of figures) {
    const type = name.endsWith("_total") ? "counter" : "gauge";
    const reading = (value: number | null | undefined, labels = {}) =>
      typeof value === "number" ? [{ labels, value: value / divisor }] : [];
    registry[type](`argosy_host_${name}`, `${help} this host.`, () => reading(sample?.host[field]));
    registry[type](`argosy_replica_${name}`, `${help} a replica on this host (up to 1000).`, () =>
      [...(sample?.replicas ?? [])]
        .slice(0, replicasMax)
        .flatMap(([unit, replica]) => reading(replica[field], { service: replica.service, unit })),
    );
  }
  const byDisk = (field: "usedBytes" | "totalBytes") =>
    (sample?.disks ?? []).map((disk) => ({ labels: { path: disk.path }, value: disk[field] }));
  registry.gauge("argosy_host_filesystem_used_bytes", "Used space of a file system.", () =>
    byDisk("usedBytes"),
  );
  registry.gauge("argosy_host_filesystem_size_bytes", "Used and available space of a file system.", () =>
    byDisk("totalBytes"),
  );
}
