/** The memory budget of an agent or a proxy, and its metrics. */

import type { Clock, Logger } from "../base/ports.ts";
import { MemoryGuard } from "../host/memory-guard.ts";
import type { MetricRegistry } from "../host/metrics/metric-registry.ts";
import { samples } from "../host/metrics/metric-text.ts";
import { grpcReceiveBytesMax } from "../store/api/transport/direct-grpc-server.ts";
import { type AgentConfig, receiveLimit } from "./config/config.ts";

export function openMemory(
  config: AgentConfig,
  modules: { readonly registry: MetricRegistry; readonly clock: Clock; readonly logger: Logger },
): MemoryGuard {
  const requestBytesMax = receiveLimit(config).receiveBytesMax ?? grpcReceiveBytesMax;
  const memory = new MemoryGuard({ limitBytes: config.memoryLimitBytes, requestBytesMax }, modules);
  memoryMetrics(modules.registry, memory);
  return memory;
}

export function memoryMetrics(registry: MetricRegistry, memory: MemoryGuard): void {
  const { limit, shares } = memory;
  registry.gauge(
    "argosy_memory_limit_bytes",
    "The memory limit, from --memory-limit, the cgroup or the machine.",
    () => limit.bytes,
  );
  registry.gauge(
    "argosy_memory_budget_bytes",
    "The share of the memory limit for clients and for the key index.",
    () => samples("share", { clients: shares.clientBytes, index: shares.indexBytes }),
  );
  registry.gauge("argosy_memory_used_bytes", "Estimated memory held for clients and by the key index.", () =>
    memory.use().map(([kind, value]) => ({ labels: { kind }, value })),
  );
  registry.counter(
    "argosy_memory_rejections_total",
    "Connections closed and requests rejected for lack of memory.",
    () => samples("reason", memory.rejections),
  );
}
