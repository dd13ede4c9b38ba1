/**
 * Published ports and the host's firewall, on the real kernel. A packet that was dropped gets no response, so those checks wait briefly.
 *
 *     outside 192.0.2.2 ── 192.0.2.1 host 198.51.100.1 ── 198.51.100.2 peer (10.5.2.2 is the remote replica)
 *                                     └─ cni0 10.5.1.1: replica 10.5.1.2
 */
import { existsSync } from "node:fs";
import { type Test, test } from "tap";
import type { PublishedPort } from "../../../../../src/apps/spec/model/spec.ts";
import { until } from "../../../../support/until.ts";
import { whyNoHost } from "../../../network/host/netns/cni-host.ts";
import { Namespace } from "./namespace.ts";
import { service } from "./records.ts";

const skip = whyNoHost() || (existsSync("/usr/sbin/nft") ? false : "needs nft");
const [vip, local, remote, wan, lan] = ["241.0.0.1", "10.5.1.2", "10.5.2.2", "192.0.2.1", "198.51.100.1"];
const protocols = ["tcp", "udp"] as const;
const both = (hostPort: number, more: Partial<PublishedPort> = {}): PublishedPort[] =>
  protocols.map((protocol) => ({ hostPort, port: 8080, protocol, ...more }));
const dropMs = 100;

interface Site extends Record<"host" | "peer" | "outside" | "replica", Namespace> {
  publish(replicas: string[], ports: PublishedPort[]): Promise<unknown>;
  /** Replaces the host's firewall with one that accepts only this. */
  allow(rules?: string): void;
}

async function createSite(t: Test, setup?: string): Promise<Site> {
  const all = await Promise.all([setup, "true", "true", "true"].map((each) => Namespace.create(each)));
  t.teardown(() => all.map((each) => each.close()));
  const [host, peer, outside, replica] = all as [Namespace, Namespace, Namespace, Namespace];
  const publish: Site["publish"] = (replicas, ports) =>
    host.call("set", [service("db", vip, replicas, ports)]);
  await host.call("start", "10.5.1.1/24");
  await publish([], []);
  host.attach(replica, local);
  host.link(outside, "wan", "192.0.2");
  host.link(peer, "lan", "198.51.100");
  host.sh(`ip route add 10.5.2.0/24 via 198.51.100.2; echo 1 >/proc/sys/net/ipv4/conf/all/rp_filter
    echo 0 >/proc/sys/net/ipv4/icmp_ratemask`);
  peer.sh(`ip address add ${remote}/32 dev lo; ip route add 10.5.1.0/24 via ${lan} src ${remote}`);
  await Promise.all([replica.call("serve", "local", 8080), peer.call("serve", "remote", 8080, remote)]);
  await until("the bridge forwards", async () =>
    (await host.call("tcp", local, 8080, 200)).startsWith("local"),
  );
  const allow: Site["allow"] = (rules = "") =>
    void host.sh(`nft 'add table inet site; delete table inet site; table inet site { chain input {
      type filter hook input priority 200; policy drop; ct state established,related accept; iif lo accept; ${rules}
    }; }'`);
  return { host, peer, outside, replica, publish, allow };
}

async function responds(
  t: Test,
  client: Namespace,
  address: string,
  port: number,
  text: string,
): Promise<void> {
  for (const protocol of protocols)
    t.match(await client.call(protocol, address, port), text, `${address}:${port}/${protocol}: ${text}`);
}

async function isDropped(t: Test, client: Namespace, address: string, port: number): Promise<void> {
  t.equal(await client.call("tcp", address, port, dropMs), "timeout", `${address}:${port}/tcp is dropped`);
  t.equal(await client.call("udp", address, port, 0, dropMs), "timeout", `${address}:${port}/udp is dropped`);
}

