/** Opens this host's service balancer. */

import { serveRoutes } from "../../../host/routes/serve-routes.ts";
import { networkText } from "../../../network/core/cni/delegate.ts";
import type { AppsContext } from "../../replicas/runtime/open.ts";
import { addressRecordIn } from "../../spec/model/ingress.ts";
import type { OverlayHosts } from "./core/table.ts";
import { balancerRoutes } from "./routes.ts";
import { BalancerOfAgent } from "./shell/open.ts";

export function openBalancer(context: AppsContext): { balancer: BalancerOfAgent } {
  const { config, machineId, directory, units, clock, logger } = context;
  const { subnetFile } = config.network.places[0];
  const balancer = new BalancerOfAgent(
    { subnetFile, isEnabled: config.cniSocket !== null && process.geteuid?.() === 0 },
    { machineId, directory, units, clock, logger: logger.child({ module: "balancer" }) },
  );
  context.scope.defer(() => balancer.close());
  context.onOverlay((attacher, network) =>
    balancer.useOverlay(attacher, () => {
      const hosts: OverlayHosts | undefined = network.status();
      const record = addressRecordIn(units.view.registry.records);
      const publicIp = record?.settings.address;
      const own = publicIp && attacher?.addresses()?.subnets[0];
      if (!hosts || !publicIp || !own) return hosts;
      // The ingress address leads to a proxy too, so containers must not reach it masqueraded as this host.
      const subnet =
        hosts.peers.find((peer) => peer.publicIp === record.holder?.primaryIp)?.subnet ?? networkText(own);
      return { ...hosts, peers: [...hosts.peers, { publicIp, subnet }] };
    }),
  );
  context.serve(serveRoutes(balancerRoutes, { balancer, network: context.network }));
  return { balancer };
}
