/** The way of a packet to another host, as what has to be in this host's kernel for it, each compared with what is there. */
import { type AddressText, isWithin } from "./address.ts";
import { describeDevice, describeEntry } from "./describe.ts";
import type { TakenRoute } from "./kernel-port.ts";
import {
  type ActualState,
  type Device,
  type KernelState,
  type ListedEntry,
  type Route,
  unicastRoute,
} from "./kernel-state.ts";

/** One thing that has to be in the kernel for the packet to arrive. */
export interface Step {
  /** In the words of `ip` and `bridge`. */
  readonly wanted: string;
  /** `foreign`: something else stands in its place. */
  readonly state: "present" | "missing" | "foreign";
  /** What stands there instead. */
  readonly found: string | null;
}

/** The chain that the packet follows: its route, who is at the gateway, where that is, and the device. */
export function stepsTo(
  destination: AddressText,
  desired: KernelState,
  actual: ActualState,
  route: TakenRoute | null,
): Step[] {
  const wanted = desired.routes.find((each) => isWithin(destination, each.destination));
  const neighbour = desired.neighbours.find((each) => each.address === wanted?.gateway);
  const forwarding = desired.forwarding.find((each) => each.mac === neighbour?.mac);
  const peer = desired.tunnelPeers.find((each) => isWithin(destination, each.subnet));
  const partner = desired.wireguardPeers.find(({ subnets }) =>
    subnets.some((subnet) => isWithin(destination, subnet)),
  );
  const hook = desired.hooks.find((each) => isWithin(destination, each.subnet));
  const device = desired.devices.find((each) => each.name === wanted?.device);
  return [
    ...(wanted ? [routeStep(wanted, route)] : []),
    ...(neighbour ? [entryStep({ list: "neighbours", entry: neighbour }, "address", actual)] : []),
    ...(forwarding ? [entryStep({ list: "forwarding", entry: forwarding }, "mac", actual)] : []),
    ...(peer ? [entryStep({ list: "tunnelPeers", entry: peer }, "subnet", actual)] : []),
    ...(partner ? [entryStep({ list: "wireguardPeers", entry: partner }, "publicKey", actual)] : []),
    ...(hook ? [entryStep({ list: "hooks", entry: hook }, "subnet", actual)] : []),
    ...(device ? [deviceStep(device, actual)] : []),
  ];
}

/** Judged by the route that the kernel takes: one of somebody else may be more exact than ours. */
function routeStep(wanted: Route, taken: TakenRoute | null): Step {
  const isTaken =
    taken?.destination === wanted.destination &&
    taken.device === wanted.device &&
    taken.gateway === wanted.gateway;
  const isOther = !isTaken && taken !== null && isWithin(taken.destination, wanted.destination);
  return {
    wanted: describeEntry({ list: "routes", entry: wanted }),
    state: isTaken ? "present" : isOther ? "foreign" : "missing",
    found: isTaken || taken === null ? null : describeTaken(taken),
  };
}

/** Which route that is, in the words of `ip`. */
export function describeTaken({ destination, device, gateway }: TakenRoute): string {
  return describeEntry({ list: "routes", entry: unicastRoute(device, destination, gateway) });
}

/** `key` is the field that the kernel has one entry for. */
function entryStep(wanted: ListedEntry, key: string, actual: ActualState): Step {
  const text = describeEntry(wanted);
  const field = (entry: object): unknown => (entry as Record<string, unknown>)[key];
  const entries: readonly object[] = actual[wanted.list];
  const others = entries
    .filter((entry) => field(entry) === field(wanted.entry))
    .map((entry) => describeEntry({ list: wanted.list, entry } as ListedEntry));
  if (others.includes(text)) return { wanted: text, state: "present", found: null };
  return { wanted: text, state: others.length > 0 ? "foreign" : "missing", found: others[0] ?? null };
}

function deviceStep(wanted: Device, actual: ActualState): Step {
  const found = actual.devices.find(({ name }) => name === wanted.name);
  const text = describeDevice(wanted);
  if (!found) return { wanted: text, state: "missing", found: null };
  const flaw =
    found.kind !== wanted.kind
      ? `${found.name} has device type ${found.kind || "unknown"}`
      : !found.up
        ? `${found.name} is down`
        : found.mtu !== wanted.mtu
          ? `${found.name} has MTU ${found.mtu}`
          : null;
  return { wanted: text, state: flaw === null ? "present" : "foreign", found: flaw };
}
