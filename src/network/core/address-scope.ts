/** Which IPv4 addresses the internet routes. */
import { contains, parseIpv4, parsePrefix } from "./ipv4.ts";

/** RFC 1918, and RFC 6598, which some clouds and VPNs use. */
const privateRanges = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10"];
const unroutedRanges = ["0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "198.18.0.0/15", "224.0.0.0/3"];

function isIn(ranges: readonly string[], text: string): boolean {
  const address = parseIpv4(text);
  return address !== null && ranges.some((range) => contains(parsePrefix(range)!, address));
}

export function isPublicAddress(address: string): boolean {
  return parseIpv4(address) !== null && !isIn([...privateRanges, ...unroutedRanges], address);
}

export function isPrivateAddress(address: string): boolean {
  return isIn(privateRanges, address);
}
