/**
 * What a backend wants of the kernel, and what the kernel has: plain data for both families, since every address is
 * canonical text (address.ts). Each entry names its device. Ours are all entries, of the kinds here, on the devices that a
 * state lists; on the external interface only routes with our own mark, and those that equal a wanted one. Nothing else
 * is ever touched.
 */
import type { AddressText, PrefixText } from "./address.ts";
import type { Mac } from "./mac.ts";

/** A VXLAN device (flannel.md 4.1). */
export interface VxlanDevice {
  readonly kind: "vxlan";
  readonly name: string;
  readonly mac: Mac;
  readonly mtu: number;
  readonly vni: number;
  /** Index of the underlay's interface. */
  readonly parent: number;
  /** Source address of the outer packets; its family is that of the underlay. */
  readonly local: AddressText;
  /** UDP port; null is "the kernel's default". */
  readonly port: number | null;
  readonly learning: boolean;
  readonly gbp: boolean;
}

/** An IPv4-in-IPv4 device (flannel.md 4.4). */
export interface IpipDevice {
  readonly kind: "ipip";
  readonly name: string;
  readonly mac: null;
  readonly mtu: number;
  readonly local: AddressText;
  /** `0.0.0.0`: many peers. */
  readonly remote: AddressText;
}

/** A WireGuard device (flannel.md 4.5). Its private key stays with the host, which has made it; the state may be logged. */
export interface WireguardDevice {
  readonly kind: "wireguard";
  readonly name: string;
  readonly mac: null;
  readonly mtu: number;
  /** Base64. */
  readonly publicKey: string;
  readonly port: number;
}

/** A TUN device whose packets this program carries itself, over UDP (flannel.md 4.3). It ends with the process. */
export interface TunDevice {
  readonly kind: "tun";
  readonly name: string;
  readonly mac: null;
  readonly mtu: number;
  /** Where the UDP socket is bound. */
  readonly local: AddressText;
  /** UDP port of all hosts. */
  readonly port: number;
}

/** A managed device. Only its name, MAC (null if it has none), MTU and key can change after it is created. */
export type Device = VxlanDevice | IpipDevice | WireguardDevice | TunDevice;

/** An address of a device. */
export interface DeviceAddress {
  readonly device: string;
  readonly prefix: PrefixText;
}

/** A permanent ARP or neighbour discovery entry. */
export interface Neighbour {
  readonly device: string;
  readonly address: AddressText;
  readonly mac: Mac;
}

/** A permanent forwarding entry of a VXLAN device: frames to `mac` go to the host `destination`. */
export interface Forwarding {
  readonly device: string;
  readonly mac: Mac;
  readonly destination: AddressText;
}

/** A route of the main table. */
export interface Route {
  /** Null for a blackhole. */
  readonly device: string | null;
  readonly destination: PrefixText;
  readonly gateway: AddressText | null;
  readonly onlink: boolean;
  readonly kind: "unicast" | "blackhole";
}

export function unicastRoute(
  device: string | null,
  destination: PrefixText,
  gateway: AddressText | null,
): Route {
  return { device, destination, gateway, onlink: false, kind: "unicast" };
}

/** At a device that knows its peers itself (udp): what is for `subnet` goes to this host. */
export interface TunnelPeer {
  readonly device: string;
  readonly subnet: PrefixText;
  readonly address: AddressText;
}

/** At a WireGuard device: what is for `subnets` goes, encrypted for `publicKey`, to this UDP address. */
export interface WireguardPeer {
  readonly device: string;
  readonly publicKey: string;
  /** A secret. */
  readonly presharedKey: string | null;
  readonly address: AddressText;
  readonly port: number;
  /** Seconds; 0 is off. */
  readonly keepalive: number;
  readonly subnets: readonly PrefixText[];
}

/** Commands of the extension backend (flannel.md 4.7): one runs when the entry is set, one when it is deleted; null: none. */
export interface Hook {
  readonly device: null;
  /** The subnet that it is about. */
  readonly subnet: PrefixText;
  readonly whenSet: string | null;
  readonly whenDeleted: string | null;
  readonly environment: Readonly<Record<string, string>>;
  readonly input: string;
}

