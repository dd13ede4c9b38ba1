/** The packet filter of isolated replicas: its fixed rules, and the commands for a change. See ../DESIGN.md. */

import { clientPort } from "../../../../cluster/trust/core/records.ts";
import { addressText, familyOf, prefixParts } from "../../../../network/core/address.ts";
import {
  filteredMark,
  isolatedGroup,
  isolationTable,
} from "../../../../network/core/firewall/service-table.ts";
import { virtualRange } from "../../../spec/model/endpoints.ts";
import type { Access } from "../../../spec/model/membership.ts";
import { networksMax } from "../../../spec/model/spec.ts";

export interface FilterHost {
  /** The IPv4 overlay network. */
  readonly network: string;
  readonly gateway: string;
  /** This host's, IPv4 first. */
  readonly subnets: readonly string[];
  /** The UDP port of an overlay that does not authenticate its packets. */
  readonly tunnelPort: number | null;
  /** The addresses of the servers, for replicas with StoreAccess=. */
  readonly servers?: readonly string[];
}

const table = `${isolationTable.family} ${isolationTable.name}`;

/** Where clouds serve a host's credentials. Over IPv6, AWS uses a unique local address. */
const linkLocal: Readonly<Record<string, string>> = { ip: "169.254.0.0/16", ip6: "fe80::/10, fd00:ec2::254" };

const ipOf = (address: string): string => (familyOf(address) === "ipv4" ? "ip" : "ip6");
/** A number as nft writes a packet priority. */
const priority = (value: number): string => `${(value >>> 16).toString(16)}:${(value & 0xffff).toString(16)}`;

/** Replaces the table with one that has no members. */
export function emptyTable({ network, gateway, subnets, tunnelPort, servers = [] }: FilterHost): string {
  const both = (rule: (ip: string, type: string) => string): string =>
    `${rule("ip", "ipv4_addr")}\n${rule("ip6", "ipv6_addr")}`;
  const own = (rule: (ip: string, subnet: string) => string): string =>
    subnets.map((subnet) => rule(ipOf(subnet), subnet)).join("\n");
  const [from, to] = [`iifgroup ${isolatedGroup}`, `oifgroup ${isolatedGroup}`];
  const [mark, unmark] = [
    `meta mark set meta mark | ${filteredMark}`,
    `meta mark set meta mark & ${~filteredMark >>> 0}`,
  ];
  // A host has the first two addresses of its subnet.
  const size = 2 ** (32 - prefixParts(subnets[0]!)!.length);
  const masked = (bits: number): string =>
    `& ${addressText(Uint8Array.from([24, 16, 8, 0], (shift) => bits >>> shift))}`;
  const isHost = `${masked(size - 2)} == 0.0.0.0`;
  const isForged = "fib saddr . iif oif missing";
  const isPublished = `ct status dnat ct original ip daddr != ${virtualRange}`;
  const isDiscovery = "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert }";
  // On any address but the gateway, port 53 may be a published port or another program of the host.
  const isDns = `ip daddr ${network} ip daddr ${masked(size - 1)} == 0.0.0.1 meta l4proto { tcp, udp } th dport 53`;
  const slots = Array.from({ length: networksMax }, (_, slot) =>
    both(
      (ip) =>
        `meta priority set ${priority(slot + 1)} meta priority set ${ip} saddr . meta priority map @${ip}_networks ${ip} daddr . meta priority @${ip}_members meta priority set none accept`,
    ),
  );
  return `add table ${table}
delete table ${table}
table ${table} {
${both((ip, type) => `set ${ip}_isolated { type ${type}; }\nset ${ip}_outbound { type ${type}; }\nset ${ip}_no_link_local { type ${type}; }`)}
${both((ip, type) => `map ${ip}_networks { type ${type} . classid : classid; }\nset ${ip}_members { type ${type} . classid; }`)}
set store_clients { type ipv4_addr; }
set published { type ipv4_addr . inet_proto . inet_service; }

chain published_port {
  ${isPublished} accept
  oifgroup != ${isolatedGroup} return
  ip saddr ${subnets[0]} return
  ip saddr ${network} ip saddr ${isHost} accept
}
chain inbound {
  ip daddr . meta l4proto . th dport @published jump published_port
  ${slots.join("\n")}
  counter drop comment "no common network"
}
chain outbound {
  ${both((ip) => `${ip} saddr @${ip}_no_link_local ${ip} daddr { ${linkLocal[ip]} } counter reject comment "link-local address"`)}
  ${both((ip) => `${ip} saddr @${ip}_outbound return`)}
  ${isDns} return
  ${servers.map((server) => `ip saddr @store_clients ip daddr ${server} tcp dport ${clientPort} return`).join("\n")}
  counter drop comment "internal network"
}
chain from_container {
  ${tunnelPort === null ? "" : `udp dport ${tunnelPort} counter drop comment "tunnel packet"`}
  meta l4proto 4 counter drop comment "tunnel packet"
}
chain prerouting {
  type filter hook prerouting priority -70;
  iif lo accept
  ${isDiscovery} accept
  ${from} ${mark} ${isForged} counter drop comment "forged source"
  ${own((ip, subnet) => `${ip} daddr ${subnet} ${mark}`)}
  iifname "cni0" ${isForged} counter drop comment "forged source"
  ct state established,related accept
  ${both((ip) => `${ip} saddr @${ip}_isolated ${isForged} counter drop comment "forged source"`)}
  iifname "cni0" goto from_container
  ${from} goto from_container
}
chain input {
  type filter hook input priority -70;
  ${own((ip, subnet) => `${ip} daddr ${subnet} ${unmark}`)}
  iifgroup != ${isolatedGroup} accept
  ${unmark} ct state established,related accept
  ${isDiscovery} accept
  jump outbound
}
chain forward {
  type filter hook forward priority -70;
  ${from} ${unmark}
  ${own((ip, subnet) => `${ip} daddr ${subnet} ${unmark}`)}
  ct state established,related accept
  ${from} ${isPublished} jump outbound
  ${to} goto inbound
  ${both((ip) => `${ip} daddr @${ip}_isolated goto inbound`)}
  ${from} jump outbound
}
chain postrouting {
  type nat hook postrouting priority 80;
  ${to} return
  ip daddr @ip_isolated ${isPublished} snat ip to ${gateway} fully-random
  ${own((ip, subnet) => `${from} ${ip} daddr ${subnet} masquerade fully-random`)}
}
}
`;
}

