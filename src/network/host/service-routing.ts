/** What the service balancer needs besides its rules: the gateway address, and a route for the virtual IPs. */
import { errno } from "../../host/errno.ts";
import { baseOf, type PrefixText } from "../core/address.ts";
import { defaultBridge } from "../core/cni/bridge-network.ts";
import type { SubnetFacts } from "../core/cni/subnet-facts.ts";
import { NetlinkError } from "./netlink/errors.ts";
import type { Libc } from "./netlink/libc.ts";
import { address, flag, zeroEnded } from "./netlink/message.ts";
import { RequestSocket } from "./netlink/request-socket.ts";
import { encodeRoute, protocolOwn, routeType } from "./netlink/route.ts";
import { unlessRefused } from "./netlink/rtnetlink.ts";
import { NETLINK_NETFILTER } from "./netlink/socket.ts";
import { ensureBridge } from "./netns/bridge.ts";
import { reconnectPorts } from "./netns/bridge-ports.ts";
import { Links } from "./netns/links.ts";

const RTA_PREFSRC = 7;
const NFT_MSG_GETTABLE = 0xa01;
const NFPROTO = { inet: 1, ip: 2 } as const;

/**
 * Routes `range` to the bridge, so that the host can connect to it without a default route, and untranslated packets stay
 * on the host. Creates the bridge unless another device, such as docker0, has the gateway address.
 * Returns the names of the ports that had to be reconnected to an existing bridge. Throws AgentError.
 */
export function ensureServiceRoute(libc: Libc, facts: SubnetFacts, range: PrefixText): string[] {
  const { subnets, networks: overlay, mtu } = facts;
  const links = new Links(libc);
  try {
    const owners = links.ownersOf(subnets[0]!);
    const other = owners.find(({ name }) => name !== defaultBridge);
    const bridge = links.find(defaultBridge);
    const hasContainers = bridge?.carries === true;
    // After a reboot, Docker may take the address later than this agent. An empty bridge must not attract its traffic.
    if (other && !hasContainers && owners.some(({ index }) => index === bridge?.index))
      for (const subnet of links.addresses(bridge!.index)) links.deleteAddress(bridge!.index, subnet);
    const network = { bridge: defaultBridge, mtu, subnets, overlay, isGateway: true, forceAddress: false };
    const { index } = other ?? ensureBridge(links, network, () => hasContainers);
    const parts = [...routeTo(index, range), address(RTA_PREFSRC, baseOf(subnets[0]!))];
    const flags = flag.CREATE | flag.REPLACE;
    using socket = new RequestSocket(libc);
    socket.change({ operation: `add route ${range}`, type: routeType.NEW, flags, parts });
    return bridge ? reconnectPorts(links, bridge) : [];
  } finally {
    links.close();
  }
}

export function removeServiceRoute(libc: Libc, range: PrefixText): void {
  using socket = new RequestSocket(libc);
  const request = { operation: `delete route ${range}`, type: routeType.DEL, flags: 0 };
  unlessRefused([errno.ESRCH], () => socket.change({ ...request, parts: routeTo(0, range) }));
}

/** Needs no nft program. False also on a kernel without nftables. */
export function hasTable(libc: Libc, { family, name }: { family: "inet" | "ip"; name: string }): boolean {
  const parts = [Buffer.from([NFPROTO[family], 0, 0, 0]), zeroEnded(1, name)];
  try {
    using socket = new RequestSocket(libc, NETLINK_NETFILTER);
    socket.change({ operation: "look up table", type: NFT_MSG_GETTABLE, flags: 0, parts });
    return true;
  } catch (error) {
    if (!(error instanceof NetlinkError)) throw error;
    return false;
  }
}

function routeTo(index: number, destination: PrefixText): Buffer[] {
  return encodeRoute(index, { destination, gateway: null, onlink: false, kind: "unicast" }, protocolOwn);
}
