/** Opens this host's service balancer. */

import { serveRoutes } from "../../api/serve-routes.ts";
import type { AppsContext } from "../runtime/open.ts";
import { balancerRoutes } from "./routes.ts";
import { BalancerOfAgent } from "./shell/open.ts";

export function openBalancer(context: AppsContext): { balancer: BalancerOfAgent } {
  const { config, directory, units, clock, logger } = context;
  const { subnetFile } = config.network.places[0];
  const balancer = new BalancerOfAgent(
    { subnetFile, isEnabled: config.cniSocket !== null && process.geteuid?.() === 0 },
    { directory, units, clock, logger: logger.child({ module: "balancer" }) },
  );
  context.scope.defer(() => balancer.close());
  context.onOverlay((attacher, network) => balancer.useOverlay(attacher, () => network.status()));
  context.serve(serveRoutes(balancerRoutes, { balancer, network: context.network }));
  return { balancer };
}
