/** The flags of `agent run` that concern the overlay. They have flannel's names where flannel has them (flannel.md 5). */

import { isIPv4, isIPv6 } from "node:net";
import { ConfigError } from "../../base/config-error.ts";
import { goRegExp } from "../../base/go-regexp.ts";
import { type AddressText, addressBytes, addressText } from "../../network/core/address.ts";
import type { ExternalChoice } from "../../network/core/kernel-port.ts";
import { allOffloads, type Offload } from "../../network/core/udp-tunnel/offloads.ts";
import type { NetworkFlags, NetworkPlace } from "../../network/shell/options.ts";
import { parseFirewall } from "./firewall.ts";
import { type FlagName, type RunFlags, read } from "./flags.ts";

const overlayFlags: readonly FlagName[] = [
  "network",
  "network-prefix",
  "subnet-file",
  "iface",
  "iface-regex",
  "iface-can-reach",
  "public-ip",
  "public-ipv6",
];

/** Throws ConfigError. */
export function parseNetwork(flags: RunFlags, { isSecured }: { readonly isSecured?: boolean }): NetworkFlags {
  const usual: NetworkPlace = {
    name: "default",
    prefix: parsePrefix(flags),
    subnetFile: read(flags, "subnet-file"),
  };
  const words = wordsOf(read(flags, "network"));
  const isOff = words.includes("off");
  if (isOff && words.length > 1)
    throw new ConfigError("network", "off cannot be combined with other networks");
  const places = isOff ? [] : words.map((word) => (word === "auto" ? usual : placeOf(word)));
  const [first = usual, ...others] = places;
  for (const field of ["name", "prefix"] as const) {
    const values = places.map((place) => place[field]);
    const twice = values.find((value, at) => values.indexOf(value) !== at);
    if (twice !== undefined)
      throw new ConfigError("network", `two networks have the ${field} ${twice}; each needs its own`);
  }
  return {
    mode: isOff ? "off" : "auto",
    // A secured host always has --iface and --public-ip, also after `agent init --network off`.
    isRequested: isSecured
      ? flags.network !== undefined
      : overlayFlags.some((flag) => flags[flag] !== undefined),
    places: [first, ...others],
    choice: parseChoice(flags),
    publicIps: {
      ipv4: address(flags, "public-ip", isIPv4, "an IPv4 address such as 10.0.0.1"),
      ipv6: address(flags, "public-ipv6", isIPv6, "an IPv6 address such as fd00::1"),
    },
    renewMarginMinutes: read(flags, "subnet-lease-renew-margin"),
    udpOffloads: parseOffloads(flags),
    firewall: parseFirewall(flags),
  };
}

/** In an external etcd the keys may lack the leading slash, as flannel allows. Our own store needs it to show them through the v2 API too. */
function parsePrefix(flags: RunFlags): string {
  const given = flags["network-prefix"];
  if (given && !given.startsWith("/") && flags["etcd-endpoints"] !== undefined)
    return given.replace(/\/+$/, "");
  return read(flags, "network-prefix");
}

/** `NAME=PREFIX`. The file is where flannel had that of several networks (flannel.md 3.7). */
function placeOf(word: string): NetworkPlace {
  const [, name, prefix] = /^([A-Za-z0-9._-]+)=(\/.*[^/])\/?$/.exec(word) ?? [];
  if (name === undefined || prefix === undefined) {
    throw new ConfigError("network", `"${word}" must be auto, off or NAME=/KEY/PREFIX`);
  }
  return { name, prefix, subnetFile: `/run/flannel/networks/${name}.env` };
}

function parseOffloads(flags: RunFlags): readonly Offload[] {
  const words = wordsOf(read(flags, "udp-offloads").toLowerCase());
  if (words.length === 1 && words[0] === "none") return [];
  if (words.length === 0 || (words.length === 1 && words[0] === "all")) return allOffloads;
  const unknown = words.find((word) => !allOffloads.includes(word as Offload));
  if (unknown !== undefined)
    throw new ConfigError(
      "udp-offloads",
      `"${unknown}" is not an offload; use all, none, or a list of ${allOffloads.join(", ")}`,
    );
  return allOffloads.filter((offload) => words.includes(offload));
}

function parseChoice(flags: RunFlags): ExternalChoice {
  const reach = flags["iface-can-reach"];
  if (reach !== undefined && addressBytes(reach) === null)
    throw new ConfigError("iface-can-reach", `"${reach}" is not an IP address`);
  return {
    ifaces: wordsOf(flags.iface ?? ""),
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
  flag: FlagName,
  isOne: (text: string) => boolean,
  what: string,
): AddressText | null {
  const text = flags[flag];
  if (text === undefined) return null;
  const bytes = isOne(text) ? addressBytes(text) : null;
  if (bytes === null) throw new ConfigError(flag, `"${text}" is not ${what}`);
  return addressText(bytes);
}

/** Splits at commas and spaces: the values of a repeated flag are joined with spaces. */
function wordsOf(text: string): string[] {
  return text.split(/[\s,]+/).filter(Boolean);
}
