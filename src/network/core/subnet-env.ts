/** The text of /run/flannel/subnet.env (flannel.md 5), which Docker's and CNI's plugins read. */
import { formatPrefix, Ipv4, networkOf, type Prefix, parsePrefix } from "./ipv4.ts";
import { formatPrefix6, Ipv6, networkOf6, type Prefix6, parsePrefix6 } from "./ipv6.ts";
import type { Subnets } from "./lease.ts";

/** The file's content: what containers need to know of the overlay on this host. */
export interface SubnetEnv {
  readonly network: Prefix;
  /** The leased subnet; the file shows its first usable address. */
  readonly subnet: Prefix;
  /** The same of a dual-stack network; absent otherwise. */
  readonly ipv6?: { readonly network: Prefix6; readonly subnet: Prefix6 } | null;
  readonly mtu: number;
  readonly ipMasq: boolean;
}

/** Byte for byte what flannel writes. */
export function formatSubnetEnv({ network, subnet, ipv6, mtu, ipMasq }: SubnetEnv): string {
  const lines = [
    `FLANNEL_NETWORK=${formatPrefix(network)}`,
    `FLANNEL_SUBNET=${formatPrefix({ ...subnet, address: Ipv4(subnet.address + 1) })}`,
  ];
  if (ipv6) {
    const gateway = { ...ipv6.subnet, address: Ipv6(ipv6.subnet.address + 1n) };
    lines.push(
      `FLANNEL_IPV6_NETWORK=${formatPrefix6(ipv6.network)}`,
      `FLANNEL_IPV6_SUBNET=${formatPrefix6(gateway)}`,
    );
  }
  return [...lines, `FLANNEL_MTU=${mtu}`, `FLANNEL_IPMASQ=${ipMasq}`, ""].join("\n");
}

/** The subnets that an earlier run held, or null if the file does not say (flannel.md 3.2b). */
export function previousSubnets(text: string): Subnets | null {
  const read = (name: string): string => new RegExp(`^${name}=(.*)$`, "m").exec(text)?.[1]?.trim() ?? "";
  const subnet = parsePrefix(read("FLANNEL_SUBNET"));
  const subnet6 = parsePrefix6(read("FLANNEL_IPV6_SUBNET"));
  return subnet && { subnet: networkOf(subnet), subnet6: subnet6 && networkOf6(subnet6) };
}
