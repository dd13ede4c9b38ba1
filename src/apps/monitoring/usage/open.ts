/** Connects the usage collector to the rest of the agent. Its code is loaded a few seconds after the start, or by the first request. */

import { Instant } from "../../../base/ids.ts";
import { lazy } from "../../../base/lazy.ts";
import { serveRoutes } from "../../../host/routes/serve-routes.ts";
import { usageRoutes } from "./api/routes.ts";
import { usageMetrics } from "./metrics.ts";
import type { UsageContext } from "./shell/open.ts";

const startDelayMs = 5000;

export function openUsage(context: UsageContext): void {
  const { config, machineId, security, scope, clock } = context;
  const usage = lazy(async () => (await import("./shell/open.ts")).openCollector(context));
  // An agent that only replaces etcd or flannel keeps no history.
  const collects = config.units !== "off" || security !== null;
  if (collects) {
    const timer = clock.at(
      Instant(clock.now() + startDelayMs),
      () => void usage().then(({ record }) => record()),
    );
    scope.defer(() => timer.cancel());
  }
  usageMetrics(context.metrics, async () => (collects ? (await usage()).counters() : null));
  context.serve(
    serveRoutes(usageRoutes, {
      machineId: security ? null : machineId,
      own: async () => (await usage()).own,
      cluster: async () => (await usage()).cluster,
    }),
  );
}
