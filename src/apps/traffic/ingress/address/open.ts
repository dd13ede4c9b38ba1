/** Starts the work on the ingress address when the cluster gets one. See DESIGN.md. */
import { lazy } from "../../../../base/lazy.ts";
import { TaskLoop } from "../../../../base/task-loop.ts";
import { hasIngressAddress } from "../../../../host/primary-address.ts";
import { ingressAddressKey } from "../../../spec/model/ingress.ts";
import type { AddressContext } from "./shell/open.ts";

export function openAddress(context: AddressContext): void {
  const { config, services, scope, clock, logger } = context;
  const { view } = context.units;
  const isSet = (): boolean => view.registry.records.has(ingressAddressKey);
  // A leader's task would first wait for the report of the previous leader, which may be the lost holder.
  services.onLead((controller) => {
    const lead = lazy(async () => (await import("./shell/open.ts")).leadAddress(controller, context));
    if (isSet()) void lead();
    else controller.onRecords(() => isSet() && lead());
  });
  // Another agent on this host may hold the address.
  if (config.units === "off") return;
  const step = async (): Promise<number> => {
    await (await import("./shell/open.ts")).openHostAddress(context);
    return Number.POSITIVE_INFINITY;
  };
  const open = lazy(
    async () =>
      new TaskLoop({ action: "manage the ingress address", step }, { signal: scope.signal, clock, logger }),
  );
  // The previous agent's address must be renewed even if the registry cannot be read.
  if (isSet() || hasIngressAddress()) void open();
  else view.onChange(() => isSet() && open());
}
