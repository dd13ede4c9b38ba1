/**
 * The vxlan backend (flannel.md 4.1, static entries): one device a family, and per peer a permanent ARP entry, a forwarding entry
 * and an onlink route. The peer's base address is both gateway and the host's own address on the device, so no broadcast
 * ever crosses the underlay.
 */

import { isObject } from "../../../base/json.ts";
import { type AddressText, baseOf, type Family, families, hostPrefix, type PerFamily } from "../address.ts";
import { fieldOf } from "../json.ts";
import {
  emptyState,
  type Forwarding,
  type KernelState,
  type Neighbour,
  type Route,
  type VxlanDevice,
} from "../kernel-state.ts";
import type { SubnetLease } from "../lease.ts";
import { type Mac, parseMac, stableMac } from "../mac.ts";
import type { Backend, BackendSelf } from "./backend.ts";
import { directRoute, isOnLink } from "./direct-route.ts";
import { missingAddress } from "./missing-address.ts";
import { peersOf } from "./peers.ts";
import { underlayMtu } from "./underlay.ts";

/** Options of the vxlan backend (flannel.md 1). */
export interface VxlanConfig {
  readonly type: "vxlan";
  /** VXLAN network identifier, 24 bits. */
  readonly vni: number;
  /** UDP port; null leaves it to the kernel, whose default is 8472. */
  readonly port: number | null;
  readonly gbp: boolean;
  readonly learning: boolean;
  /** Whether peers on our own link are reached without the tunnel. */
  readonly directRouting: boolean;
  /** MTU of the underlay; null leaves it to `underlayMtu`. 50 bytes are subtracted in either case. */
  readonly mtu: number | null;
}

/** Outer Ethernet, IP, UDP and VXLAN headers (flannel.md 4). */
const overhead: PerFamily<number> = { ipv4: 50, ipv6: 70 };

export const vxlan: Backend<VxlanConfig> = {
  type: "vxlan",

  parse(options) {
    const mtu = options.integer("MTU", 0, 65535) ?? 0;
    if (mtu !== 0 && mtu < 118)
      options.refuse("MTU", `${mtu} leaves less than 68 bytes after 50 bytes of encapsulation`);
    return {
      type: "vxlan",
      vni: options.integer("VNI", 0, 0xffffff) ?? 1,
      port: options.integer("Port", 0, 65535) || null,
      gbp: options.boolean("GBP", false),
      learning: options.boolean("Learning", false),
      directRouting: options.boolean("DirectRouting", false),
      mtu: mtu || null,
    };
  },

  /** Containers have one MTU for both families, so with IPv6 it is the lower one; flannel promises them 20 bytes that do not fit. */
  mtu: (config, host) => deviceMtu(config, host, host.networks.ipv6 === null ? "ipv4" : "ipv6"),

  refusal: (config, host) => longName(config, host.networks) ?? missingAddress(host),

  attributes(config, { machineId, networks }) {
    const data = (family: Family): unknown =>
      networks[family] === null
        ? undefined
        : { VNI: config.vni, VtepMAC: vtepMac(machineId, config, family) };
    return { type: "vxlan", data: { ipv4: data("ipv4"), ipv6: data("ipv6") } };
  },

  desired(config, self, leases) {
    const used = families.filter((family) => self.subnets[family] !== null);
    const sides = used.map((family) => entriesOf(config, self, leases, family));
    return {
      ...emptyState,
      devices: used.map((family) => deviceOf(config, self, family)),
      networks: used.flatMap((family) => self.networks[family] ?? []),
      external: config.directRouting ? self.external.name : null,
      addresses: used.map((family) => ({
        device: deviceName(config, family),
        prefix: hostPrefix(baseOf(self.subnets[family]!)),
      })),
      neighbours: sides.flatMap((side) => side.neighbours),
      forwarding: sides.flatMap((side) => side.forwarding),
      routes: sides.flatMap((side) => side.routes),
    };
  },
};

