/** The leader's part of a reboot. test/lab/planned.test.ts reboots real hosts. */
import { test } from "tap";
import { Reboots } from "../../../../../src/apps/deploy/reboots/shell/reboots.ts";
import { isDrainedHost } from "../../../../../src/apps/rollout/controller/core/members/member-stops.ts";
import { readServiceFiles } from "../../../../../src/apps/spec/formats/read.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { serversNamed } from "../../../../support/servers.ts";
import { servicesWorld, spec } from "../../../../support/services-world.ts";

const offer = { features: ["overlay", "systemd", "volumes", "reboot"] };
const names = ["h1", "h2", "h3"];

async function rebootWorld(t) {
  const world = await servicesWorld(t, Object.fromEntries(names.map((name) => [name, { offer }])));
  const network = { down: [], leaving: [], cut: [], witnesses: [] };
  const servers = async () => serversNamed(names, network);
  const open = () => new Reboots(world.controller(), { clock: world.clock, logger: silent, servers });
  const { powerOff } = world;
  let reboots = open();
  const last = () =>
    world
      .controller()
      .operations.all()
      .findLast(({ kind }) => kind === "reboot");
  return Object.assign(world, {
    last,
    network,
    powerOff(name) {
      network.down.push(name);
      powerOff(name);
    },
    async run(command, ...args) {
      const result = reboots[command](...args);
      result.catch(() => {});
      await world.pass(500);
      return result;
    },
    async newLeader() {
      await world.replaceLeader();
      reboots = open();
    },
    ordered: () => (last()?.state === "running" && last().result.ends ? last().result.current.machine : null),
    drained: () => names.filter((name) => isDrainedHost(name, world.cluster().catalog)),
    async restart(name) {
      world.powerOff(name);
      await world.pass(5000);
      network.down = [];
      await world.addHost(name, { offer, incarnation: `${name} again` });
      await world.pass(10_000);
    },
  });
}

test("hosts reboot one at a time, after their replicas have left, also with a new leader", async (t) => {
  const world = await rebootWorld(t);
  await world.deploy(
    spec("web", "good", { replicas: 2 }),
    spec("db", "good", { volumes: [{ source: "data", target: "/data" }] }),
  );
  const outages = [
    `default will be down while ${world.hostsOf("db")} reboots; db cannot move, because its volume is on this host`,
  ];
  t.same(await world.run("reboot", names, true), { operation: null, outages, emptied: [] });
  await world.drain("h3");
  t.match(await world.run("reboot", names, false), { operation: Number, outages });
  await t.rejects(world.run("reboot", ["h2"], false), /a reboot is running/);
  for (const name of names) {
    await world.pass(10_000);
    t.same([world.ordered(), world.drained()], [name, [...new Set([name, "h3"])]]);
    t.notMatch(world.hostsOf("web"), name);
    if (name === "h2") await world.newLeader();
    await world.pass(10_000);
    t.equal(world.ordered(), name, "the same boot does not count");
    await world.restart(name);
  }
  t.match(world.last(), { state: "succeeded", result: { done: names } });
  t.same(world.drained(), ["h3"], "a host that was drained before stays so");
});

test("a drain during the reboot outlasts it", async (t) => {
  const world = await rebootWorld(t);
  await world.deploy(spec("web"));
  await world.run("reboot", ["h2"], false);
  await world.pass(10_000);
  await world.drain("h2");
  await world.restart("h2");
  t.same([world.last().state, world.drained()], ["succeeded", ["h2"]]);
});

test("it stops at a host that does not come back", async (t) => {
  const world = await rebootWorld(t);
  await world.run("reboot", ["h2", "h3"], false);
  await world.pass(5000);
  world.powerOff(world.ordered());
  await world.pass(16 * 60_000, 1000);
  t.match(world.last(), { state: "failed", problem: /h2 has not come back/, result: { done: [] } });
  t.same(world.drained(), ["h2"]);
  await t.rejects(
    world.run("reboot", ["h3"], false),
    /the cluster has no quorum without h3, because h2 is down; bring h2 back/,
  );
});

test("a server that fails during the drain holds back the order, and a cancellation undrains the host", async (t) => {
  const world = await rebootWorld(t);
  await world.deploy(spec("web"));
  const host = world.hostsOf("web");
  for (const name of names) world.faults.set(name, { health: "starting" });
  await world.run("reboot", [host], false);
  await world.pass(1000);
  const next = world
    .hostsOf("web")
    .split(" ")
    .find((name) => name !== host);
  world.powerOff(names.find((name) => name !== host && name !== next));
  await world.pass(5000);
  for (const { set } of world.running.values()) set({ health: "stable" });
  await world.pass(20_000);
  t.same([world.hostsOf("web"), world.ordered(), world.drained()], [next, null, [host]]);
  void world.controller().operations.cancel(world.last().id);
  await world.pass(2000);
  t.same([world.last().state, world.drained()], ["cancelled", []]);
});

test("a host that cannot reboot itself is refused", async (t) => {
  const world = await rebootWorld(t);
  world.offer("h2", { features: [] });
  await world.pass(1000);
  await t.rejects(world.run("reboot", ["h2"], false), /h2 does not run as root under systemd/);
});

