/** The flags of `agent run` that concern the overlay. They have flannel's names where flannel has them (flannel.md 5). */
import { isIPv4, isIPv6 } from "node:net";
import { goRegExp } from "../base/go-regexp.ts";
import { type AddressText, addressBytes, addressText, type PerFamily } from "../network/core/address.ts";
import type { FirewallOptions } from "../network/core/firewall/rules.ts";
import type { ExternalChoice } from "../network/core/kernel-port.ts";
import { absolutePath, ConfigError, integer, type RunFlags } from "./config.ts";
import { parseFirewall } from "./firewall.ts";

/** Where one network has its keys, and tells its subnet. */
export interface NetworkPlace {
  readonly name: string;
  readonly prefix: string;
  readonly subnetFile: string;
}

export interface NetworkFlags {
  readonly mode: "auto" | "off";
  /** At least one, also where the overlay is off: others' configuration can be read and written here all the same. */
  readonly places: readonly [NetworkPlace, ...NetworkPlace[]];
  readonly choice: ExternalChoice;
  readonly publicIps: PerFamily<AddressText | null>;
  /** How long before its end a lease is renewed. */
  readonly renewMarginMinutes: number;
  readonly firewall: FirewallOptions;
}

/** Throws ConfigError. */
export function parseNetwork(flags: RunFlags): NetworkFlags {
  const usual: NetworkPlace = {
    name: "default",
    prefix: parsePrefix(flags),
    subnetFile: absolutePath(flags, "subnet-file", "/run/flannel/subnet.env"),
  };
  const words = listOf(flags, "network");
  const isOff = words.includes("off");
  if (isOff && words.length > 1) throw new ConfigError("network", "off goes with nothing else");
  const places = isOff ? [] : words.map((word) => (word === "auto" ? usual : placeOf(word)));
  const [first = usual, ...others] = places;
  for (const field of ["name", "prefix"] as const) {
    const values = places.map((place) => place[field]);
    const twice = values.find((value, at) => values.indexOf(value) !== at);
    if (twice !== undefined) throw new ConfigError("network", `two networks have the ${field} ${twice}`);
  }
  return {
    mode: isOff ? "off" : "auto",
    places: [first, ...others],
    choice: parseChoice(flags),
    publicIps: {
      ipv4: address(flags, "public-ip", isIPv4, "an IPv4 address such as 10.0.0.1"),
      ipv6: address(flags, "public-ipv6", isIPv6, "an IPv6 address such as fd00::1"),
    },
    renewMarginMinutes: integer(flags, "subnet-lease-renew-margin", 60, { min: 1, max: 1439 }),
    firewall: parseFirewall(flags),
  };
}

/** In an external etcd the keys may lack the leading slash, as flannel allows. Our own store needs it to show them through the v2 API too. */
function parsePrefix(flags: RunFlags): string {
  const given = flags["network-prefix"];
  if (given && !given.startsWith("/") && flags["etcd-endpoints"] !== undefined)
    return given.replace(/\/+$/, "");
  return absolutePath(flags, "network-prefix", "/coreos.com/network");
}

/** `NAME=PREFIX`. The file is where flannel had that of several networks (flannel.md 3.7). */
function placeOf(word: string): NetworkPlace {
  const [, name, prefix] = /^([A-Za-z0-9._-]+)=(\/.*[^/])\/?$/.exec(word) ?? [];
  if (name === undefined || prefix === undefined) {
    throw new ConfigError("network", `"${word}" is neither auto nor off nor NAME=/PATH/OF/ITS/KEYS`);
  }
  return { name, prefix, subnetFile: `/run/flannel/networks/${name}.env` };
}

function parseChoice(flags: RunFlags): ExternalChoice {
  const reach = flags["iface-can-reach"];
  if (reach !== undefined && addressBytes(reach) === null)
    throw new ConfigError("iface-can-reach", `"${reach}" is not an IP address`);
  return {
    ifaces: listOf(flags, "iface"),
    // Expressions have commas of their own, but never blanks.
    patterns: (flags["iface-regex"] ?? "").split(/\s+/).filter(Boolean).map(pattern),
    reach,
    publicIp: flags["public-ip"],
  };
}

function pattern(source: string): RegExp {
  try {
    return goRegExp(source);
  } catch (error) {
    throw new ConfigError("iface-regex", (error as SyntaxError).message);
  }
}

function address(
  flags: RunFlags,
  flag: string,
  isOne: (text: string) => boolean,
  what: string,
): AddressText | null {
  const text = flags[flag];
  if (text === undefined) return null;
  const bytes = isOne(text) ? addressBytes(text) : null;
  if (bytes === null) throw new ConfigError(flag, `"${text}" is not ${what}`);
  return addressText(bytes);
}

/** What stands between commas or blanks: a flag that is given several times comes with blanks. */
function listOf(flags: RunFlags, flag: string): string[] {
  return (flags[flag] ?? (flag === "network" ? "auto" : "")).split(/[\s,]+/).filter(Boolean);
}
