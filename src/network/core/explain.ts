/**
 * Where a packet to some address goes, step by step: whose subnet it is, and which route, neighbour, forwarding entry and device it needs on
 * this host, each as the kernel has it. Works for every backend, since all that is compared is desired and actual state.
 */
import { type AddressText, familyOf, isWithin, prefixParts } from "./address.ts";
import type { BackendSelf } from "./backends/backend.ts";
import { type BackendConfig, backendOf } from "./backends/table.ts";
import { listEntries } from "./entries.ts";
import { formatIpv4, formatPrefix } from "./ipv4.ts";
import { formatPrefix6 } from "./ipv6.ts";
import type { TakenRoute } from "./kernel-port.ts";
import type { ActualState } from "./kernel-state.ts";
import type { SubnetLease } from "./lease.ts";
import { describeTaken, type Step, stepsTo } from "./way.ts";

/** Whose the address is. */
export type Target =
  /** An address of this host itself. */
  | "this-host"
  /** In this host's subnet: a container here. */
  | "own-subnet"
  /** In another host's subnet. */
  | "peer"
  /** In the network, but nobody leased its subnet. */
  | "unleased"
  /** Not of the overlay. */
  | "outside";

export interface Explanation {
  readonly destination: AddressText;
  readonly target: Target;
  readonly lease: { readonly subnet: string; readonly publicIp: string; readonly backend: string } | null;
  /** The route that the kernel takes now; null: none. */
  readonly route: TakenRoute | null;
  readonly steps: readonly Step[];
  /** Whether the packet gets there, as far as this host can tell. */
  readonly arrives: boolean;
  /** Largest packet that fits through the overlay; null where that does not matter. */
  readonly mtu: number | null;
  /** What to do, or what it means, in one line. */
  readonly advice: string;
}

/** What there is to know. */
export interface Surroundings {
  readonly backend: BackendConfig;
  readonly self: BackendSelf;
  readonly leases: readonly SubnetLease[];
  readonly actual: ActualState;
  readonly route: TakenRoute | null;
}

/** `destination` is canonical. */
export function explain(destination: AddressText, around: Surroundings): Explanation {
  const { backend, self, route } = around;
  const family = familyOf(destination);
  const lease = leaseOf(destination, around);
  const target = targetOf(destination, around, lease);
  const shown = lease && {
    subnet: subnetOf(lease, destination)!,
    publicIp:
      (family === "ipv4" ? null : lease.attributes.publicIpv6) ?? formatIpv4(lease.attributes.publicIp),
    backend: lease.attributes.backendType || "udp",
  };
  const common = { destination, target, lease: shown, route };
  if (target !== "peer" || !lease) {
    const arrives =
      route !== null && target !== "unleased" && (target !== "own-subnet" || isBridge(route, self));
    return { ...common, steps: [], arrives, mtu: null, advice: adviceFor(target, around) };
  }
  const desired = backendOf(backend).desired(backend, self, [lease]);
  // Some backends lead the whole network into their device: what says that the host is a peer is what its lease adds.
  const isPeer =
    listEntries(desired).length > listEntries(backendOf(backend).desired(backend, self, [])).length;
  const steps = isPeer ? stepsTo(destination, desired, around.actual, route) : [];
  const mtu = backendOf(backend).mtu(backend, self);
  const arrives = steps.length > 0 && steps.every(({ state }) => state === "present");
  return { ...common, steps, arrives, mtu, advice: adviceForPeer(steps, shown!, around) };
}

/** Whether the route is that of this host's containers: their bridge has the subnet on link; whatever else takes the packet loses it. */
function isBridge({ destination, gateway }: TakenRoute, { subnets }: BackendSelf): boolean {
  const own = subnets[familyOf(destination)];
  return gateway === null && own !== null && isWithin(destination, own);
}

function targetOf(
  destination: AddressText,
  { self, route }: Surroundings,
  lease: SubnetLease | null,
): Target {
  const family = familyOf(destination);
  const [own, network] = [self.subnets[family], self.networks[family]];
  if (route?.local) return "this-host";
  if (own !== null && isWithin(destination, own)) return "own-subnet";
  if (network === null || !isWithin(destination, network)) return "outside";
  return lease ? "peer" : "unleased";
}

/** The one that the kernel goes by: of several the most exact, and none that reaches beyond the network (backends/peers.ts). */
function leaseOf(destination: AddressText, { leases, self }: Surroundings): SubnetLease | null {
  const network = self.networks[familyOf(destination)];
  const holders = leases.flatMap((lease) => {
    const subnet = subnetOf(lease, destination);
    const holds = subnet !== null && network !== null && isWithin(subnet, network);
    return holds && isWithin(destination, subnet) ? [{ lease, length: prefixParts(subnet)!.length }] : [];
  });
  return holders.sort((left, right) => right.length - left.length)[0]?.lease ?? null;
}

/** The lease's subnet of the address's family. */
function subnetOf({ subnet, subnet6 }: SubnetLease, address: AddressText): string | null {
  if (familyOf(address) === "ipv4") return formatPrefix(subnet);
  return subnet6 && formatPrefix6(subnet6);
}

function adviceFor(target: Target, { route, self }: Surroundings): string {
  const way = route === null ? null : describeTaken(route);
  switch (target) {
    case "this-host":
      return "the address is local to this host";
    case "own-subnet":
      if (route !== null && isBridge(route, self))
        return `the address is in this host's container subnet; packets use ${way}`;
      return "the address is in this host's subnet, but no bridge has that subnet; starting a container configures the bridge, and existing containers must be restarted";
    case "unleased":
      return "the address is not in any leased subnet; check that the destination host is running (see agent net leases)";
    default: {
      const network = self.networks.ipv4 ?? self.networks.ipv6;
      if (way === null)
        return `the address is outside the overlay (${network}), and this host has no route to it`;
      return `the address is outside the overlay (${network}); packets use ${way}`;
    }
  }
}

function adviceForPeer(
  steps: readonly Step[],
  lease: NonNullable<Explanation["lease"]>,
  { backend, route }: Surroundings,
): string {
  if (backend.type === "alloc") {
    const way =
      route === null ? "this host has no route to the address" : `packets use ${describeTaken(route)}`;
    return `the alloc backend does not configure routes; ${way}`;
  }
  if (backendOf(backend).type !== lease.backend && steps.length === 0)
    return `backend mismatch: host ${lease.publicIp} uses ${lease.backend} and this host uses ${backend.type}; one of them has not applied the current configuration`;
  if (steps.length === 0)
    return `the lease of ${lease.publicIp} lacks the backend data needed to reach it; restart the network daemon on that host`;
  const foreign = steps.find((step) => step.state === "foreign");
  if (foreign)
    return `conflicting kernel state: ${foreign.found}; if the agent does not repair it within a second, remove it manually`;
  if (steps.some((step) => step.state === "missing"))
    return "the agent normally restores missing entries within a second; if they stay missing, run agent net status";
  return "this host is configured correctly; run agent net check to test connectivity to the peer";
}