test("the window reboots only hosts that ask for it, and only once", async (t) => {
  const world = await rebootWorld(t);
  const asking = { features: [...offer.features, "reboot-required"] };
  await t.rejects(world.run("window", "at night"), /calendar expression/);
  world.offer("h2", asking);
  const opens = new Date(world.clock.wallMs() + 180_000).toISOString().slice(11, 16);
  t.match(await world.run("window", opens), { schedule: opens, next: Number });
  await world.pass(100_000, 500);
  t.equal(world.last(), undefined);
  await world.pass(130_000, 500);
  t.same([world.last().request.machines, world.ordered()], [["h2"], "h2"]);
  await world.restart("h2");
  world.offer("h2", asking);
  await world.pass(120_000, 500);
  t.match(world.last(), { id: 1, state: "succeeded" });
  t.same(await world.run("window", ""), { schedule: null, next: null });
});

test("a server that is still shutting down after a cancellation does not count", async (t) => {
  const world = await rebootWorld(t);
  await world.run("reboot", ["h2"], false);
  await world.pass(5000);
  t.equal(world.ordered(), "h2");
  world.network.leaving.push("h2");
  void world.controller().operations.cancel(world.last().id);
  await world.pass(1000);
  await t.rejects(world.run("reboot", ["h3"], false), /no quorum without h3/);
});

test("a member of a database stays up while another is not healthy", async (t) => {
  const world = await rebootWorld(t);
  const volumes = [{ source: "data", target: "/data" }];
  await world.deploy(spec("etcd", "good", { replicas: 3, volumes, replicaSet: "etcd" }));
  const other = [...world.running.values()].find(({ host }) => host === "h3");
  other.set({ health: "unhealthy" });
  await world.run("reboot", ["h2"], false);
  await world.pass(20_000);
  t.equal(world.ordered(), null);
  other.set({ health: "stable" });
  await world.pass(5000);
  t.equal(world.ordered(), "h2");
});

test("a new window does not open in the past, and leaves out a host that cannot reboot", async (t) => {
  const world = await rebootWorld(t);
  world.offer("h2", { features: [...offer.features, "reboot-required"] });
  await world.addHost("w1", { offer: { features: ["reboot-required"] } });
  const timeIn = (ms) => new Date(world.clock.wallMs() + ms).toISOString().slice(11, 16);
  await world.run("window", timeIn(-600_000));
  await world.pass(70_000, 500);
  t.equal(world.last(), undefined);
  await world.run("window", timeIn(120_000));
  await world.pass(180_000, 500);
  t.same(world.last().request.machines, ["h2"]);
});

test("a service that fits on no other host is announced too", async (t) => {
  const world = await rebootWorld(t);
  world.describe("h3", { metadata: { disk: "ssd" } });
  await world.deploy(
    spec("web", "good", { unit: [{ section: "X-Fleet", name: "MachineMetadata", value: "disk=ssd" }] }),
  );
  t.match((await world.run("reboot", names, true)).outages, [
    /while h3 reboots; web cannot move, because no other host is eligible/,
  ]);
});

test("the holder of the ingress address waits until that has moved", async (t) => {
  const world = await rebootWorld(t);
  const holds = (name, isHeld) =>
    world.describe(name, { ingressAddress: { address: "192.0.2.9", state: "ready", isHeld } });
  for (const name of names) holds(name, name === "h2");
  await world.run("reboot", ["h2"], false);
  await world.pass(20_000);
  t.equal(world.ordered(), null);
  holds("h2", false);
  await world.pass(5000);
  t.equal(world.ordered(), "h2");
});

test("a broken link to the witness keeps the other server up, also if it breaks during the drain", async (t) => {
  const world = await rebootWorld(t);
  world.network.witnesses.push("h3");
  await world.run("reboot", ["h1"], false);
  world.network.cut.push("h2-h3");
  await world.pass(20_000);
  t.equal(world.ordered(), null);
  await t.rejects(world.run("reboot", ["h1"], true), /without h1, because h2 and h3 cannot reach each other/);
  await t.resolves(world.run("reboot", ["h2"], true));
  world.network.cut = [];
  await world.pass(5000);
  t.equal(world.ordered(), "h1");
});

test("the order waits for a package upgrade, and the operation says so", async (t) => {
  const world = await rebootWorld(t);
  world.describe("h2", { rebootWaitsFor: "apt-get is changing packages" });
  await world.run("reboot", ["h2"], false);
  await world.pass(20_000);
  t.same(
    [world.ordered(), world.controller().operations.progressOf(world.last()).step],
    [null, "waiting: h2 cannot reboot yet: apt-get is changing packages"],
  );
  world.describe("h2", { rebootWaitsFor: undefined });
  await world.pass(5000);
  t.equal(world.ordered(), "h2");
});

test("the plan names the replicas that come back empty", async (t) => {
  const world = await rebootWorld(t);
  for (const name of names) world.offer(name, { features: [...offer.features, "podman"] });
  await world.pass(1000);
  const compose = `name: shop
volumes: { data: {} }
services:
  cache: { image: memcached }
  queue: { image: box, tmpfs: [/tmp, /var/spool], volumes: ["data:/data"] }
  worker: { image: box, tmpfs: [/tmp], deploy: { replicas: 2 } }
`;
  const file = `${t.testdir({ "compose.yaml": compose })}/compose.yaml`;
  const { specs } = await readServiceFiles([file], { environment: {} });
  await world.deploy(...specs.map((each) => ({ ...each, rollout: spec(each.name).rollout })));
  const { emptied } = await world.run("reboot", names, true);
  t.match(emptied.sort(), {
    length: 2,
    0: /^cache@1.service on h\d will come back empty: it has no volume$/,
    1: /^queue@1.service on h\d will come back empty: it does not keep \/var\/spool$/,
  });
});
