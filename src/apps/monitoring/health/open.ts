/** Starts the checks of hosts when the cluster gets its first service. See docs/internals/host-state.md. */

import { TaskLoop } from "../../../base/task-loop.ts";
import { serveRoutes } from "../../../host/routes/serve-routes.ts";
import type { NetworkModule } from "../../../network/shell/module.ts";
import { currentHostStates, type HostStates, hostStatesKey } from "../../../units/core/host-record.ts";
import type { AppsContext } from "../../replicas/runtime/open.ts";
import { recordKeys } from "../../rollout/controller/core/records.ts";
import { healthRoutes } from "./routes.ts";

export function openHealth(given: AppsContext): { hostFault(): string | null } {
  const { config, security, services, scope, clock } = given;
  const { view } = given.units;
  const logger = given.logger.child({ module: "health" });
  let overlay: NetworkModule | null = null;
  given.onOverlay((attacher, network) => {
    overlay = attacher && network;
  });
  const context = { ...given, logger, overlay: () => overlay };
  const isNeededFor = (key: string): boolean => key.startsWith(recordKeys.state("")) || key === hostStatesKey;
  const leader = services.addTask({
    name: "hosts",
    isNeededFor,
    open: async (controller) => (await import("./shell/open.ts")).leadHealth(controller, context),
  });
  given.serve(serveRoutes(healthRoutes, { leader }));

  let fault: (() => string | null) | undefined;
  let states: HostStates | undefined;
  let opening: TaskLoop | undefined;
  const step = async (): Promise<number> => {
    fault = await (await import("./shell/open.ts")).openChecks(context);
    return Number.POSITIVE_INFINITY;
  };
  const follow = (keys: Iterable<string>): void => {
    const current = currentHostStates(view.registry);
    if (current !== states) security?.useHostStates?.(current);
    states = current;
    if (!opening && config.units !== "off" && [...keys].some(isNeededFor))
      opening = new TaskLoop(
        { action: "start this host's checks", step },
        { signal: scope.signal, clock, logger },
      );
  };
  follow(view.registry.records.keys());
  view.onChange(({ records }) => follow(records));
  return { hostFault: () => fault?.() ?? null };
}
