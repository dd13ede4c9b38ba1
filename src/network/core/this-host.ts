/** This host in a network: what its configuration and its external interface make of it, in the words of the backends. */
import { type Family, families, hostPrefix, type PerFamily, type PrefixText } from "./address.ts";
import type { BackendHost, BackendSelf } from "./backends/backend.ts";
import { backendOf } from "./backends/table.ts";
import type { Claim } from "./claims.ts";
import type { NetworkConfig } from "./config.ts";
import { formatPrefix, lastAddress, networkOf, parseIpv4, parsePrefix } from "./ipv4.ts";
import { formatPrefix6, lastAddress6, networkOf6, parsePrefix6 } from "./ipv6.ts";
import type { ExternalInterface } from "./kernel-port.ts";
import type { Device, KernelState } from "./kernel-state.ts";
import type { LeaseAttributes, Subnets } from "./lease.ts";
import { formatSubnetEnv } from "./subnet-env.ts";

/** What a host is told of itself, beside its interface. */
export interface HostOptions {
  readonly machineId: string;
  /** Which of this process's networks it is; default 0, the first. */
  readonly order?: number | undefined;
  /** Addresses under which peers reach this host, where they are not the interface's own. */
  readonly publicIps: PerFamily<string | null>;
  /** What came of the backend's needs; default null. */
  readonly prepared?: string | null;
}

export type HostVerdict =
  | { readonly ok: true; readonly host: BackendHost }
  | { readonly ok: false; readonly problem: string };

/** This host, or why it cannot be in that network. */
export function thisHost(
  config: NetworkConfig,
  external: ExternalInterface,
  { machineId, order = 0, publicIps, prepared = null }: HostOptions,
): HostVerdict {
  const networks = networksOf(config);
  const publicIpOf = (family: Family): string | null =>
    networks[family] && (publicIps[family] ?? external.addresses[family]);
  const host = {
    machineId,
    order,
    external,
    networks,
    prepared,
    publicIps: { ipv4: publicIpOf("ipv4"), ipv6: publicIpOf("ipv6") },
  };
  const problem =
    missingAddress(host) ??
    overlappingLan(config, external) ??
    backendOf(config.backend).refusal?.(config.backend, host) ??
    null;
  return problem === null ? { ok: true, host } : { ok: false, problem };
}

function missingAddress({ networks, publicIps, external }: BackendHost): string | null {
  const family = families.find((candidate) => networks[candidate] !== null && publicIps[candidate] === null);
  if (family === undefined) return null;
  const name = family === "ipv4" ? "IPv4" : "IPv6";
  return `interface ${external.name} has no ${name} address, which the network requires; assign one or select another interface with --iface`;
}

/**
 * Subnets that lie where the hosts themselves are would cut this host off from them: a route to a peer's subnet is more exact
 * than the one to the neighbours.
 */
export function overlappingLan(
  { subnetMin, subnetMax, subnetLength, ipv6, backend }: NetworkConfig,
  { name, neighbourhood, addresses }: ExternalInterface,
): string | null {
  // WireGuard takes the whole range, so it also cuts off a host whose address has no link route, as in some clouds.
  const own = backend.type === "wireguard" ? families.flatMap((family) => addresses[family] ?? []) : [];
  const last = lastAddress({ address: subnetMax, length: subnetLength });
  const last6 = ipv6 && lastAddress6({ address: ipv6.subnetMax, length: ipv6.subnetLength });
  const lan = [...neighbourhood, ...own.map(hostPrefix)].find((text) => {
    const prefix = parsePrefix(text);
    if (prefix) return networkOf(prefix).address <= last && lastAddress(prefix) >= subnetMin;
    const prefix6 = parsePrefix6(text);
    if (!prefix6 || !ipv6 || !last6) return false;
    return networkOf6(prefix6).address <= last6 && lastAddress6(prefix6) >= ipv6.subnetMin;
  });
  if (lan === undefined) return null;
  return `the overlay subnet range overlaps ${lan}, the local network of ${name}; choose a different ${lan.includes(":") ? "IPv6Network" : "Network"}, or exclude that range with SubnetMin and SubnetMax`;
}

/** Network and IPv6Network. */
export function networksOf({ network, ipv6 }: NetworkConfig): PerFamily<PrefixText | null> {
  return { ipv4: formatPrefix(network), ipv6: ipv6 && formatPrefix6(ipv6.network) };
}

export function subnetsOf({ subnet, subnet6 }: Subnets): PerFamily<PrefixText | null> {
  return { ipv4: formatPrefix(subnet), ipv6: subnet6 && formatPrefix6(subnet6) };
}

/** What this host takes for that network: nothing else in this process may have any of it. */
export function claimOf(config: NetworkConfig, host: BackendHost): Claim {
  const { devices, networks } = outlineOf(config, host);
  return { devices: devices.map(({ name }) => name), networks };
}

/** The kinds of devices that the kernel has to make for it. */
export function deviceKindsOf(config: NetworkConfig, host: BackendHost): ReadonlySet<Device["kind"]> {
  return new Set(outlineOf(config, host).devices.map(({ kind }) => kind));
}

/** What is known of the kernel's state before there is a lease: as if this host had the first subnet. */
function outlineOf(config: NetworkConfig, host: BackendHost): KernelState {
  const { subnetMin, subnetLength, ipv6 } = config;
  const any = {
    subnet: { address: subnetMin, length: subnetLength },
    subnet6: ipv6 && { address: ipv6.subnetMin, length: ipv6.subnetLength },
  };
  return backendOf(config.backend).desired(config.backend, selfOf(host, any), []);
}

export function selfOf(host: BackendHost, subnets: Subnets): BackendSelf {
  return { ...host, subnets: subnetsOf(subnets) };
}

/** What this host's lease tells its peers (flannel.md 2). */
export function leaseAttributes({ backend }: NetworkConfig, host: BackendHost): LeaseAttributes {
  const { type, data } = backendOf(backend).attributes(backend, host);
  return {
    publicIp: parseIpv4(host.publicIps.ipv4!)!,
    publicIpv6: host.publicIps.ipv6,
    backendType: type,
    backendData: data.ipv4,
    backendV6Data: data.ipv6,
  };
}

/** What subnet.env says of this host. */
export function subnetEnvOf(
  config: NetworkConfig,
  { subnets }: BackendSelf,
  { mtu, ipMasq }: { readonly mtu: number; readonly ipMasq: boolean },
): string {
  return formatSubnetEnv({ networks: networksOf(config), subnets, mtu, ipMasq });
}
