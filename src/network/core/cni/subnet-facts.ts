/** What subnet.env tells a plugin (flannel.md 5 and 6.2), whoever wrote it: this agent or a flanneld. */
import { type PrefixText, prefixParts } from "../address.ts";
import { cniError } from "./errors.ts";

export interface SubnetFacts {
  /** The overlay's networks, of either family. */
  readonly networks: readonly PrefixText[];
  /** This host's subnets, one a family at most; the address is the one that the file shows, the gateway's. */
  readonly subnets: readonly PrefixText[];
  readonly mtu: number;
  /** Whether the host already masquerades what leaves the overlay. */
  readonly masquerades: boolean;
}

/** Throws CniError: the file is there but not whole, or not understood. */
export function parseSubnetFacts(text: string, path: string): SubnetFacts {
  const values = new Map(
    [...text.matchAll(/^\s*([A-Z0-9_]+)=(.*?)\s*$/gm)].map((match) => [match[1]!, match[2]!]),
  );
  const prefixes = (name: string): PrefixText[] => {
    const list = (values.get(name) ?? "").split(",").filter((prefix) => prefix !== "");
    for (const prefix of list)
      if (!prefixParts(prefix)) throw unusable(path, `${name} is not in CIDR notation`);
    return list;
  };
  const networks = [...prefixes("FLANNEL_NETWORK"), ...prefixes("FLANNEL_IPV6_NETWORK")];
  const subnets = [...prefixes("FLANNEL_SUBNET"), ...prefixes("FLANNEL_IPV6_SUBNET")];
  const mtu = Number(values.get("FLANNEL_MTU"));
  if (networks.length === 0) throw unusable(path, "FLANNEL_NETWORK is missing");
  if (subnets.length === 0) throw unusable(path, "FLANNEL_SUBNET is missing");
  if (!Number.isInteger(mtu) || mtu < 68) throw unusable(path, "FLANNEL_MTU is missing or invalid");
  return { networks, subnets, mtu, masquerades: values.get("FLANNEL_IPMASQ") === "true" };
}

function unusable(path: string, problem: string): Error {
  return cniError(
    "notAvailable",
    `${path} cannot be used: ${problem}`,
    "the agent writes this file after it acquires a subnet lease",
  );
}
