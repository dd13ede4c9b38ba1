/**
 * The kernel as data: one host's KernelPort on plain state, with the rules of the real one that the core relies on
 * (entries go with their device; a route is not added over another). `damage` changes it behind the agent's back, `refuse`
 * makes changes fail, `broken` every call.
 */
import { isDeepStrictEqual } from "node:util";
import type { Steps } from "../../../../src/base/steps.ts";
import { isWithin } from "../../../../src/network/core/address.ts";
import { entryLists, keyOf } from "../../../../src/network/core/entries.ts";
import type {
  ExternalVerdict,
  FailedChange,
  KernelNews,
  KernelPort,
  TakenRoute,
} from "../../../../src/network/core/kernel-port.ts";
import {
  type ActualDevice,
  type ActualState,
  type Change,
  type Device,
  type EntryChange,
  type KernelEntries,
  type ListedEntry,
  noEntries,
  type Territory,
} from "../../../../src/network/core/kernel-state.ts";
import { NetlinkError } from "../../../../src/network/host/netlink/errors.ts";

export const emptyState: ActualState = { devices: [], ...noEntries, othersRoutes: [] };

/** The state after one change, or a refusal. Pure. */
export function applied(state: ActualState, change: Change, index = 10): ActualState | string {
  switch (change.type) {
    case "create-device":
      if (state.devices.some(({ name }) => name === change.device.name)) return "EEXIST";
      return { ...state, devices: [...state.devices, actual(change.device, index)] };
    case "delete-device": {
      const stays = (entry: { device: string | null }): boolean => entry.device !== change.device;
      const left = entryLists.map((list) => [
        list,
        (state[list] as readonly { device: string | null }[]).filter(stays),
      ]);
      return {
        ...(Object.fromEntries(left) as KernelEntries),
        devices: state.devices.filter(({ name }) => name !== change.device),
        othersRoutes: state.othersRoutes,
      };
    }
    case "set-device": {
      const { mac, mtu, publicKey } = change;
      const set = (device: ActualDevice): ActualDevice =>
        device.name === change.device
          ? {
              ...device,
              up: true,
              mac: mac ?? device.mac,
              mtu: mtu ?? device.mtu,
              traits: { ...device.traits, ...(publicKey && { publicKey }) },
            }
          : device;
      return { ...state, devices: state.devices.map(set) };
    }
    default:
      return appliedEntry(state, change);
  }
}

function appliedEntry(state: ActualState, { type, list, entry }: EntryChange): ActualState | string {
  const { device } = entry;
  // Devices that are not ours always exist.
  const exists = !device?.startsWith("flannel") || state.devices.some(({ name }) => name === device);
  if (!exists) return "ENODEV";
  const entries: readonly object[] = state[list];
  if (type === "delete-entry")
    return { ...state, [list]: entries.filter((other) => !isDeepStrictEqual(other, entry)) };
  const hasKey = (other: object): boolean =>
    keyOf({ list, entry: other } as ListedEntry) === keyOf({ list, entry } as ListedEntry);
  if ((list === "routes" || list === "addresses") && entries.some(hasKey)) return "EEXIST";
  return { ...state, [list]: [...entries.filter((other) => !hasKey(other)), entry] };
}

export function actual(device: Device, index = 10): ActualDevice {
  const { kind, name, mac, mtu, ...traits } = device;
  const port = "port" in traits ? { port: traits.port ?? 8472 } : {};
  return { kind, name, mac, mtu, index, up: true, traits: { ...traits, ...port } };
}

const lengthOf = ({ destination }: { destination: string }): number => Number(destination.split("/")[1]);

export class MemoryKernel implements KernelPort {
  state: ActualState = emptyState;
  externalVerdict: ExternalVerdict;
  refuse: (change: Change) => boolean = () => false;
  broken = false;
  /** Kinds of devices that this kernel cannot make. */
  readonly missing = new Set<Device["kind"]>();
  readonly applications: Change[][] = [];
  /** How often the external interface was asked for, and the device read. */
  readonly calls = { external: 0, read: 0 };
  #listeners = new Set<(news: KernelNews) => void>();

  constructor(external: ExternalVerdict) {
    this.externalVerdict = external;
  }

  *externalSteps(): Steps<ExternalVerdict> {
    yield;
    return this.external();
  }

  external(): ExternalVerdict {
    this.calls.external += 1;
    this.#check();
    return this.externalVerdict;
  }

  lacks(kind: Device["kind"]): string | null {
    return this.missing.has(kind) ? `this kernel has no ${kind} devices` : null;
  }

  /** The longest of our own routes. */
  routeTo(address: string): TakenRoute | null {
    const routes = this.state.routes.filter(({ destination }) => isWithin(address, destination));
    const route = routes.sort((left, right) => lengthOf(right) - lengthOf(left))[0];
    return route && route.kind === "unicast" ? { ...route, local: false } : null;
  }

  /** Every network sees its own part. */
  read({ devices, external, networks }: Territory): ActualState {
    this.calls.read += 1;
    this.#check();
    const isThere = ({ device }: { device: string | null }): boolean =>
      device === null || device === external || devices.includes(device);
    const { addresses, neighbours, forwarding, routes, tunnelPeers } = this.state;
    return {
      ...this.state,
      devices: this.state.devices.filter(({ name }) => devices.includes(name)),
      addresses: addresses.filter(isThere),
      neighbours: neighbours.filter(isThere),
      forwarding: forwarding.filter(isThere),
      routes: routes.filter(
        (route) => isThere(route) && networks.some((network) => isWithin(route.destination, network)),
      ),
      tunnelPeers: tunnelPeers.filter(isThere),
    };
  }

  *readSteps(territory: Territory): Steps<ActualState> {
    yield;
    return this.read(territory);
  }

  apply(changes: readonly Change[]): FailedChange[] {
    this.#check();
    this.applications.push([...changes]);
    const failures: FailedChange[] = [];
    for (const change of changes) {
      const next = this.refuse(change) ? "EPERM" : applied(this.state, change);
      if (typeof next !== "string") this.state = next;
      // As the real one: what needs a device that could not be made is not tried.
      else if (next !== "ENODEV") failures.push({ change, problem: next });
    }
    return failures;
  }

  onChange(_: unknown, changed: (news: KernelNews) => void): { close(): void } {
    this.#listeners.add(changed);
    return { close: () => this.#listeners.delete(changed) };
  }

  /** The only device, while there is one. */
  get device(): ActualDevice | null {
    return this.state.devices[0] ?? null;
  }

  /** Somebody else changes the state; the agent is told. */
  damage(state: Partial<ActualState>): void {
    this.state = { ...this.state, ...state };
    this.notify({ own: true, external: false, entries: [] });
  }

  /** The agent is told that something changed. */
  notify(news: KernelNews): void {
    for (const listener of this.#listeners) listener(news);
  }

  get subscriptions(): number {
    return this.#listeners.size;
  }

  async close(): Promise<void> {}

  #check(): void {
    if (this.broken)
      throw new NetlinkError("broken by the test", { code: "netlink.failed", errno: 105, operation: "test" });
  }
}

/** The kernel of a host whose external address is this. */
export function memoryKernel(address: string): MemoryKernel {
  return new MemoryKernel({
    ok: true,
    external: {
      name: "eth0",
      index: 2,
      mtu: 1500,
      neighbourhood: ["192.168.0.0/24"],
      addresses: { ipv4: address, ipv6: null },
    },
  });
}