test("the host's input rules decide", { skip }, async (t) => {
  const { host, peer, outside, replica, publish, allow } = await createSite(t);
  const filters = (): string => host.sh("tc qdisc show dev lo; tc filter show dev lo egress");
  t.notMatch(filters(), "clsact", "a host without published ports has no filters");
  const ports = [...both(80), ...both(81, { localOnly: true }), ...both(82, { address: wan })];
  await publish([local], ports);

  await t.test("without a firewall, a datagram that the overlay must fragment arrives", async (t) => {
    await publish([remote], ports);
    host.sh("ip link set lan mtu 1400");
    outside.sh("sysctl -qw net.ipv4.ip_no_pmtu_disc=1");
    t.match(await outside.call("udp", wan, 80, 0, 5000, 1450), "remote");
    outside.sh("sysctl -qw net.ipv4.ip_no_pmtu_disc=0");
    await publish([local], ports);
  });

  await t.test("a firewall applies at once, even while the agent is stopped", async (t) => {
    t.equal(await host.call("firewall"), null);
    t.equal(await outside.call("tcpHeld", wan, 80), "local 192.0.2.2");
    await host.call("stop");
    allow();
    for (const port of [80, 81, 82]) await isDropped(t, outside, wan, port);
    await isDropped(t, peer, lan, 80);
    t.equal(await outside.call("tcpHeld", wan, 80), "local 192.0.2.2", "an open connection continues");
    await host.call("start", "10.5.1.1/24");
    await until("the firewall is noticed", async () => (await host.call("firewall")) === "nftables");
  });

  await t.test("the host and containers are not affected", async (t) => {
    for (const address of ["127.0.0.1", wan]) await responds(t, host, address, 80, "local");
    await responds(t, replica, wan, 80, "local");
    await responds(t, peer, "10.5.1.1", 80, "local");
  });

  await t.test("a rule sees the published port, the address, the source and the interface", async (t) => {
    for (const rule of ["ip saddr 192.0.2.2", "iifname wan", `ip daddr ${wan}`]) {
      allow(`${rule} th dport 80-82 accept`);
      for (const port of [80, 81, 82]) await responds(t, outside, wan, port, "local 192.0.2.2");
      await isDropped(t, peer, lan, 80);
    }
    allow("th dport 8080 accept; ct status dnat accept; tcp dport 81 accept");
    await isDropped(t, outside, wan, 80);
    t.equal(await outside.call("udp", wan, 81, 0, dropMs), "timeout");
    allow("th dport 80 reject");
    await responds(t, outside, wan, 80, "ECONNREFUSED");
  });

  await t.test("the first datagram arrives, also in fragments and at a remote replica", async (t) => {
    allow("th dport 80 accept");
    host.sh("ip link set lan mtu 1400");
    for (const [address, name] of [
      [remote, "remote"],
      [local, "local"],
    ] as const) {
      await publish([address], ports);
      for (const bytes of [1, 5000])
        t.match(await outside.call("udp", wan, 80, 0, 5000, bytes), name, `${bytes} bytes to ${name}`);
    }
  });

  await t.test("a forward rule still sees the real interface", async (t) => {
    host.sh(
      "nft 'table ip user { chain last { type filter hook forward priority 0; iifname wan ct state new drop; }; }'",
    );
    await isDropped(t, outside, wan, 80);
    host.sh("nft delete table ip user");
  });

  await t.test("interfaces come and go", async (t) => {
    host.sh(`ip address flush dev wan; ip link add uplink type bridge; ip link set wan master uplink
      ip address add ${wan}/24 dev uplink; ip link set uplink up`);
    outside.sh("ip neighbour flush all");
    await until("the bridge is covered", async () =>
      (await outside.call("tcp", wan, 80, 200)).startsWith("local"),
    );
    await responds(t, outside, wan, 80, "local 192.0.2.2");
    await isDropped(t, outside, wan, 81);
    t.same(
      filters()
        .match(/input dev \w+/g)
        ?.sort(),
      ["input dev lan", "input dev uplink"],
    );
  });

  await t.test("deleted filters are restored", async (t) => {
    host.sh("tc qdisc del dev lo clsact");
    await isDropped(t, outside, wan, 81);
    await until("the port responds", async () =>
      (await outside.call("tcp", wan, 80, 200)).startsWith("local"),
    );
  });

  await t.test("a port of the previous release bypasses the firewall", async (t) => {
    allow();
    await host.call("set", [{ ...service("db", vip, [local], ports), published: ports }]);
    await responds(t, outside, wan, 80, "local");
    await publish([local], ports);
    await isDropped(t, outside, wan, 80);
  });

  await t.test("iptables-legacy", { skip: !existsSync("/usr/sbin/iptables-legacy") }, async (t) => {
    host.sh(`nft delete table inet site
      iptables-legacy -w -A INPUT -m conntrack --ctstate NEW -i uplink -j DROP`);
    await isDropped(t, outside, wan, 80);
    host.sh("for p in tcp udp; do iptables-legacy -w -I INPUT -p $p --dport 80 -j ACCEPT; done");
    await responds(t, outside, wan, 80, "local");
    await until("the firewall is noticed", async () => (await host.call("firewall")) === "iptables");
  });

  t.same(await host.call("takeLogs"), [], "the table was never rewritten");
  await host.call("set", [], ["db"]);
  t.notMatch(filters(), "clsact", "the filters go with the last service");
});

test("where the kernel cannot apply a firewall, only a port with an address is open", { skip }, async (t) => {
  const { host, outside, publish, allow } = await createSite(t, "tc qdisc add dev lo ingress");
  await publish([local], [...both(80), ...both(82, { address: wan })]);
  await responds(t, outside, wan, 80, "local");
  t.notOk((await host.call("report"))?.firewallProblem, "no problem without a firewall");
  allow("th dport 80 accept");
  await until("it is reported", async () => (await host.call("report"))?.firewallProblem !== undefined);
  await responds(t, outside, wan, 80, "ECONNREFUSED");
  await responds(t, outside, wan, 82, "local");
  await responds(t, host, "127.0.0.1", 80, "local");
});
