/** The bridge that a host's containers hang on (flannel.md 6.3 A and C). */

import { errno } from "../../../host/errno.ts";
import { type AddressText, baseOf, familyOf, isWithin, type PrefixText } from "../../core/address.ts";
import type { BridgeNetwork } from "../../core/cni/bridge-network.ts";
import { cniError } from "../../core/cni/errors.ts";
import { unlessRefused } from "../netlink/rtnetlink.ts";
import { formerMac, reconnectPorts } from "./bridge-ports.ts";
import type { ContainerLink } from "./container-link.ts";
import type { Links } from "./links.ts";
import { enableForwarding, setNetSysctl } from "./sysctl.ts";

type BridgeSettings = Pick<
  BridgeNetwork,
  "bridge" | "mtu" | "isGateway" | "subnets" | "overlay" | "forceAddress"
>;

/**
 * The bridge as the network wants it, made if there is none. Another address on it stays, unless the configuration forces ours: it is the
 * gateway of containers that were started when the host had another subnet. When `isInUse` says that they are gone, it goes, too: that subnet may
 * be another host's by now, and could not be reached from here. Throws CniError, NetlinkError.
 */
export function ensureBridge(
  links: Links,
  network: BridgeSettings,
  isInUse: (subnet: PrefixText) => boolean,
): ContainerLink {
  const bridge = links.find(network.bridge) ?? createBridge(links, network);
  if (bridge.kind !== "bridge")
    throw cniError(
      "configuration",
      `${network.bridge} already exists but is not a bridge`,
      'set a different name in the "bridge" field',
    );
  if (!bridge.up) links.setUp(bridge);
  if (network.isGateway) ensureGateway(links, bridge, network, isInUse);
  return bridge;
}

function createBridge(links: Links, { bridge: name, mtu }: BridgeSettings): ContainerLink {
  // Another plugin may have made it just now.
  unlessRefused([errno.EEXIST], () => links.createBridge(name, mtu));
  const bridge = links.find(name);
  if (!bridge) throw cniError("tryLater", `bridge ${name} was deleted during setup`);
  setNetSysctl(`ipv6/conf/${name}/accept_ra`, "0");
  // Else the first containers' packets wait until it is clear that nobody has the bridge's own new address, which takes a second.
  setNetSysctl(`ipv6/conf/${name}/accept_dad`, "0");
  // A MAC that was set stays; otherwise it changes with the ports, and containers' neighbour tables are wrong for a while.
  // For the same reason, a bridge that is created again gets the same MAC.
  // It must differ from the initial one: Linux 5.10 adds the forwarding entry for the bridge itself only on a change.
  const mac = formerMac(links, name) ?? `${bridge.mac.startsWith("02") ? "06" : "02"}${bridge.mac.slice(2)}`;
  links.setUp(bridge, { mac });
  reconnectPorts(links, { ...bridge, mac });
  return { ...bridge, mac };
}

function ensureGateway(
  links: Links,
  bridge: ContainerLink,
  { subnets, overlay, forceAddress }: BridgeSettings,
  isInUse: (subnet: PrefixText) => boolean,
): void {
  const present = links.addresses(bridge.index);
  const isLeftOver = (prefix: PrefixText): boolean =>
    overlay.some((whole) => isWithin(prefix, whole)) &&
    !subnets.some((own) => isWithin(prefix, own)) &&
    !isInUse(prefix);
  for (const subnet of subnets) {
    const others = present.filter((prefix) => familyOf(prefix) === familyOf(subnet) && prefix !== subnet);
    for (const prefix of others)
      if (forceAddress || isLeftOver(prefix)) links.deleteAddress(bridge.index, prefix);
    if (!present.includes(subnet))
      unlessRefused([errno.EEXIST], () => links.addAddress(bridge.index, subnet));
    if (!enableForwarding(familyOf(subnet)))
      throw cniError("generic", `failed to enable ${familyOf(subnet)} forwarding on this host`);
  }
}

/** What of the gateway is missing on the bridge. */
export function missingGateways(links: Links, network: BridgeNetwork): AddressText[] {
  const bridge = links.find(network.bridge);
  const present = bridge ? links.addresses(bridge.index) : [];
  return network.isGateway ? network.subnets.filter((subnet) => !present.includes(subnet)).map(baseOf) : [];
}
