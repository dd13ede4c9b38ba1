/** A host and leases for the tests of backends. */
import { LeaseId } from "../../../../../src/base/ids.ts";
import type { BackendSelf } from "../../../../../src/network/core/backends/backend.ts";
import { type BackendConfig, backendOf } from "../../../../../src/network/core/backends/table.ts";
import { parseNetworkConfig } from "../../../../../src/network/core/config.ts";
import { parseIpv4, parsePrefix } from "../../../../../src/network/core/ipv4.ts";
import { parsePrefix6 } from "../../../../../src/network/core/ipv6.ts";
import type { KernelState } from "../../../../../src/network/core/kernel-state.ts";
import { formatLeaseName, type SubnetLease } from "../../../../../src/network/core/lease.ts";

/** The options that a Backend object comes to; throws the refusal. */
export function backendConfig(backend: object): BackendConfig {
  const verdict = parseNetworkConfig(JSON.stringify({ Network: "10.5.0.0/16", Backend: backend }));
  if (!verdict.ok) throw new Error(verdict.problem);
  return verdict.config.backend;
}

/** 192.168.0.1 with the subnet 10.5.1.0/24. */
export const self: BackendSelf = {
  machineId: "machine",
  order: 0,
  external: {
    name: "eth0",
    index: 2,
    mtu: 1500,
    addresses: { ipv4: "192.168.0.1", ipv6: null },
    neighbourhood: ["192.168.0.0/24"],
  },
  publicIps: { ipv4: "192.168.0.1", ipv6: null },
  networks: { ipv4: "10.5.0.0/16", ipv6: null },
  subnets: { ipv4: "10.5.1.0/24", ipv6: null },
};

export function desiredOf(config: BackendConfig, leases: readonly SubnetLease[], host = self): KernelState {
  return backendOf(config).desired(config, host, leases);
}

export function lease(
  subnet: string,
  publicIp: string,
  backendData: unknown = undefined,
  backendType = "vxlan",
): SubnetLease {
  const prefix = parsePrefix(subnet)!;
  return {
    name: formatLeaseName({ subnet: prefix, subnet6: null }),
    subnet: prefix,
    subnet6: null,
    attributes: { publicIp: parseIpv4(publicIp)!, publicIpv6: null, backendType, backendData },
    modRevision: 1,
    storeLease: LeaseId(1n),
  };
}

/** The same host in a network that has IPv6, too. */
export function dualStack(host: BackendSelf): BackendSelf {
  const addresses = { ...host.external.addresses, ipv6: "fc00:77::1" };
  const neighbourhood = [...host.external.neighbourhood, "fc00:77::/64"];
  return {
    ...host,
    external: { ...host.external, addresses, neighbourhood },
    publicIps: addresses,
    networks: { ...host.networks, ipv6: "fc00:5::/48" },
    subnets: { ...host.subnets, ipv6: "fc00:5:0:1::/64" },
  };
}

export function withIpv6(
  lease: SubnetLease,
  subnet: string,
  publicIpv6: string,
  backendV6Data?: unknown,
): SubnetLease {
  const attributes = { ...lease.attributes, publicIpv6, backendV6Data };
  return { ...lease, subnet6: parsePrefix6(subnet), attributes };
}
