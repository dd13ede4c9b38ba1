/**
 * The host-gw backend (flannel.md 4.2): no tunnel, each peer is the gateway to its subnet. Fast, and possible only where all
 * hosts are on one link, and know each other by the addresses of that link.
 */
import { families } from "../address.ts";
import { noEntries } from "../kernel-state.ts";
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
        return `host-gw needs peers to reach this host by the address of ${external.name}, ${own}, and not by ${shown}; leave --public-ip out, or use vxlan`;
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
      ...noEntries,
      devices: [],
      networks: families.flatMap((family) => self.networks[family] ?? []),
      external: external.name,
      routes: near.map((peer) => directRoute(external, peer)),
      problems: far.map(
        ({ subnet, publicIp }) =>
          `${subnet} is out of reach: its host ${publicIp} is not on the link of ${external.name}, as host-gw needs it`,
      ),
    };
  },
};
