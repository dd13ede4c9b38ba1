/** The fixed part of the balancer's nftables table. ../DESIGN.md explains the rules, which must load with nft 0.9.8. */
import { subnetAddress } from "../../../../network/core/check/terms.ts";
import { serviceTable } from "../../../../network/core/firewall/service-table.ts";
import { virtualRange } from "../../../spec/model/endpoints.ts";
import type { BalancerHost } from "./frontends.ts";

export const table = `${serviceTable.family} ${serviceTable.name}`;

/** Adding the table first lets the deletion succeed if there is none. */
const removeTable = `add table ${table}\ndelete table ${table}\n`;

const protocols = ["tcp", "udp"] as const;

/** The priority of a packet that the host's input rules have accepted, and that arrives for the second time. */
const accepted = "a590:0";
/** After every chain of another program, and before conntrack confirms the connection. */
const lastPriority = 2 ** 31 - 2;
/** That of IPv6. No overlay has a smaller one in practice. */
const smallestMtu = 1280;
const sendCopy = 'dup to 127.0.0.1 device "lo"';

/** Replaces the table with one that has no frontends. */
export function emptyTable({ network, subnet, gateway }: BalancerHost): string {
  const each = (rule: (protocol: string) => string): string => protocols.map(rule).join("\n");
  const otherAddress = each((p) => `${p} dport @${p}_bound ip daddr . ${p} dport != @${p}_bound_to return`);
  const loopback = "ct status snat ct original ip daddr 127.0.0.1 ct original ip saddr 127.0.0.1";
  const translatedLoopback = `${loopback} ct reply ip saddr ${network}`;
  const gatewayHex = `0x${Buffer.from(gateway.split(".").map(Number)).toString("hex")}`;
  return `${removeTable}table ${table} {
map virtual_targets { type ipv4_addr . classid : ipv4_addr; }
${each((p) => `map ${p}_targets { type inet_service . classid : ipv4_addr . inet_service; }`)}
${each((p) => `set ${p}_served { type inet_service; }\nset ${p}_refused { type inet_service; }`)}
${each((p) => `set ${p}_bound { type inet_service; }\nset ${p}_bound_to { type ipv4_addr . inet_service; }`)}
${each((p) => `set ${p}_bypassing { type inet_service; }`)}
set checked { type ifname; }
chain unchecked { }
chain large_datagram { }
chain reinject { }
chain virtual_pick { }
chain to_proxy { }
chain from_overlay { }
chain past_proxy { }
${each((p) => `chain ${p}_pick { }`)}

chain published {
  ip daddr ${gateway} th dport 53 return
  ${otherAddress}
  ${each((p) => `${p} dport @${p}_served goto ${p}_pick`)}
}
# Without a translation, a packet continues to the input hook, where the host's firewall sees it.
chain arriving {
  meta priority ${accepted} goto published
  ip saddr ${subnet} fib saddr . iif oif exists goto published
  ip saddr ${network} ip daddr ${subnet} goto published
  ${each((p) => `${p} dport @${p}_bypassing goto published`)}
  iifname != @checked goto unchecked
  meta l4proto udp ip length > ${smallestMtu} jump large_datagram
}
chain after_firewall {
  type filter hook input priority ${lastPriority};
  ct state != new return
  iif lo return
  meta priority ${accepted} return
  ct status dnat return
  fib daddr type != local return
  ip daddr ${gateway} th dport 53 return
  ${otherAddress}
  ${each((p) => `${p} dport @${p}_served iifname @checked goto reinject\n${p} dport @${p}_served goto refuse`)}
}
# Priority -90 lets the port mappings of Docker and CNI containers go first.
chain nat_prerouting {
  type nat hook prerouting priority -90;
  ip daddr ${virtualRange} ip saddr ${subnet} fib saddr . iif oif exists goto virtual_pick
  ip saddr ${subnet} tcp dport { 80, 443 } jump to_proxy
  ip saddr != ${subnet} ip daddr ${gateway} tcp dport { 80, 443 } jump from_overlay
  ip daddr != 127.0.0.0/8 fib daddr type local goto arriving
}
chain nat_output {
  type nat hook output priority -90;
  ip daddr ${virtualRange} goto virtual_pick
  ip daddr 127.0.0.1 ip saddr ${gateway} goto published
  ip daddr != 127.0.0.0/8 fib daddr type local goto published
}
chain nat_postrouting {
  type nat hook postrouting priority 90;
  oif lo return
  ct original ip daddr ${virtualRange} goto source
  ${each((p) => `ct status dnat ip daddr ${network} meta l4proto ${p} ct original proto-dst @${p}_served goto source`)}
}
# The client's address is kept whenever the reply is certain to be routed through this host.
chain source {
  meta priority set none
  ip saddr ${subnet} tcp dport { 80, 443 } jump past_proxy
  ct original ip saddr 127.0.0.0/8 masquerade fully-random
  ip saddr != ${subnet} ip daddr ${subnet} return
  ip saddr ${subnet} ip daddr != ${subnet} ip daddr ${network} return
  masquerade fully-random
}

chain refuse {
  ct state invalid drop
  meta l4proto tcp reject with tcp reset
  reject
}
chain prerouting {
  type filter hook prerouting priority -80;
  ip daddr ${virtualRange} goto refuse
  ip daddr 127.0.0.1 iif != lo ct direction reply ${translatedLoopback} ip daddr set ${gateway}
}
chain input {
  type filter hook input priority 110;
  ip daddr ${gateway} ct direction reply ${translatedLoopback} ip daddr set 127.0.0.1
  ct state != new return
  ip daddr ${gateway} th dport 53 return
  ip daddr 127.0.0.0/8 ip daddr != 127.0.0.1 return
  ${otherAddress}
  ${each((p) => `${p} dport @${p}_refused ct status & dnat == 0 goto refuse`)}
}
# The kernel does not route packets from 127.0.0.1, so they carry the gateway's address while they are routed.
chain loopback {
  type filter hook output priority -150;
  ip daddr != 127.0.0.1 return
  ct direction original ${translatedLoopback} ip saddr set ${gateway}
  ${otherAddress}
  ${each((p) => `ip saddr 127.0.0.1 ct status & confirmed == 0 ${p} dport @${p}_served ip saddr set ${gateway}`)}
}
chain output {
  type filter hook output priority -80;
  # dup gives its copy the flag "don't fragment", with which a large datagram would not fit into the overlay.
  meta priority ${accepted} meta l4proto udp ip frag-off set 0
  ip daddr ${virtualRange} goto refuse
  # While the DNS server is down, resolvers must time out and retry. The offsets are those of the quoted packet's destination.
  icmp type destination-unreachable icmp code port-unreachable @th,192,32 ${gatewayHex} @th,240,16 53 drop
  ip saddr ${gateway} tcp sport 53 tcp flags rst tcp sequence 0 drop
}
}
`;
}

