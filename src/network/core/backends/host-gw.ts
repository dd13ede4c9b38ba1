/**
 * The host-gw backend (flannel.md 4.2): no tunnel, each peer is the gateway to its subnet. Fast, and possible only where all
 * hosts are on one link, and know each other by the addresses of that link.
 */
import { families } from "../address.ts";
import { emptyState } from "../kernel-state.ts";
import type { Backend } from "./backend.ts";
import { directRoute, isOnLink } from "./direct-route.ts";
import { peersOf } from "./peers.ts";

/** There are no options. */
export interface HostGwConfig {
  readonly type: "host-gw";
}

export const hostGw: Backend<HostGwConfig> = {
  type: "host-gw",

  parse: () => ({ type: "host-gw" }),

  mtu: (_, { external }) => external.mtu,

  refusal(_, { external, publicIps }) {
    for (const family of families) {
      const [shown, own] = [publicIps[family], external.addresses[family]];
      if (shown !== null && shown !== own)
        return `host-gw requires the public IP (${shown}) to match the address of ${external.name} (${own}); remove --public-ip or use vxlan`;
    }
    return null;
  },

  attributes: () => ({ type: "host-gw", data: { ipv4: undefined, ipv6: undefined } }),

  desired(_, self, leases) {
    const { external } = self;
    const peers = families.flatMap((family) => peersOf(self, leases, family, "host-gw"));
    const near = peers.filter((peer) => isOnLink(external, peer));
    const far = peers.filter((peer) => !isOnLink(external, peer));
    return {
      ...emptyState,
      networks: families.flatMap((family) => self.networks[family] ?? []),
      external: external.name,
      routes: near.map((peer) => directRoute(external, peer)),
      problems: far.map(
        ({ subnet, publicIp }) =>
          `${subnet} is unreachable: host-gw requires host ${publicIp} to be on the same layer 2 network as ${external.name}`,
      ),
    };
  },
};
