/** Gives this host its roles in the pairs of FAILOVER.md. The code is loaded with the first role. */
import { existsSync } from "node:fs";
import { messageOf } from "../../../../base/errors.ts";
import { formats } from "../../../../base/format.ts";
import { lazy } from "../../../../base/lazy.ts";
import { serveRoutes } from "../../../../host/routes/serve-routes.ts";
import { standbyIn } from "../../../replicas/driver/core/volume-gate.ts";
import type { AppsContext } from "../../../replicas/runtime/open.ts";
import { namesUnder } from "../../../rollout/controller/core/records.ts";
import type { Controller } from "../../../rollout/controller/shell/controller.ts";
import { standbyOwner } from "../../../spec/model/standby.ts";
import { volumeKeyPrefix } from "../../../spec/model/volumes.ts";
import { pairingRoutes } from "./api/pairing-routes.ts";
import type { PairingResponse } from "./core/pairing.ts";
import type { Pairs } from "./shell/pairs.ts";
import type { PeerCalls } from "./shell/peer-ports.ts";

const recordPrefix = volumeKeyPrefix + standbyOwner("");

export function openPairs(context: AppsContext, peers: () => Promise<PeerCalls>): () => Promise<Pairs> {
  const { units, runtime, services, machineId, clock, logger } = context;
  const file = `${runtime.runDirectory}-pairs.json`;
  const startedAt = clock.now();
  let controller: Controller | undefined;
  // A primary whose standby was the leader must not wait until the hosts have reported to the next one.
  services.onLead((own) => {
    controller = own;
  });
  const recordPairing = async (machine: string, request: unknown): Promise<PairingResponse> =>
    (await import("./shell/load-pairs.ts")).recordPairing(controller, machine, request);
  const pairs = lazy(async () => {
    const { loadPairs } = await import("./shell/load-pairs.ts");
    return loadPairs({ file, startedAt }, { ...context, peers: await peers(), recordPairing });
  });
  const load = (): void =>
    void pairs().catch((error: unknown) =>
      logger.error({ problem: messageOf(error) }, "failed to start leases"),
    );
  const hasRole = (project: string): boolean => {
    const { primary, standby } = standbyIn(units.view.registry, project) ?? {};
    return primary === machineId || standby === machineId;
  };
  const loadIfNeeded = (keys: Iterable<string>): void => {
    if (units.view.registry.format >= formats.pairs && namesUnder(recordPrefix, keys).some(hasRole)) load();
  };
  let { format } = units.view.registry;
  units.view.onChange(({ records }) => {
    const { registry } = units.view;
    if (!pairs.opened) loadIfNeeded(registry.format === format ? records : registry.records.keys());
    format = registry.format;
  });
  if (existsSync(file)) load();
  else loadIfNeeded(units.view.registry.records.keys());
  context.beforeDrain(async () => (await pairs.opened)?.beforeStop());
  context.scope.defer(async () => (await pairs.opened)?.close());
  context.serve(serveRoutes(pairingRoutes, { recordPairing }));
  return pairs;
}
