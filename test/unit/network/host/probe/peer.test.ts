/**
 * Probes of a peer that takes no part, on the real kernel: two namespaces with a vxlan device each, made by hand, and everything that can
 * be wrong between them. Needs root, `ip`, `bridge` and `nft` (the test's tools, not the product's).
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { test } from "tap";
import { judgePeer, type PeerFacts } from "../../../../../src/network/core/check/verdict.ts";
import type { PeerRequest } from "./peer-host.ts";

const helper = fileURLToPath(new URL("peer-host.ts", import.meta.url));
const [here, there] = [`argosy-here-${process.pid}`, `argosy-there-${process.pid}`] as const;
const run = (program: string, ...words: string[]) => execFileSync(program, words, { stdio: "pipe" });
const inside = (namespace: string, line: string) =>
  run("ip", "netns", "exec", namespace, "sh", "-c", `set -e; ${line}`);

function whyNot(): string | false {
  if (process.getuid?.() !== 0) return "needs root to make network namespaces";
  try {
    run("ip", "netns", "add", here);
    run("ip", "netns", "add", there);
    inside(here, "bridge -V; nft -v");
    return false;
  } catch (error) {
    return `cannot make network namespaces with ip, bridge and nft: ${error}`;
  }
}

/** Host `own` of the two: its end of the wire, its tunnel, and the entries for the other. */
const host = (own: number, other: number) => `
  ip link set lo up
  ip addr add 10.66.0.${own}/24 dev wire; ip addr add fd00:66::${own}/64 dev wire nodad; ip link set wire up
  ip link add flannel.1 address 02:00:00:00:00:0${own} type vxlan id 1 local 10.66.0.${own} dev wire dstport 8472 nolearning
  ip addr add 10.5.${own}.0/32 dev flannel.1; ip link set flannel.1 up
  ip neigh add 10.5.${other}.0 lladdr 02:00:00:00:00:0${other} dev flannel.1 nud permanent
  bridge fdb add 02:00:00:00:00:0${other} dst 10.66.0.${other} dev flannel.1
  ip route add 10.5.${other}.0/24 via 10.5.${other}.0 dev flannel.1 onlink`;

/** A firewall of the other host with one rule. */
const drop = (what: string) => `nft '
  flush ruleset
  add table ip lab
  add chain ip lab in { type filter hook input priority 0; }
  add rule ip lab in ${what} drop'`;

const terms = { mtu: 1450, port: 1, carrier: "UDP port 8472", overhead: 50 };
const reason = whyNot();

test("what is between two hosts", { skip: reason }, async (t) => {
  run("ip", "link", "add", "wire", "netns", here, "type", "veth", "peer", "name", "wire", "netns", there);
  inside(here, host(1, 2));
  inside(there, host(2, 1));
  const child = spawn("ip", ["netns", "exec", here, process.execPath, helper], {
    stdio: ["ignore", "inherit", "inherit", "ipc"],
    env: { ...process.env, NODE_OPTIONS: "" },
  });
  t.teardown(() => {
    child.disconnect();
    for (const namespace of [here, there]) run("ip", "netns", "del", namespace);
  });
  const probe = async (request: Partial<PeerRequest> = {}) => {
    const answer = once(child, "message");
    child.send({ inside: "10.5.2.0", mtu: 1450, ...request });
    const [facts] = (await answer) as [PeerFacts];
    return { ...facts, state: judgePeer(facts, terms).state };
  };

  t.match(await probe(), { state: "ok", roundTripMs: Number, pathMtu: 1450 });

  t.match(await probe({ inside: "fd00:66::2", mtu: 1500 }), { pathMtu: 1500, tcp: true }, "IPv6");

  // host-gw: the other host passes on what is for a subnet whose bridge nobody has made yet.
  inside(here, "ip route add 10.5.9.0/24 via 10.66.0.2");
  inside(there, "ip route add 10.5.9.0/24 via 10.66.0.77; echo 1 >/proc/sys/net/ipv4/ip_forward");
  const direct = { inside: "10.5.9.1", mtu: 1500, isDirect: true };
  t.match(await probe(direct), { state: "ok", pathMtu: 1500 }, "without a bridge");
  inside(there, "ip addr add 10.5.9.1/32 dev lo");
  t.match(await probe(direct), { state: "ok", pathMtu: 1500 }, "with one");

  // What hides on a virtual wire shows once its packets are complete: the outer checksum is of the port before it was masqueraded.
  inside(
    here,
    `nft '
      add table ip lab
      add chain ip lab out { type nat hook postrouting priority 100; }
      add rule ip lab out udp dport 8472 masquerade fully-random'`,
  );
  t.match(await probe({ offloadOff: "wire" }), { state: "checksum", tcp: false, tcpByHand: true });
  t.match(await probe({ offloadOff: "flannel.1" }), { state: "ok" }, "the remedy");
  inside(here, "nft flush ruleset");

  const walls: [what: string, found: object][] = [
    ["meta length > 1400", { state: "mtu", pathMtu: 1350 }],
    ["udp dport 8472", { state: "unreachable", underlay: true }],
    ["meta l4proto tcp", { state: "tcp-silent", tcpByHand: false, pathMtu: 1450 }],
    ["meta l4proto icmp", { state: "ok", pathMtu: 1450, roundTripMs: Number }],
    ["meta l4proto != tcp", { state: "unreachable", underlay: true }],
  ];
  for (const [what, found] of walls) {
    inside(there, drop(what));
    t.match(await probe(), found, what);
  }
  const firewall = (...rules: string[]) =>
    inside(
      there,
      `nft 'flush ruleset
      add table ip lab
      add chain ip lab in { type filter hook input priority 0; policy drop; }
      ${rules.map((rule) => `add rule ip lab in ${rule}`).join("\n")}'`,
    );
  const tunnel = ["ct state established,related accept", "udp dport 8472 accept"];
  const documented = [
    ...tunnel,
    "ip saddr 10.5.0.0/16 tcp dport 53 accept",
    "iif wire tcp dport 2379 accept",
  ];
  firewall(...documented);
  t.match(await probe(), { state: "ok", pathMtu: 1450 }, "the rules of agent net firewall");
  t.match(await probe(direct), { state: "ok", pathMtu: 1500 }, "the same without a tunnel");
  firewall("meta length > 1400 drop", ...documented);
  t.match(await probe(), { state: "mtu", pathMtu: 1350 }, "the MTU is measured without pings");
  firewall(...documented, "reject");
  t.match(await probe(), { state: "ok", pathMtu: 1450 }, "a firewall that rejects");
  firewall(...tunnel);
  inside(there, "ip route add 10.5.2.0/24 dev wire");
  t.match(await probe(), { state: "ping-silent", isRouted: true }, "a host that only forwards");

  inside(there, "nft flush ruleset; ip link set wire down");
  t.match(await probe(), { state: "unreachable", underlay: false }, "the host is away");
  inside(here, "ip route del 10.5.2.0/24");
  t.match(await probe(), { state: "unreachable", refusal: /no route/ });
});
