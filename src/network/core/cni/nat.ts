/**
 * Address translation for containers as one nftables table of our own: published ports (flannel.md 6.3 E) and hiding behind the host (6.3 C).
 * The table is always written whole, in one transaction: then a container that went, a port that moved and rules that somebody flushed are
 * one case.
 */
import { type AddressText, baseOf, type Family, families, familyOf, type PrefixText } from "../address.ts";
import { match, meta, type NftCommand, prefixValue } from "../firewall/nft-json.ts";
import type { Attachment } from "./call.ts";
import type { PortMapping } from "./port-mapping.ts";

export const natTable = { family: "inet", name: "argosy-cni" } as const;

/** What one container needs of the firewall. */
export interface NatRecord extends Attachment {
  readonly network: string;
  readonly bridge: string;
  readonly addresses: readonly PrefixText[];
  /** Whoever lives in these is on the same bridge. */
  readonly subnets: readonly PrefixText[];
  readonly ports: readonly PortMapping[];
  /** Networks in which its addresses are known, or null: it is never hidden. */
  readonly overlay: readonly PrefixText[] | null;
}

/** Packets that a container sends to a published port take the way back over the host only if they seem to come from it. */
const hairpinMark = 0x2000;
const multicast = { ipv4: prefixValue("224.0.0.0/4"), ipv6: prefixValue("ff00::/8") };
const protocolOf = { ipv4: "ip", ipv6: "ip6" } as const;

/** The transaction that makes the table say what the records say; without any there is no table. */
export function natTransaction(records: readonly NatRecord[]): NftCommand[] {
  // Deleting needs something to delete.
  const anew = [{ add: { table: natTable } }, { delete: { table: natTable } }];
  if (records.length === 0) return anew;
  const rules = [
    guardRule,
    ...publishedRules(records),
    rule("arriving", [match({ fib: { result: "type", flags: ["daddr"] } }, "local"), jump("published")]),
    // What comes from ::1 cannot leave the host. Refused, a client of "localhost" tries 127.0.0.1; otherwise it would wait for minutes.
    rule("leaving", [match(payload("ip6", "daddr"), "::1"), { return: null }]),
    rule("leaving", [match({ fib: { result: "type", flags: ["daddr"] } }, "local"), jump("published")]),
    rule("hiding", [match({ "&": [meta("mark"), hairpinMark] }, hairpinMark), masquerade]),
    ...hidingRules(records),
  ];
  return [...anew, { add: { table: natTable } }, ...chains, ...rules];
}

const chains = [
  chain("guard", { type: "filter", hook: "prerouting", prio: -300, policy: "accept" }),
  chain("published", {}),
  chain("arriving", { type: "nat", hook: "prerouting", prio: -100, policy: "accept" }),
  chain("leaving", { type: "nat", hook: "output", prio: -100, policy: "accept" }),
  chain("hiding", { type: "nat", hook: "postrouting", prio: 100, policy: "accept" }),
];

/**
 * Ports are published on 127.0.0.1, too, for which the kernel has to route such addresses (route_localnet). Containers must not profit; nor must the
 * host's neighbours, whose packets to a port there would have a container's address before the kernel looks where they came from.
 */
const guardRule = rule("guard", [
  match(meta("iifname"), "lo", "!="),
  match(payload("ip", "daddr"), prefixValue("127.0.0.0/8")),
  { drop: null },
]);

function publishedRules(records: readonly NatRecord[]): NftCommand[] {
  const near = (prefix: PrefixText): NftCommand =>
    rule("published", [
      match(payload(protocolOf[familyOf(prefix)], "saddr"), prefixValue(prefix)),
      setMark("|", hairpinMark),
    ]);
  const subnets = new Set(records.flatMap((record) => record.subnets));
  return [
    near("127.0.0.0/8"),
    ...[...subnets].map(near),
    // The last one published wins, as with the standard plugin.
    ...records.toReversed().flatMap((record) => record.ports.flatMap((port) => portRules(record, port))),
    rule("published", [setMark("&", 0xffffffff - hairpinMark)]),
  ];
}

function portRules(
  record: NatRecord,
  { protocol, hostPort, containerPort, hostIp }: PortMapping,
): NftCommand[] {
  return record.addresses.flatMap((prefix) => {
    const family = familyOf(prefix);
    if (hostIp !== null && familyOf(hostIp) !== family) return [];
    const to = { family: protocolOf[family], addr: baseOf(prefix), port: containerPort };
    const on = hostIp === null ? [] : [match(payload(protocolOf[family], "daddr"), hostIp)];
    const of = match(meta("nfproto"), family);
    return [
      rule(
        "published",
        [of, ...on, match(payload(protocol, "dport"), hostPort), { dnat: to }],
        record.containerId,
      ),
    ];
  });
}

/** One rule a family and overlay: `saddr {containers} daddr != {overlay} masquerade`. */
function hidingRules(records: readonly NatRecord[]): NftCommand[] {
  const groups = new Map<string, { family: Family; overlay: PrefixText[]; addresses: AddressText[] }>();
  for (const { overlay, addresses } of records) {
    if (overlay === null) continue;
    for (const family of families) {
      const own = addresses.filter((prefix) => familyOf(prefix) === family).map(baseOf);
      const known = overlay.filter((prefix) => familyOf(prefix) === family);
      const key = `${family} ${known.join()}`;
      const group = groups.get(key) ?? { family, overlay: known, addresses: [] };
      group.addresses.push(...own);
      if (own.length > 0) groups.set(key, group);
    }
  }
  return [...groups.values()].map(({ family, overlay, addresses }) => {
    const protocol = protocolOf[family];
    const near = [...overlay.map(prefixValue), multicast[family]];
    return rule("hiding", [
      match(payload(protocol, "saddr"), { set: addresses }),
      match(payload(protocol, "daddr"), { set: near }, "!="),
      masquerade,
    ]);
  });
}

const masquerade = { masquerade: { flags: "fully-random" } };

function rule(name: string, expr: readonly object[], comment?: string): NftCommand {
  // nftables keeps 128 bytes of a comment.
  const said = comment === undefined ? {} : { comment: comment.slice(0, 127) };
  return { add: { rule: { family: natTable.family, table: natTable.name, chain: name, expr, ...said } } };
}

function chain(name: string, hook: object): NftCommand {
  return { add: { chain: { family: natTable.family, table: natTable.name, name, ...hook } } };
}

function payload(protocol: string, field: string): object {
  return { payload: { protocol, field } };
}

function jump(target: string): object {
  return { jump: { target } };
}

function setMark(operator: "|" | "&", bits: number): object {
  return { mangle: { key: meta("mark"), value: { [operator]: [meta("mark"), bits] } } };
}
