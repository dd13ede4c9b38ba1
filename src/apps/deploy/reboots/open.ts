/** Connects reboots to the API, the leader and the status, and lets this host take its turn. */

import { lazy } from "../../../base/lazy.ts";
import { recordIn } from "../../../cluster/records/core/record.ts";
import type { StatusSource } from "../../../cluster/status/document.ts";
import { serversOf } from "../../../cluster/trust/security.ts";
import { serveRoutes } from "../../../host/routes/serve-routes.ts";
import { incarnationOf } from "../../../units/shell/incarnation.ts";
import { type Operation, operationKeyPrefix, operationsIn } from "../../rollout/operations/core/records.ts";
import { rebootCommands } from "./api/commands.ts";
import { rebootRoutes } from "./api/routes.ts";
import type { RebootContext } from "./context.ts";
import { type Turn, turnIn, windowKey } from "./core/reboot.ts";
import { withMaintenance } from "./shell/host-status.ts";

export function openReboots(context: RebootContext): { withMaintenance(status: StatusSource): StatusSource } {
  const { services, units, server, security, clock } = context;
  const leader = services.addTask({
    name: "reboots",
    isNeededFor: (key) => key === windowKey,
    operationKinds: ["reboot"],
    open: async (controller) =>
      new (await import("./shell/reboots.ts")).Reboots(controller, services.modules),
  });
  context.serve(serveRoutes(rebootRoutes, { leader }));
  awaitTurn(context);
  const mayAskLeader = server !== null || security === null;
  return {
    withMaintenance: (status) =>
      withMaintenance(status, {
        registry: () => units.view.registry,
        servers: () => serversOf(context),
        drains: async () => (mayAskLeader ? leader.send(rebootCommands.drains, { body: null }) : {}),
        clock,
      }),
  };
}

function awaitTurn(context: RebootContext): void {
  const { units, config, machineId, fatal } = context;
  const host = { machineId, incarnation: () => incarnationOf(config.dataDir).incarnation };
  const turn = (): Turn | null =>
    operationsIn(units.view.registry.records).flatMap((each) => turnIn(each, host) ?? [])[0] ?? null;
  const own = lazy(async () => (await import("./host/open.ts")).openOwnReboot(context, turn));
  const follow = (keys: Iterable<string>): void => {
    for (const key of keys) {
      if (!key.startsWith(operationKeyPrefix)) continue;
      const { value } = recordIn<Operation>(units.view.registry.records, key);
      if (value && turnIn(value, host)) own().then((reboot) => reboot.wake(), fatal);
    }
  };
  follow(units.view.registry.records.keys());
  units.view.onChange(({ records }) => follow(records));
}