/** Follows one table, starting from `emptyTable`. */
export class FilterUpdates {
  /** By address, each as `SET KEY[ : VALUE]`. */
  readonly #elements = new Map<string, ReadonlySet<string>>();
  readonly #networkNumbers = new Map<string, number>();
  #lastNumber = 0;

  /** Empty if the kernel needs no change. */
  commands(addresses: Iterable<string>, accessOf: (address: string) => Access | undefined): string {
    const [deleted, added]: [string[], string[]] = [[], []];
    for (const address of addresses) {
      const [old, wanted] = [
        this.#elements.get(address),
        new Set(this.#elementsOf(address, accessOf(address))),
      ];
      for (const element of old ?? []) if (!wanted.has(element)) deleted.push(element.split(" : ")[0]!);
      for (const element of wanted) if (!old?.has(element)) added.push(element);
      if (wanted.size > 0) this.#elements.set(address, wanted);
      else this.#elements.delete(address);
    }
    if (this.#networkNumbers.size > 2 * networksMax * this.#elements.size) this.#forgetUnusedNetworks();
    return elementCommands("delete", deleted) + elementCommands("add", added);
  }

  #forgetUnusedNetworks(): void {
    const elements = [...this.#elements.values()].flatMap((each) => [...each]);
    const used = new Set(elements.map((element) => element.split(" ").at(-1)));
    for (const [name, number] of this.#networkNumbers)
      if (!used.has(priority(number))) this.#networkNumbers.delete(name);
  }

  *#elementsOf(address: string, access: Access | undefined): Generator<string> {
    if (!access) return;
    const ip = ipOf(address);
    for (const [slot, name] of access.networks.entries()) {
      if (!this.#networkNumbers.has(name)) this.#networkNumbers.set(name, ++this.#lastNumber);
      const number = priority(this.#networkNumbers.get(name)!);
      yield `${ip}_networks ${address} . ${priority(slot + 1)} : ${number}`;
      if (access.isIsolated) yield `${ip}_members ${address} . ${number}`;
    }
    if (!access.isIsolated) return;
    yield `${ip}_isolated ${address}`;
    if (!access.isInternal) yield `${ip}_outbound ${address}`;
    if (access.blocksLinkLocal) yield `${ip}_no_link_local ${address}`;
    if (access.storeAccess && ip === "ip") yield `store_clients ${address}`;
    for (const port of ip === "ip" ? access.ports : [])
      yield `published ${address} . ${port.endsWith("tcp") ? 6 : 17} . ${Number.parseInt(port, 10)}`;
  }
}

function elementCommands(verb: "add" | "delete", elements: readonly string[]): string {
  const bySet = Map.groupBy(elements, (element) => element.slice(0, element.indexOf(" ")));
  return [...bySet]
    .map(
      ([set, group]) =>
        `${verb} element ${table} ${set} { ${group.map((element) => element.slice(set.length + 1)).join(", ")} }\n`,
    )
    .join("");
}
