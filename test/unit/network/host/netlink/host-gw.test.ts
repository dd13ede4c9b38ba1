/** The host-gw backend on the real kernel: routes on an interface that is not ours, between others' routes. */
import { test } from "tap";
import { until } from "../../../../support/until.ts";
import { Pair, whyNot } from "./overlay-pair.ts";

test("two hosts are each other's gateways", { skip: whyNot() }, async (t) => {
  const pair = new Pair(t, "gw");
  await pair.configure({ Network: "10.5.0.0/16", Backend: { Type: "host-gw" } });
  const [a, b] = [pair.start(0, "eth0"), pair.start(1)];
  for (const host of [a, b]) {
    await until("a peer", async () => (await host.ask()).status.peers.length === 1);
    await until("all well", async () => (await host.ask()).status.problem === null);
  }
  const [own, peer] = [(await a.ask()).status, (await b.ask()).status].map(({ subnet }) => subnet!);
  t.match((await a.ask()).status, { backend: "host-gw", device: null, mtu: 1500 });
  const route = (): string => a.ip("route", "show", peer!).trim();
  const wanted = `${peer} via 192.168.77.2 dev eth0 proto 173`;
  await until("the route", () => route() === wanted);
  b.ip("addr", "add", peer!.replace("0/24", "1/24"), "dev", "lo");
  t.ok(a.ping(peer!.replace("0/24", "1")), "it leads there");

  const damages: Array<[string, string[]]> = [
    ["deleted", ["route", "del", peer!]],
    ["changed", ["route", "replace", peer!, "via", "192.168.77.9", "proto", "173"]],
    ["interface down and up", ["link", "set", "eth0", "down"]],
  ];
  for (const [what, damage] of damages) {
    a.ip(...damage);
    a.ip("link", "set", "eth0", "up");
    await until(what, () => route() === wanted);
    t.pass(`${what}: back`);
  }

  await t.test("others' routes stay, and count where they are what we want", async (t) => {
    a.ip("route", "add", "10.5.250.0/24", "via", "192.168.77.2", "dev", "eth0");
    a.ip("route", "add", "172.21.0.0/16", "via", "192.168.77.2", "dev", "eth0", "proto", "static");
    a.ip("route", "replace", peer!, "via", "192.168.77.2", "dev", "eth0", "proto", "boot");
    a.ip("route", "add", "10.5.251.0/24", "via", "192.168.77.2", "dev", "eth0", "proto", "173");
    await until("a leftover of ours goes", () => !a.ip("route").includes("10.5.251.0"));
    t.equal(route(), wanted.replace(" proto 173", ""), "as an old flanneld left it");
    t.match(a.ip("route"), "10.5.250.0/24 via 192.168.77.2");
    t.match(a.ip("route"), "172.21.0.0/16 via 192.168.77.2");
    t.equal((await a.ask()).status.problem, null);
  });

  await t.test("a host behind a router is named", async (t) => {
    // The two hosts choose their own subnets among the first hundred.
    const value = '{"PublicIP":"192.168.99.9","BackendType":"host-gw"}';
    await pair.kv.put({ key: pair.key("subnets/10.5.199.0-24"), value: Buffer.from(value) });
    await until("said", async () => (await a.ask()).status.problem?.includes("192.168.99.9") ?? false);
    t.notMatch(a.ip("route"), "10.5.199.0");
  });
  t.not(own, peer);
});
