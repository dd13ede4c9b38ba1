/** What ADD answers (flannel.md 6.1), in the form of each version, and how CHECK reads it back. */

import { isObject } from "../../../base/json.ts";
import type { AddressText, PrefixText } from "../address.ts";
import { familyOf } from "../address.ts";
import { fieldOf } from "../json.ts";
import type { ContainerRoute } from "./bridge-network.ts";
import type { Fields } from "./fields.ts";
import { type CniVersion, isSince } from "./version.ts";

export interface ResultInterface {
  readonly name: string;
  readonly mac: string;
  readonly mtu: number;
  /** Path of the container's namespace; null for interfaces of the host. */
  readonly sandbox: string | null;
}

export interface ResultAddress {
  readonly address: PrefixText;
  readonly gateway: AddressText | null;
}

/** Of one container. */
export interface AddResult {
  /** Bridge, the host's end, the container's end. */
  readonly interfaces: readonly ResultInterface[];
  /** All on the last interface. */
  readonly addresses: readonly ResultAddress[];
  readonly routes: readonly ContainerRoute[];
  readonly dns: Fields;
}

export function formatResult(result: AddResult, version: CniVersion): object {
  if (!isSince(version, "0.3.0")) return formatLegacyResult(result, version);
  const on = result.interfaces.length - 1;
  return {
    cniVersion: version,
    interfaces: result.interfaces.map(({ name, mac, mtu, sandbox }) => ({
      name,
      mac,
      ...(isSince(version, "1.1.0") ? { mtu } : {}),
      ...(sandbox === null ? {} : { sandbox }),
    })),
    ips: result.addresses.map(({ address, gateway }) => ({
      ...(isSince(version, "1.0.0") ? {} : { version: familyOf(address) === "ipv4" ? "4" : "6" }),
      interface: on,
      address,
      ...(gateway === null ? {} : { gateway }),
    })),
    routes: result.routes.map(formatRoute),
    dns: result.dns,
  };
}

/** Versions 0.1.0 and 0.2.0 have no interfaces, and one address per family, which holds the routes of that family. */
function formatLegacyResult({ addresses, routes, dns }: AddResult, version: CniVersion): object {
  const families = addresses.map(({ address, gateway }) => {
    const own = routes.filter(({ destination }) => familyOf(destination) === familyOf(address));
    const config = {
      ip: address,
      ...(gateway === null ? {} : { gateway }),
      ...(own.length === 0 ? {} : { routes: own.map(formatRoute) }),
    };
    return [familyOf(address) === "ipv4" ? "ip4" : "ip6", config];
  });
  return { cniVersion: version, ...Object.fromEntries(families), dns };
}

function formatRoute({ destination, gateway }: ContainerRoute): object {
  return { dst: destination, ...(gateway === null ? {} : { gw: gateway }) };
}

/** Of an earlier result, what can be compared with the container. What does not have its form is left out. */
export function containerOf(result: Fields, ifname: string): { mac: string | null; addresses: PrefixText[] } {
  const list = (value: unknown): Fields[] => (Array.isArray(value) ? value.filter(isObject) : []);
  const inside = list(fieldOf(result, "interfaces")).find(
    (entry) => fieldOf(entry, "name") === ifname && fieldOf(entry, "sandbox"),
  );
  const mac = inside && fieldOf(inside, "mac");
  const addresses = list(fieldOf(result, "ips")).map((entry) => fieldOf(entry, "address"));
  return {
    mac: typeof mac === "string" ? mac : null,
    addresses: addresses.filter((address) => typeof address === "string"),
  };
}
