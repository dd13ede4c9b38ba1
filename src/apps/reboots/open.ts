/** Connects reboots to the API and the leader, and reboots this host when an operation orders that. */
import { serveRoutes } from "../../api/serve-routes.ts";
import { messageOf } from "../../base/errors.ts";
import { Commands } from "../../host/command/commands.ts";
import { recordIn } from "../../records/core/record.ts";
import { incarnationOf } from "../../units/shell/incarnation.ts";
import { type Operation, operationKeyPrefix } from "../operations/core/records.ts";
import type { AppsContext } from "../runtime/open.ts";
import { rebootRoutes } from "./api/routes.ts";
import { type RebootResult, windowKey } from "./core/reboot.ts";

export function openReboots({ services, units, config, machineId, logger, serve }: AppsContext): void {
  const leader = services.addTask({
    name: "reboots",
    isNeededFor: (key) => key === windowKey,
    operationKinds: ["reboot"],
    open: async (controller) =>
      new (await import("./shell/reboots.ts")).Reboots(controller, services.modules),
  });
  serve(serveRoutes(rebootRoutes, { leader }));
  const isOrder = (key: string): boolean => {
    const { kind, state, result } =
      recordIn<Operation<unknown, RebootResult>>(units.view.registry.records, key).value ?? {};
    return (
      kind === "reboot" &&
      state === "running" &&
      result?.current?.machine === machineId &&
      result.ends === incarnationOf(config.dataDir).incarnation
    );
  };
  units.view.onChange(({ records }) => {
    if (![...records].some((key) => key.startsWith(operationKeyPrefix) && isOrder(key))) return;
    logger.info({}, "rebooting this host");
    new Commands()
      .run("systemctl", ["reboot"])
      .then(({ status, errors }) => status === 0 || Promise.reject(new Error(errors)))
      .catch((error: unknown) => logger.error({ problem: messageOf(error) }, "failed to reboot"));
  });
}
