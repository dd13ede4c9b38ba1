/** The text of /run/flannel/subnet.env (flannel.md 5), which Docker's and CNI's plugins read. */
import {
  boundsOf,
  families,
  formatAddress,
  type PerFamily,
  type PrefixText,
  prefixParts,
} from "./address.ts";
import { networkOf, parsePrefix } from "./ipv4.ts";
import { networkOf6, parsePrefix6 } from "./ipv6.ts";
import type { Subnets } from "./lease.ts";

/** The file's content: what containers need to know of the overlay on this host. */
export interface SubnetEnv {
  readonly networks: PerFamily<PrefixText | null>;
  /** The leased subnets; the file shows their first usable addresses. */
  readonly subnets: PerFamily<PrefixText | null>;
  readonly mtu: number;
  readonly ipMasq: boolean;
}

/** Byte for byte what flannel writes. */
export function formatSubnetEnv({ networks, subnets, mtu, ipMasq }: SubnetEnv): string {
  const lines = families.flatMap((family) => {
    const network = networks[family];
    const subnet = subnets[family];
    if (network === null || subnet === null) return [];
    const name = family === "ipv4" ? "FLANNEL" : "FLANNEL_IPV6";
    const gateway = formatAddress(family, boundsOf(subnet)[0] + 1n);
    return [`${name}_NETWORK=${network}`, `${name}_SUBNET=${gateway}/${prefixParts(subnet)!.length}`];
  });
  return [...lines, `FLANNEL_MTU=${mtu}`, `FLANNEL_IPMASQ=${ipMasq}`, ""].join("\n");
}

/** The subnets that an earlier run held, or null if the file does not say (flannel.md 3.2b). */
export function previousSubnets(text: string): Subnets | null {
  const read = (name: string): string => new RegExp(`^${name}=(.*)$`, "m").exec(text)?.[1]?.trim() ?? "";
  const subnet = parsePrefix(read("FLANNEL_SUBNET"));
  const subnet6 = parsePrefix6(read("FLANNEL_IPV6_SUBNET"));
  return subnet && { subnet: networkOf(subnet), subnet6: subnet6 && networkOf6(subnet6) };
}