function deviceName({ vni }: VxlanConfig, family: Family): string {
  return family === "ipv4" ? `flannel.${vni}` : `flannel-v6.${vni}`;
}

/** The kernel's limit for a device's name. */
const nameLengthMax = 15;

/** The number of the network is a part of the device's name, which other flannels expect. */
function longName(config: VxlanConfig, networks: PerFamily<unknown>): string | null {
  const names = families
    .filter((family) => networks[family] !== null)
    .map((family) => deviceName(config, family));
  const name = names.find(({ length }) => length > nameLengthMax);
  if (name === undefined) return null;
  const max = 10 ** (nameLengthMax - name.length + `${config.vni}`.length) - 1;
  return `VNI ${config.vni} is too large: device name ${name} would be too long; use a VNI of at most ${max}`;
}

/**
 * A configured underlay MTU beyond that of the external interface is cut to it: the kernel does so to the device anyway,
 * and containers must not be promised more (flannel promises it).
 */
function deviceMtu(
  config: VxlanConfig,
  host: Pick<BackendSelf, "external" | "publicIps">,
  family: Family,
): number {
  return underlayMtu(host, config.mtu) - overhead[family];
}

function deviceOf(config: VxlanConfig, self: BackendSelf, family: Family): VxlanDevice {
  const { vni, port, learning, gbp } = config;
  const { external, machineId } = self;
  return {
    kind: "vxlan",
    name: deviceName(config, family),
    mac: vtepMac(machineId, config, family),
    mtu: deviceMtu(config, self, family),
    vni,
    parent: external.index,
    local: external.addresses[family]!,
    port,
    learning,
    gbp,
  };
}

/**
 * The device's address: derived, so that it survives restarts, reboots and a deleted device, and peers need not learn a
 * new one. It is set when the device is made, since systemd otherwise rewrites it afterwards (flannel.md 4.1).
 */
function vtepMac(machineId: string, { vni }: VxlanConfig, family: Family): Mac {
  return stableMac(`${machineId}/vxlan${family === "ipv4" ? "" : "-v6"}/${vni}`);
}

/** The MAC in a peer's BackendData, or null. One of no single device is none: the kernel refuses it, or sends it what is for all. */
export function peerMac(data: unknown): Mac | null {
  const text = isObject(data) ? fieldOf(data, "VtepMAC") : undefined;
  const mac = typeof text === "string" ? parseMac(text) : null;
  const isOfMany = mac === "00:00:00:00:00:00" || /^.[13579bdf]/.test(mac ?? "");
  return isOfMany ? null : mac;
}

/**
 * Of two peers that claim one MAC, or one base address, the first keeps it: an entry can say one thing only, and
 * alternating between two would never come to rest.
 */
function entriesOf(
  config: VxlanConfig,
  self: BackendSelf,
  leases: readonly SubnetLease[],
  family: Family,
): Pick<KernelState, "neighbours" | "forwarding" | "routes"> {
  const device = deviceName(config, family);
  const neighbours = new Map<AddressText, Neighbour>();
  const forwarding = new Map<Mac, Forwarding>();
  const routes = new Map<string, Route>();
  for (const peer of peersOf(self, leases, family, "vxlan")) {
    const { subnet, publicIp, data } = peer;
    const mac = peerMac(data);
    if (!mac) continue;
    if (config.directRouting && isOnLink(self.external, peer)) {
      routes.set(subnet, directRoute(self.external, peer));
      continue;
    }
    const gateway = baseOf(subnet);
    if (!forwarding.has(mac)) forwarding.set(mac, { device, mac, destination: publicIp });
    if (!neighbours.has(gateway)) neighbours.set(gateway, { device, address: gateway, mac });
    routes.set(subnet, { device, destination: subnet, gateway, onlink: true, kind: "unicast" });
  }
  return {
    neighbours: [...neighbours.values()],
    forwarding: [...forwarding.values()],
    routes: [...routes.values()],
  };
}