/** The lists that desired and actual state share. No order; no two entries with one key (diff.ts). */
export interface KernelEntries {
  readonly addresses: readonly DeviceAddress[];
  readonly neighbours: readonly Neighbour[];
  readonly forwarding: readonly Forwarding[];
  readonly routes: readonly Route[];
  readonly tunnelPeers: readonly TunnelPeer[];
  readonly wireguardPeers: readonly WireguardPeer[];
  readonly hooks: readonly Hook[];
}

/** What a backend desires. */
export interface KernelState extends KernelEntries {
  readonly devices: readonly Device[];
  /** Our devices' addresses inside these are ours to remove, others stay (flannel.md 4.1). */
  readonly networks: readonly PrefixText[];
  /** The interface that is not ours but carries routes of ours, if the backend makes any (host-gw). */
  readonly external: string | null;
  /** What cannot be had, for the status: one line each. */
  readonly problems: readonly string[];
}

/** What a device of our name is like. Another kind, or a null MAC where we want one, means that somebody else made it. */
export interface ActualDevice {
  readonly name: string;
  readonly index: number;
  readonly up: boolean;
  readonly kind: string;
  readonly mac: Mac | null;
  readonly mtu: number;
  /** The kind's own attributes, by the names of the desired device. */
  readonly traits: Readonly<Record<string, string | number | boolean | null>>;
}

/** What there is of ours. */
export interface ActualState extends KernelEntries {
  /** Those of the names asked for that exist. */
  readonly devices: readonly ActualDevice[];
  /** Others' routes to parts of `networks` over the external interface: as good as ours where they equal a wanted one. */
  readonly othersRoutes: readonly Route[];
}

export const noEntries: KernelEntries = {
  addresses: [],
  neighbours: [],
  forwarding: [],
  routes: [],
  tunnelPeers: [],
  wireguardPeers: [],
  hooks: [],
};

export const emptyState: KernelState = {
  ...noEntries,
  devices: [],
  networks: [],
  external: null,
  problems: [],
};

/** All devices of ours are named so; whatever else is in a state belongs to somebody else. */
export function isOwnDevice(name: string): boolean {
  return name.startsWith("flannel");
}

/** Where to look for what is ours. */
export interface Territory {
  readonly devices: readonly string[];
  readonly networks: readonly PrefixText[];
  readonly external: string | null;
}

export function territoryOf(state: KernelState): Territory {
  const { devices, networks, external } = state;
  return { devices: devices.map((device) => device.name), networks, external };
}

/** The name of a list of entries: `routes` and so on. */
export type EntryList = keyof KernelEntries;

/** An entry with the name of its list. */
export type ListedEntry = {
  [List in EntryList]: { readonly list: List; readonly entry: KernelEntries[List][number] };
}[EntryList];

/** An entry is set, in place of one with the same key where the kernel has it so, or deleted. */
export type EntryChange = ListedEntry & { readonly type: "set-entry" | "delete-entry" };

/** An entry appeared, or vanished; a vanished one counts by its key alone. `ours`: it is one that we may delete. */
export type EntryNews = ListedEntry & { readonly present: boolean; readonly ours: boolean };

export type DeviceChange =
  | { readonly type: "delete-device"; readonly device: string }
  /** Creates it and sets it up. */
  | { readonly type: "create-device"; readonly device: Device }
  /**
   * Sets it up, and corrects its MAC or MTU where given. Only what is wrong is written: any write of the MAC, even of the
   * same one, makes the kernel forget the device's ARP entries.
   */
  | {
      readonly type: "set-device";
      readonly device: string;
      readonly mac: Mac | null;
      readonly mtu: number | null;
      /** Replaces a WireGuard device's key. Recreating the device would end the connections that are masqueraded through it. */
      readonly publicKey?: string;
    };

/** One step towards the desired state. `reason` is for the log. */
export type Change = { readonly reason: string } & (DeviceChange | EntryChange);
