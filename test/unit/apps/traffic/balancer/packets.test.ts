/**
 * The balancer on the real kernel. No host has a default route or masquerading rules of its own.
 *
 *     outside 192.0.2.2 ── 192.0.2.1 host 198.51.100.1 ── 198.51.100.2 peer (10.5.2.2 is the remote replica)
 *                                     └─ cni0 10.5.1.1: one 10.5.1.2, two 10.5.1.3
 */
import { existsSync } from "node:fs";
import { test } from "tap";
import type { PublishedPort } from "../../../../../src/apps/spec/model/spec.ts";
import { until } from "../../../../support/until.ts";
import { whyNoHost } from "../../../network/host/netns/cni-host.ts";
import { Namespace } from "./namespace.ts";
import { service } from "./records.ts";

const skip = whyNoHost() || (existsSync("/usr/sbin/nft") ? false : "needs nft");
const [vip, first, second, remote] = ["241.0.0.1", "10.5.1.2", "10.5.1.3", "10.5.2.2"];
const protocols = ["tcp", "udp"] as const;
const both = (hostPort: number): PublishedPort[] =>
  protocols.map((protocol) => ({ hostPort, port: 8080, protocol }));

test("the balancer", { skip }, async (t) => {
  const all = await Promise.all(Array.from({ length: 5 }, () => Namespace.create()));
  t.teardown(() => all.map((each) => each.close()));
  const [host, peer, outside, one, two] = all as [Namespace, Namespace, Namespace, Namespace, Namespace];
  const web = (replicas: string[], ports = both(80)) =>
    host.call("set", [service("web", vip, replicas, ports)]);
  const footprint = (): string => host.sh("nft list tables; ip route show 241.0.0.0/16");

  await host.call("start", "10.5.1.1/24");
  t.equal(footprint() + host.sh("ip link show type bridge"), "", "a host without services is left alone");
  await web([]);
  host.attach(one, first);
  host.attach(two, second);
  host.link(outside, "wan", "192.0.2");
  host.link(peer, "lan", "198.51.100");
  host.sh("ip route add 10.5.2.0/24 via 198.51.100.2; echo 0 >/proc/sys/net/ipv4/icmp_ratemask");
  peer.sh(`ip address add ${remote}/32 dev lo; ip route add 10.5.1.0/24 via 198.51.100.1`);
  outside.sh("ip route add 241.0.0.0/16 via 192.0.2.1");
  await Promise.all([one.call("serve", "one", 8080), two.call("serve", "two", 8080)]);
  await peer.call("serve", "remote", 8080, remote);
  await until("the bridge forwards", async () =>
    (await one.call("tcp", second, 8080, 200)).startsWith("two"),
  );

  const bridgeFilter = "/proc/sys/net/bridge/bridge-nf-call-iptables";
  for (const filters of existsSync(bridgeFilter) ? [1, 0] : [0])
    await t.test(`paths with br_netfilter ${filters ? "on" : "off"}`, async (t) => {
      host.sh(`[ ! -e ${bridgeFilter} ] || echo ${filters} >${bridgeFilter}`);
      const paths: [string, string[], Namespace, string, number, string][] = [
        ["replica to itself", [first], one, vip, 8080, "one 10.5.1.1"],
        ["neighbour", [first], two, vip, 8080, "one 10.5.1.1"],
        ["host to local replica", [first], host, vip, 8080, "one 10.5.1.1"],
        ["host to remote replica", [remote], host, vip, 8080, "remote 10.5.1.1"],
        ["container to remote replica", [remote], one, vip, 8080, `remote ${first}`],
        ["outside to virtual IP", [first], outside, vip, 8080, "ECONNREFUSED"],
        ["published, local preferred", [first, remote], outside, "192.0.2.1", 80, "one 192.0.2.2"],
        ["published, forwarded", [remote], outside, "192.0.2.1", 80, "remote 198.51.100.1"],
        ["published, from the replica", [first], one, "192.0.2.1", 80, "one 10.5.1.1"],
        ["published, from the host", [remote], host, "192.0.2.1", 80, "remote 198.51.100.1"],
        ["loopback to local replica", [first], host, "127.0.0.1", 80, "one 10.5.1.1"],
        ["loopback to remote replica", [remote], host, "127.0.0.1", 80, "remote 198.51.100.1"],
        ["no replica, container", [], one, vip, 8080, "ECONNREFUSED"],
        ["no replica, published", [], outside, "192.0.2.1", 80, "ECONNREFUSED"],
        ["no replica, loopback", [], host, "127.0.0.1", 80, "ECONNREFUSED"],
        ["unassigned address", [first], one, "241.0.9.9", 8080, "ECONNREFUSED"],
      ];
      for (const [name, replicas, client, address, port, expected] of paths) {
        await web(replicas);
        for (const protocol of protocols)
          t.equal(await client.call(protocol, address, port), expected, `${name}, ${protocol}`);
      }
      t.equal(await host.call("tcp", "241.0.9.9", 80), "ECONNREFUSED");
      t.match(await host.call("udp", "241.0.9.9", 80), /EPERM|ECONNREFUSED/);
      t.same(await host.call("takeLogs"), [], "every change was an element update");
    });

  await t.test("connections are spread over all replicas", async (t) => {
    await web([first, second, remote]);
    const seen = new Set<string>();
    for (let count = 0; count < 60; count++) seen.add((await host.call("tcp", vip, 8080)).split(" ")[0]!);
    t.same([...seen].sort(), ["one", "remote", "two"]);
  });

  await t.test("a local-only port needs a local replica", async (t) => {
    const ports = [{ hostPort: 81, port: 8080, protocol: "tcp", localOnly: true } as const];
    await web([first], ports);
    t.equal(await outside.call("tcp", "192.0.2.1", 81), "one 192.0.2.2");
    await web([remote], ports);
    t.equal(await outside.call("tcp", "192.0.2.1", 81), "ECONNREFUSED");
  });

  await t.test("UDP flows move, and TCP connections stay", async (t) => {
    const flow = () => outside.call("udp", "192.0.2.1", 82, 4000, 200);
    t.equal(await flow(), "ECONNREFUSED");
    await web([first], both(82));
    await until("the flow reaches the new port", async () => (await flow()).startsWith("one"), {
      withinMs: 10_000,
    });
    t.match(await host.call("tcpHeld", "127.0.0.1", 82), /^one/);
    t.match(await host.call("udp", vip, 8080, 4001), /^one/);
    await web([second], both(82));
    await until("the flow has moved", async () => (await flow()).startsWith("two"), { withinMs: 10_000 });
    await until("both have", async () => (await host.call("udp", vip, 8080, 4001, 200)).startsWith("two"), {
      withinMs: 10_000,
    });
    t.match(await host.call("tcpHeld", "127.0.0.1", 82), /^one/);
  });

  await t.test("the rules outlast the agent, and the next one keeps connections", async (t) => {
    await host.call("stop");
    t.match(await two.call("tcp", vip, 8080), /^two/);
    for (const client of [one, host]) {
      t.equal(await client.call("udp", "10.5.1.1", 53, 0, 100), "timeout", "DNS clients retry");
      t.equal(await client.call("tcp", "10.5.1.1", 53, 100), "timeout");
    }
    t.equal(await one.call("udp", "10.5.1.1", 54), "ECONNREFUSED");
    await web([remote]);
    await host.call("start", "10.5.1.1/24");
    t.match(await two.call("tcp", vip, 8080), /^remote/);
    t.match(await host.call("tcpHeld", "127.0.0.1", 82), /^one/);
  });

  await t.test("a port that a program listens on is left alone", async (t) => {
    await host.call("serve", "sshd", 22);
    t.same((await web([first], both(22)))?.busyPorts, ["22/tcp", "22/udp"]);
    t.match(await outside.call("tcp", "192.0.2.1", 22), /^sshd/);
    await web([second], both(22));
    t.equal((await host.call("takeLogs")).length, 2, "one warning for each");
    await host.call("unserve", 22);
    await until("the port is free", async () => (await host.call("report"))?.busyPorts.length === 0);
    t.match(await outside.call("tcp", "192.0.2.1", 22), /^two/);
  });

  await t.test("damage is repaired", async (t) => {
    await web([first]);
    for (const damage of [
      "nft flush ruleset",
      "nft flush chain ip argosy-services virtual_pick",
      `nft delete element ip argosy-services virtual_targets '{ ${vip} . 0:1 }'`,
      "ip route del 241.0.0.0/16",
    ]) {
      host.sh(damage);
      await until(damage, async () => (await host.call("tcp", vip, 8080, 200)).startsWith("one"), {
        withinMs: 20_000,
      });
    }
    t.equal((await host.call("takeLogs")).length, 3, "one rewrite for each change of the table");
  });

  await host.call("set", [], ["web"]);
  t.equal(footprint(), "", "the table and the route go with the last service");

  await t.test("replicas are reconnected to the bridge", async (t) => {
    await web([first]);
    const port = `veth${String(one.pid).padStart(8, "0")}`;
    // The replica reaches itself only if its port has hairpin mode again.
    const isReachable = async () => (await one.call("tcp", vip, 8080, 200)).startsWith("one");
    for (const damage of [`set ${port} nomaster`, `set ${port} down`, "set cni0 down", "delete cni0"]) {
      await host.call("stop");
      host.sh(`ip link ${damage}`);
      await host.call("start", "10.5.1.1/24");
      await t.resolves(until(damage, isReachable), `${damage}, while the agent is stopped`);
    }
    host.sh("ip link delete cni0");
    await t.resolves(until("the running agent has restored the bridge", isReachable));
  });

  const masquerade = `nft 'table ip outbound { chain postrouting { type nat hook postrouting priority 100; oif wan masquerade; }; }'`;
  await outside.call("serve", "outside", 8080);

  await t.test("an outbound flow that began during a flush recovers", async (t) => {
    const flow = () => one.call("udp", "192.0.2.2", 8080, 4002, 200);
    t.equal(await flow(), "timeout");
    host.sh(`${masquerade}; nft delete table ip argosy-services`);
    await until("the flow is masqueraded", async () => (await flow()) === "outside 192.0.2.1");
  });

  const legacy = "/usr/sbin/xtables-legacy-multi";
  for (const [tools, setup, skip] of [
    [
      "nft alone",
      `[ ! -e ${legacy} ] || mount --bind /dev/null ${legacy}`,
      host.sh("nft --version").includes(" v0.") && "needs nft 1.0",
    ],
    ["iptables installed", `[ -x ${legacy} ] || umount ${legacy}`, !existsSync(legacy) && "needs iptables"],
  ] as const)
    await t.test(`connections survive a flush and a half-close, with ${tools}`, { skip }, async (t) => {
      const timeout = "/proc/sys/net/netfilter/nf_conntrack_tcp_timeout";
      host.sh(`${setup}; echo 60 >${timeout}_close_wait`);
      await host.call("keepConnections");
      await until(() => host.sh(`cat ${timeout}_close_wait`) === host.sh(`cat ${timeout}_established`));
      const responses = async () => [
        await outside.call("tcpHeld", "192.0.2.1", 80),
        await two.call("tcpHeld", vip, 8080),
        await one.call("tcpHeld", "192.0.2.2", 8080),
      ];
      const expected = ["one 192.0.2.2", "one 10.5.1.1", "outside 192.0.2.1"];
      t.same(await responses(), expected);
      await host.call("stop");
      const saved = `${t.testdir()}/saved.nft`;
      host.sh(`(echo flush ruleset; nft list ruleset) >${saved}; nft flush ruleset`);
      t.same(await responses(), expected, "without any rules");
      t.match(
        host.sh(`nft -f ${saved}; nft list tables`),
        "argosy-services",
        "a saved ruleset can be loaded",
      );
      if (tools !== "nft alone") t.ok(JSON.parse(host.sh("nft -j list ruleset")), "and listed as JSON");
    });
});

test("a host without nft reports one problem, and still has its gateway address", { skip }, async (t) => {
  const host = await Namespace.create("mount --bind /dev/null /usr/sbin/nft");
  t.teardown(() => host.close());
  await host.call("start", "10.5.1.1/24");
  await host.call("set", [service("web", vip, [])]);
  const report = await host.call("set", [service("web", vip, [first])]);
  t.match(report, { revision: 3, problem: "nft is not installed; install the nftables package" });
  t.equal((await host.call("takeLogs")).length, 1);
  t.match(host.sh("ip address show cni0"), "10.5.1.1/24");
});

test("an empty bridge gives the gateway address up to a Docker bridge that comes later", {
  skip,
}, async (t) => {
  const host = await Namespace.create();
  t.teardown(() => host.close());
  await host.call("start", "10.5.1.1/24");
  await host.call("set", [service("web", vip, [remote])]);
  host.sh("ip link add docker0 type bridge; ip address add 10.5.1.1/24 dev docker0; ip link set docker0 up");
  await until("the range is routed to docker0", () =>
    host.sh("ip route show 241.0.0.0/16").includes("docker0"),
  );
  t.match(host.sh(`ip route get ${first}`), "dev docker0");
});
