/** The subnets that a configuration offers in one family (flannel.md 1). Both have the same rules, with other lengths and field names. */
import {
  addressBytes,
  addressNumber,
  boundsOf,
  type Family,
  familyOf,
  formatAddress,
  isAligned,
  isWithin,
  type PrefixText,
  prefixParts,
  widths,
} from "./address.ts";
import { type Options, refuse } from "./options.ts";

/** `subnetMin` and `subnetMax` are the first and last subnet that may be leased, both aligned. */
export interface SubnetRange<Address = number | bigint> {
  readonly network: { readonly address: Address; readonly length: number };
  readonly subnetLength: number;
  readonly subnetMin: Address;
  readonly subnetMax: Address;
}

const syntax = {
  ipv4: { name: "IPv4", fieldPrefix: "", usualLength: 24, network: "10.5.0.0/16", address: "10.5.1.0" },
  ipv6: {
    name: "IPv6",
    fieldPrefix: "IPv6",
    usualLength: 64,
    network: "fc00:5::/48",
    address: "fc00:5:0:1::",
  },
} as const;

/** Reads Network or IPv6Network and the fields that belong to it; refuses what cannot be used (options.ts). */
export function readRange<Address>(
  options: Options,
  family: Family,
  addressOf: (value: bigint) => Address,
): SubnetRange<Address> {
  const { fieldPrefix } = syntax[family];
  const network = readNetwork(options, family);
  const subnetLength = readSubnetLength(options, network);
  const step = 1n << BigInt(widths[family] - subnetLength);
  const [start, end] = boundsOf(network);
  const min = readBound(options, `${fieldPrefix}SubnetMin`, network, subnetLength) ?? start + step;
  const max = readBound(options, `${fieldPrefix}SubnetMax`, network, subnetLength) ?? end - step;
  if (min > max)
    refuse(
      `${fieldPrefix}SubnetMin`,
      `${formatAddress(family, min)} is greater than ${fieldPrefix}SubnetMax ${formatAddress(family, max)}`,
    );
  return {
    network: { address: addressOf(start), length: prefixParts(network)!.length },
    subnetLength,
    subnetMin: addressOf(min),
    subnetMax: addressOf(max),
  };
}

/** Without host bits. */
function readNetwork(options: Options, family: Family): PrefixText {
  const { name, fieldPrefix, network: example } = syntax[family];
  const field = `${fieldPrefix}Network`;
  const text = options.value(field);
  if (text === undefined)
    refuse(field, `is required${family === "ipv6" ? " with EnableIPv6" : ""}, for example ${example}`);
  if (typeof text !== "string" || familyOf(text) !== family || !prefixParts(text))
    refuse(field, `${JSON.stringify(text)} is not a valid ${name} CIDR (example: ${example})`);
  return `${formatAddress(family, boundsOf(text)[0])}/${prefixParts(text)!.length}`;
}

/** Two bits at least separate a subnet from its network, and a subnet has at least two usable addresses. */
function readSubnetLength(options: Options, network: PrefixText): number {
  const { fieldPrefix, usualLength } = syntax[familyOf(network)];
  const field = `${fieldPrefix}SubnetLen`;
  const width = widths[familyOf(network)];
  const least = prefixParts(network)!.length + 2;
  const most = width - 2;
  const given = options.integer(field, 0, width);
  if (!given) {
    if (least > most)
      refuse(`${fieldPrefix}Network`, `${network} is too small; use /${most - 2} or a larger network`);
    return Math.max(usualLength, least);
  }
  if (given > most) refuse(field, `must be at most ${most}, got ${given}`);
  if (given < least)
    refuse(field, `must be at least ${least} (the ${fieldPrefix}Network prefix length plus 2), got ${given}`);
  return given;
}

/** Null if it is not given. */
function readBound(options: Options, field: string, network: PrefixText, length: number): bigint | null {
  const family = familyOf(network);
  const { name, fieldPrefix, address: example } = syntax[family];
  const text = options.value(field);
  if (text === undefined || text === "") return null;
  const bytes = typeof text === "string" && familyOf(text) === family ? addressBytes(text) : null;
  if (!bytes) refuse(field, `${JSON.stringify(text)} is not a valid ${name} address (example: ${example})`);
  const value = addressNumber(bytes);
  if (value === 0n) return null;
  const address = formatAddress(family, value);
  if (!isWithin(address, network)) refuse(field, `${address} is outside of ${fieldPrefix}Network ${network}`);
  if (!isAligned(`${address}/${length}`)) refuse(field, `${address} is not on a /${length} boundary`);
  return value;
}
