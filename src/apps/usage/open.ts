/** Connects the usage collector to the rest of the agent. Its code is loaded a few seconds after the start, or by the first request. */
import type { FastifyPluginAsync } from "fastify";
import type { MetricRegistry } from "../../api/ops/metric-registry.ts";
import { serveRoutes } from "../../api/serve-routes.ts";
import { usageRoutes } from "./api/routes.ts";
import { usageMetrics } from "./metrics.ts";
import { Instant } from "../../base/ids.ts";
import type { Scope } from "../../base/scope.ts";
import type { AgentConfig } from "../../config/config.ts";
import type { OpenedUsage, UsageSources } from "./shell/open.ts";

const startDelayMs = 5000;

/** Returns the routes. */
export function openUsage(
  config: AgentConfig & { readonly machineId: string },
  modules: Omit<UsageSources, "signal"> & { readonly registry: MetricRegistry; readonly scope: Scope },
): FastifyPluginAsync {
  const { registry, scope, clock } = modules;
  let opened: Promise<OpenedUsage> | undefined;
  const usage = (): Promise<OpenedUsage> =>
    (opened ??= import("./shell/open.ts").then(({ openCollector }) =>
      openCollector(config, { ...modules, signal: scope.signal }),
    ));
  // An agent that only replaces etcd or flannel keeps no history.
  const collects = config.units !== "off" || modules.security !== null;
  if (collects) {
    const timer = clock.at(
      Instant(clock.now() + startDelayMs),
      () => void usage().then(({ record }) => record()),
    );
    scope.defer(() => timer.cancel());
  }
  usageMetrics(registry, async () => (collects ? (await usage()).counters() : null));
  return serveRoutes(usageRoutes, {
    machineId: modules.security ? null : config.machineId,
    own: async () => (await usage()).own,
    cluster: async () => (await usage()).cluster,
  });
}
