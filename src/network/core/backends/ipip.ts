/**
 * The ipip backend (flannel.md 4.4): IPv4 in IPv4, 20 bytes a packet, by one device for all peers. The gateway of each route is the
 * peer's own address, which the device takes as the address of the outer packet.
 */
import { baseOf, hostPrefix } from "../address.ts";
import { emptyState, type Route, unicastRoute } from "../kernel-state.ts";
import type { Backend } from "./backend.ts";
import { directRoute, isOnLink } from "./direct-route.ts";
import { type Peer, peersOf } from "./peers.ts";
import { underlayMtu } from "./underlay.ts";

export interface IpipConfig {
  readonly type: "ipip";
  /** Whether peers on our own link are reached without the tunnel. */
  readonly directRouting: boolean;
}

const name = "flannel.ipip";
/** The outer header. */
const overhead = 20;

export const ipip: Backend<IpipConfig> = {
  type: "ipip",

  parse: (options) => ({ type: "ipip", directRouting: options.boolean("DirectRouting", false) }),

  mtu: (_, host) => underlayMtu(host) - overhead,

  refusal: (_, { networks }) =>
    networks.ipv6 === null ? null : "ipip supports only IPv4; set EnableIPv6 to false or use vxlan",

  attributes: () => ({ type: "ipip", data: { ipv4: undefined, ipv6: undefined } }),

  desired(config, self, leases) {
    const { external } = self;
    const tunnelRoute = ({ subnet, publicIp }: Peer): Route => ({
      ...unicastRoute(name, subnet, publicIp),
      onlink: true,
    });
    return {
      ...emptyState,
      devices: [
        {
          kind: "ipip",
          name,
          mac: null,
          mtu: underlayMtu(self) - overhead,
          local: external.addresses.ipv4!,
          remote: "0.0.0.0",
        },
      ],
      networks: [self.networks.ipv4!],
      external: config.directRouting ? external.name : null,
      addresses: [{ device: name, prefix: hostPrefix(baseOf(self.subnets.ipv4!)) }],
      routes: peersOf(self, leases, "ipv4", "ipip").map((peer) =>
        config.directRouting && isOnLink(external, peer) ? directRoute(external, peer) : tunnelRoute(peer),
      ),
    };
  },
};
