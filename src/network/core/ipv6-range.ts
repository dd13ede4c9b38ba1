/** The IPv6 half of the configuration (flannel.md 1): the same rules as for IPv4, with other lengths. */
import {
  addressCount6,
  contains6,
  formatIpv6,
  formatPrefix6,
  Ipv6,
  lastAddress6,
  networkOf6,
  type Prefix6,
  parseIpv6,
  parsePrefix6,
} from "./ipv6.ts";
import { type Options, refuse } from "./options.ts";

/** The IPv6 side of a dual-stack network, with the same meaning as the fields of NetworkConfig. */
export interface Ipv6Range {
  readonly network: Prefix6;
  readonly subnetLength: number;
  readonly subnetMin: Ipv6;
  readonly subnetMax: Ipv6;
}

/** Reads IPv6Network and the fields that belong to it; refuses what cannot be used (options.ts). */
export function readIpv6Range(options: Options): Ipv6Range {
  const network = readNetwork(options);
  const subnetLength = readSubnetLength(options, network);
  const step = addressCount6(subnetLength);
  const [second, last] = [Ipv6(network.address + step), Ipv6(lastAddress6(network) - step + 1n)];
  const subnetMin = readBound(options, "IPv6SubnetMin", network, subnetLength) ?? second;
  const subnetMax = readBound(options, "IPv6SubnetMax", network, subnetLength) ?? last;
  if (subnetMin > subnetMax)
    refuse(
      "IPv6SubnetMin",
      `${formatIpv6(subnetMin)} is greater than IPv6SubnetMax ${formatIpv6(subnetMax)}`,
    );
  return { network, subnetLength, subnetMin, subnetMax };
}

function readNetwork(options: Options): Prefix6 {
  const text = options.value("IPv6Network");
  if (text === undefined) refuse("IPv6Network", "is required with EnableIPv6, for example fc00:5::/48");
  const prefix = typeof text === "string" ? parsePrefix6(text) : null;
  if (!prefix)
    refuse("IPv6Network", `${JSON.stringify(text)} is not a valid IPv6 CIDR (example: fc00:5::/48)`);
  return networkOf6(prefix);
}

function readSubnetLength(options: Options, network: Prefix6): number {
  const given = options.integer("IPv6SubnetLen", 0, 128);
  if (!given) {
    if (network.length > 124)
      refuse("IPv6Network", `${formatPrefix6(network)} is too small; use /124 or a larger network`);
    return network.length <= 62 ? 64 : network.length + 2;
  }
  if (given > 126) refuse("IPv6SubnetLen", `must be at most 126, got ${given}`);
  if (given < network.length + 2)
    refuse(
      "IPv6SubnetLen",
      `must be at least ${network.length + 2} (the IPv6Network prefix length plus 2), got ${given}`,
    );
  return given;
}

/** Null if it is not given. */
function readBound(options: Options, field: string, network: Prefix6, length: number): Ipv6 | null {
  const text = options.value(field);
  if (text === undefined || text === "") return null;
  const address = typeof text === "string" ? parseIpv6(text) : null;
  if (address === null)
    refuse(field, `${JSON.stringify(text)} is not a valid IPv6 address (example: fc00:5:0:1::)`);
  if (address === 0n) return null;
  if (!contains6(network, address))
    refuse(field, `${formatIpv6(address)} is outside of IPv6Network ${formatPrefix6(network)}`);
  if (networkOf6({ address, length }).address !== address)
    refuse(field, `${formatIpv6(address)} is not on a /${length} boundary`);
  return address;
}