/** Changes nothing, and fails if the kernel cannot copy a packet. */
export const copyProbe = `table ip argosy-probe {\nchain probe {\n${sendCopy}\n}\n}\ndelete table ip argosy-probe\n`;

/** The interfaces whose packets can arrive a second time, or why the kernel cannot do that. */
export type CheckedInterfaces = { readonly names: readonly string[] } | { readonly problem: string };

/**
 * On any other interface the host's rules cannot decide, so its ports are closed if there is a firewall. Where that would last, because the
 * kernel lacks a feature, a port is opened by naming its address.
 */
export function firewallRules(checked: CheckedInterfaces, hasFirewall: boolean): string {
  const commands = [
    `flush set ${table} checked`,
    `flush chain ${table} reinject`,
    `flush chain ${table} unchecked`,
    `flush chain ${table} large_datagram`,
  ];
  // nft has no way to write a quotation mark, and reads an asterisk as a wildcard.
  const names = "names" in checked ? checked.names.filter((name) => !/["*\\]/.test(name)) : [];
  if (names.length > 0)
    commands.push(
      `add element ${table} checked { ${names.map((name) => `"${name}"`).join(", ")} }`,
      `add rule ${table} reinject meta priority set ${accepted} ${sendCopy} drop`,
    );
  // Some kernels leave "don't fragment" on a copy, which may then not fit into the overlay. Without a firewall, no copy is needed.
  if (!hasFirewall)
    commands.push(
      `add rule ${table} unchecked goto published`,
      `add rule ${table} large_datagram goto published`,
    );
  else if ("problem" in checked)
    commands.push(
      ...protocols.map((p) => `add rule ${table} unchecked ${p} dport @${p}_bound goto published`),
    );
  return `${commands.join("\n")}\n`;
}

export interface OverlayHosts {
  readonly publicIp: string | null;
  readonly peers: readonly { readonly publicIp: string; readonly subnet: string }[];
}

/**
 * Sends containers to the proxies of these hosts through the overlay. Otherwise they would be masqueraded, and pass `allow=` as this host.
 * The virtual IP of a service on the hosts' network would be a second way there. The receiver restores the destination, in case it
 * runs another server that listens only on that address.
 */
export function proxyRules({ publicIp: self, peers }: OverlayHosts = { publicIp: null, peers: [] }): string {
  const gateways = new Map(peers.map(({ publicIp, subnet }) => [publicIp, subnetAddress(subnet, 1)]));
  const flush = ["to_proxy", "past_proxy", "from_overlay"]
    .map((chain) => `flush chain ${table} ${chain}\n`)
    .join("");
  if (gateways.size === 0 || !self) return flush;
  return `${flush}add rule ${table} to_proxy dnat to ip daddr map { ${Array.from(gateways, (pair) => pair.join(" : "))} }
add rule ${table} past_proxy ip daddr { ${[...gateways.keys()]} } drop
add rule ${table} from_overlay dnat to ${self}
`;
}
