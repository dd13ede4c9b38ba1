/** The size of the packets that a tunnel can send to other hosts. */
import { isPublicAddress } from "../address-scope.ts";
import type { BackendHost } from "./backend.ts";

const internetMtu = 1500;

/**
 * `configured` is the path MTU that the operator has stated. Without it, a host behind NAT or with a public address assumes the internet's:
 * clouds offer jumbo frames only inside their own networks, and some drop larger packets without an ICMP error.
 */
export function underlayMtu(
  { external, publicIps }: Pick<BackendHost, "external" | "publicIps">,
  configured: number | null = null,
): number {
  const address = publicIps.ipv4;
  const leavesNetwork = address !== null && (address !== external.addresses.ipv4 || isPublicAddress(address));
  return Math.min(external.mtu, configured ?? (leavesNetwork ? internetMtu : external.mtu));
}
