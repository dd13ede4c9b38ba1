/** What a check of other hosts has to know of the backend. */
import { type AddressText, addressBytes, addressText, baseOf, type PrefixText } from "../address.ts";
import { type BackendConfig, backendOf } from "../backends/table.ts";
import type { NetworkConfig } from "../config.ts";
import type { ExternalInterface } from "../kernel-port.ts";
import { networksOf } from "../this-host.ts";
import type { CheckTerms } from "./verdict.ts";

/** `mtu` is what containers are told, `port` the TCP port to try. */
export function checkTerms(
  config: NetworkConfig,
  { mtu, port }: Pick<CheckTerms, "mtu" | "port">,
): CheckTerms {
  return { mtu, port, carrier: carrierOf(config.backend), overhead: overheadOf(config) };
}

/** What a firewall between the hosts has to let pass. */
export function carrierOf(backend: BackendConfig): string {
  switch (backend.type) {
    case "vxlan":
      return `UDP port ${backend.port ?? 8472}`;
    case "udp":
    case "wireguard":
      return `UDP port ${backend.port}`;
    case "ipip":
      return "IP protocol 4";
    default:
      return "packets with overlay addresses";
  }
}

/** What the backend takes off an interface's MTU, if it lets one choose that. */
function overheadOf(config: NetworkConfig): number | null {
  const { backend } = config;
  if (!("mtu" in backend)) return null;
  // Any interface will do, if it is no bottleneck.
  const addresses = { ipv4: null, ipv6: null };
  const external: ExternalInterface = { name: "", index: 0, mtu: 9000, addresses, neighbourhood: [] };
  const host = { external, networks: networksOf(config), publicIps: addresses };
  const mtu = backendOf(backend).mtu({ ...backend, mtu: null }, host);
  return external.mtu - mtu;
}

/** The overlay device of a host has the address at offset 0 of its subnet, its bridge that at 1, and its containers the others. */
export function subnetAddress(subnet: PrefixText, offset: number): AddressText {
  const bytes = addressBytes(baseOf(subnet))!;
  bytes[bytes.length - 1]! += offset;
  return addressText(bytes);
}
