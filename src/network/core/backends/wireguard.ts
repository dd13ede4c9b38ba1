/**
 * The wireguard backend (flannel.md 4.5): an encrypted tunnel to each peer. One route leads the whole network into the device,
 * which knows by itself whose packets are whose. With `separate` each family has a device of its own; with the other modes one carries
 * both, over the family that the mode names or, with `auto`, that suits the peer.
 */

import { isObject } from "../../../base/json.ts";
import {
  type AddressText,
  baseOf,
  type Family,
  families,
  hostPrefix,
  isWithin,
  type PrefixText,
} from "../address.ts";
import { formatIpv4 } from "../ipv4.ts";
import { fieldOf } from "../json.ts";
import { emptyState, unicastRoute, type WireguardDevice, type WireguardPeer } from "../kernel-state.ts";
import type { SubnetLease } from "../lease.ts";
import type { Options } from "../options.ts";
import type { Backend, BackendSelf } from "./backend.ts";
import { missingAddress } from "./missing-address.ts";
import { type Peer, peersOf } from "./peers.ts";
import { underlayMtu } from "./underlay.ts";

const modes = ["separate", "auto", "ipv4", "ipv6"] as const;
type Mode = (typeof modes)[number];

export interface WireguardConfig {
  readonly type: "wireguard";
  /** A key that all hosts share beside their own, base64; null: none. */
  readonly presharedKey: string | null;
  readonly port: number;
  /** Of the IPv6 device, where there is one. */
  readonly portV6: number;
  /** MTU of the underlay; null leaves it to `underlayMtu`. 80 bytes are subtracted in either case. */
  readonly mtu: number | null;
  readonly mode: Mode;
  /** Seconds; 0 is off. */
  readonly keepalive: number;
}

/** Outer IPv6 and UDP headers, and WireGuard's own. */
const overhead = 80;
const publicKeyPattern = /^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/;

export const wireguard: Backend<WireguardConfig> = {
  type: "wireguard",

  parse(options: Options) {
    const mtu = options.integer("MTU", 0, 65535) ?? 0;
    if (mtu !== 0 && mtu < 1280 + overhead)
      options.refuse("MTU", `${mtu} leaves less than 1280 bytes after ${overhead} bytes of encapsulation`);
    const mode = options.text("Mode") ?? "separate";
    if (!isMode(mode)) options.refuse("Mode", `${JSON.stringify(mode)} is not one of ${modes.join(", ")}`);
    const presharedKey = options.text("PSK") || null;
    // The value is a secret, and refusals are logged.
    if (presharedKey !== null && !publicKeyPattern.test(presharedKey))
      options.refuse("PSK", "must be 32 bytes in base64; generate one with `wg genpsk`");
    return {
      type: "wireguard",
      presharedKey,
      port: options.integer("ListenPort", 0, 65535) || 51820,
      portV6: options.integer("ListenPortV6", 0, 65535) || 51821,
      mtu: mtu || null,
      mode,
      keepalive: options.integer("PersistentKeepaliveInterval", 0, 65535) ?? 0,
    };
  },

  mtu: (config, host) => underlayMtu(host, config.mtu) - overhead,

  needs: () => ({ type: "wireguard-key" }),

  refusal: (_, host) => missingAddress(host),

  attributes(config, { prepared, networks }) {
    const data = (family: Family): unknown =>
      networks[family] === null ? undefined : { PublicKey: prepared, Port: portOf(config, family) };
    return { type: "wireguard", data: { ipv4: data("ipv4"), ipv6: data("ipv6") } };
  },

  desired(config, self, leases) {
    const used = families.filter((family) => self.subnets[family] !== null);
    const carriers = config.mode === "separate" ? used : used.slice(0, 1);
    return {
      ...emptyState,
      devices: carriers.map((family) => deviceOf(config, self, family)),
      networks: used.flatMap((family) => self.networks[family] ?? []),
      addresses: used.map((family) => ({
        device: wireguardDeviceName(config, family),
        prefix: hostPrefix(baseOf(self.subnets[family]!)),
      })),
      routes: used.map((family) =>
        unicastRoute(wireguardDeviceName(config, family), self.networks[family]!, null),
      ),
      wireguardPeers: leases.flatMap((lease) => peersOfLease(config, self, lease)),
    };
  },
};

function isMode(text: string): text is Mode {
  return (modes as readonly string[]).includes(text);
}

export function wireguardDeviceName({ mode }: WireguardConfig, family: Family): string {
  return mode === "separate" && family === "ipv6" ? "flannel-wg-v6" : "flannel-wg";
}

function portOf({ mode, port, portV6 }: WireguardConfig, family: Family): number {
  return mode === "separate" && family === "ipv6" ? portV6 : port;
}

function deviceOf(config: WireguardConfig, self: BackendSelf, family: Family): WireguardDevice {
  return {
    kind: "wireguard",
    name: wireguardDeviceName(config, family),
    mac: null,
    mtu: wireguard.mtu(config, self),
    publicKey: self.prepared ?? "",
    port: portOf(config, family),
  };
}

function peersOfLease(config: WireguardConfig, self: BackendSelf, lease: SubnetLease): WireguardPeer[] {
  const sides = families.flatMap((family) =>
    peersOf(self, [lease], family, "wireguard").map((peer) => ({ family, ...peer })),
  );
  const peer = (via: { family: Family } & Peer, subnets: PrefixText[]): WireguardPeer[] => {
    const { family, publicIp, data } = via;
    const publicKey = isObject(data) ? fieldOf(data, "PublicKey") : undefined;
    if (typeof publicKey !== "string" || !publicKeyPattern.test(publicKey)) return [];
    // Flannel before 0.26.6 does not say its port, and expects ours.
    const port = isObject(data) ? fieldOf(data, "Port") : undefined;
    return [
      {
        device: wireguardDeviceName(config, family),
        publicKey,
        presharedKey: config.presharedKey,
        address: publicIp,
        port:
          typeof port === "number" && Number.isInteger(port) && port > 0 && port < 65536
            ? port
            : portOf(config, family),
        keepalive: config.keepalive,
        subnets,
      },
    ];
  };
  if (config.mode === "separate") return sides.flatMap((side) => peer(side, [side.subnet]));
  const subnets = sides.map((side) => side.subnet);
  const family = underlay(config.mode, self, lease);
  const via = sides.find((side) => side.family === family) ?? sides[0];
  return via ? peer(via, subnets) : [];
}

const privateRanges: readonly PrefixText[] = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"];
const localRange = "fc00::/7";

/** Over which family the peer is reached by a device that carries both. */
function underlay(mode: Exclude<Mode, "separate">, self: BackendSelf, { attributes }: SubnetLease): Family {
  if (mode !== "auto") return mode;
  const isGlobal = (address: AddressText | null): boolean =>
    address !== null && !isWithin(address, localRange);
  const isPrivate = privateRanges.some((range) => isWithin(formatIpv4(attributes.publicIp), range));
  return isPrivate && isGlobal(attributes.publicIpv6) && isGlobal(self.publicIps.ipv6) ? "ipv6" : "ipv4";
}
