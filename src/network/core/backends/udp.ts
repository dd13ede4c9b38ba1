/**
 * The udp backend (flannel.md 4.3): the agent itself carries the packets, one a datagram, between a TUN device and a UDP socket.
 * Slower than vxlan, and good where the kernel has nothing better. One route leads the whole network into the device; which host leases what
 * is the tunnel's own knowledge.
 */
import { baseOf, hostPrefix } from "../address.ts";
import { emptyState, unicastRoute } from "../kernel-state.ts";
import type { Backend } from "./backend.ts";
import { missingAddress } from "./missing-address.ts";
import { peersOf } from "./peers.ts";
import { underlayMtu } from "./underlay.ts";

export interface UdpConfig {
  readonly type: "udp";
  /** UDP port of all hosts. */
  readonly port: number;
}

const portDefault = 8285;
/** Outer IPv4 and UDP headers. */
const overhead = 28;

export const udp: Backend<UdpConfig> = {
  type: "udp",

  parse: (options) => ({ type: "udp", port: options.integer("Port", 0, 65535) || portDefault }),

  mtu: (_, host) => underlayMtu(host) - overhead,

  refusal: (_, host) =>
    host.networks.ipv6 === null
      ? missingAddress(host)
      : "udp supports only IPv4; set EnableIPv6 to false or use vxlan",

  /** Nothing: so flannel has it, and so its leases are told from others. */
  attributes: () => ({ type: "", data: { ipv4: undefined, ipv6: undefined } }),

  desired({ port }, self, leases) {
    const { external, subnets, networks, order } = self;
    const device = `flannel${order}`;
    const network = networks.ipv4!;
    return {
      ...emptyState,
      devices: [
        {
          kind: "tun",
          name: device,
          mac: null,
          mtu: underlayMtu(self) - overhead,
          local: external.addresses.ipv4!,
          port,
        },
      ],
      networks: [network],
      addresses: [{ device, prefix: hostPrefix(baseOf(subnets.ipv4!)) }],
      routes: [unicastRoute(device, network, null)],
      // Whatever backend a lease names: flannel's udp does not look at it (flannel.md 2).
      tunnelPeers: peersOf(self, leases, "ipv4", null).map(({ subnet, publicIp }) => ({
        device,
        subnet,
        address: publicIp,
      })),
    };
  },
};
