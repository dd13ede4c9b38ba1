/**
 * The network configuration that an operator writes to `<prefix>/config` (flannel.md 1): read tolerantly, judged strictly.
 * A refusal is a value that names the field, since a bad configuration means "wait for a better one", never an error.
 *
 * Two deviations from flannel, both in docs/reference/compatibility.md: a configuration without Backend means vxlan here (flannel's
 * default is udp, although its documentation says vxlan), and backends that are missing in the table are refused.
 */

import { isObject } from "../../base/json.ts";
import { addressBytes, addressText, hostPrefix, isAligned, type PrefixText, prefixParts } from "./address.ts";
import { type BackendConfig, backendNamed, backendTypes } from "./backends/table.ts";
import { Ipv4 } from "./ipv4.ts";
import { Ipv6 } from "./ipv6.ts";
import { parseJson } from "./json.ts";
import { type IgnoredField, Options, Refusal, refuse } from "./options.ts";
import { readRange, type SubnetRange } from "./subnet-range.ts";

/** A valid configuration. */
export interface NetworkConfig extends SubnetRange<Ipv4> {
  /** Null: IPv4 only. */
  readonly ipv6: SubnetRange<Ipv6> | null;
  readonly backend: BackendConfig;
  /** Sources outside the cluster that may connect to overlay addresses in a secured cluster. Absent if there are none. */
  readonly allowFrom?: readonly PrefixText[];
  /** Set if the operator accepts plain text between public addresses. */
  readonly allowUnencrypted?: true;
}

const allowFromMax = 256;

export type ConfigVerdict =
  | { readonly ok: true; readonly config: NetworkConfig; readonly ignored: readonly IgnoredField[] }
  | { readonly ok: false; readonly problem: string };

/** Reads and judges the text under `<prefix>/config`. */
export function parseNetworkConfig(text: string): ConfigVerdict {
  const parsed = parseJson(text);
  if (!parsed.ok) return { ok: false, problem: `config: invalid JSON (${parsed.problem})` };
  if (!isObject(parsed.value)) return { ok: false, problem: "config: must be a JSON object" };
  try {
    const options = new Options(parsed.value);
    const config = readConfig(options);
    return { ok: true, config, ignored: options.ignored() };
  } catch (error) {
    if (error instanceof Refusal) return { ok: false, problem: error.message };
    throw error;
  }
}

function readConfig(options: Options): NetworkConfig {
  if (!options.boolean("EnableIPv4", true))
    refuse(
      "EnableIPv4",
      "cannot be false because leases are keyed by IPv4 subnet; set Network to an unused IPv4 range",
    );
  const hasIpv6 = options.boolean("EnableIPv6", false);
  // Rules are nftables' anyway.
  options.boolean("EnableNFTables", false);
  const range = readRange(options, "ipv4", (value) => Ipv4(Number(value)));
  const allowFrom = readAllowFrom(options);
  return {
    ...range,
    ipv6: hasIpv6 ? readRange(options, "ipv6", Ipv6) : null,
    backend: readBackend(options.object("Backend", { Type: "vxlan" })),
    ...(allowFrom.length > 0 && { allowFrom }),
    ...(options.boolean("AllowUnencrypted", false) && { allowUnencrypted: true }),
  };
}

function readAllowFrom(options: Options): PrefixText[] {
  const ranges = options.value("AllowFrom") ?? [];
  if (!Array.isArray(ranges) || ranges.length > allowFromMax)
    refuse("AllowFrom", `must be a list of at most ${allowFromMax} ranges, for example ["192.168.1.0/24"]`);
  return ranges.map((text: unknown) => {
    const given = typeof text === "string" ? text : "";
    const parts = prefixParts(addressBytes(given) ? hostPrefix(given) : given);
    if (!parts)
      refuse("AllowFrom", `${JSON.stringify(text)} is not a valid address or CIDR (example: 192.168.1.0/24)`);
    const range = `${addressText(parts.address)}/${parts.length}`;
    if (!isAligned(range))
      refuse(
        "AllowFrom",
        `${range} has host bits set; use the first address of the range, or a single address`,
      );
    return range;
  });
}

function readBackend(options: Options): BackendConfig {
  const name = options.value("Type");
  if (typeof name !== "string") options.refuse("Type", "is required, for example vxlan");
  const backend = backendNamed(name.toLowerCase());
  if (!backend)
    options.refuse("Type", `${JSON.stringify(name)} is not supported; use one of ${backendTypes.join(", ")}`);
  return backend.parse(options);
}

/** True if `text` is a valid configuration whose backend encrypts. */
export function isEncrypted(text: string): boolean {
  const verdict = parseNetworkConfig(text);
  return verdict.ok && verdict.config.backend.type === "wireguard";
}
