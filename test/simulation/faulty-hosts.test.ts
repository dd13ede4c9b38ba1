/** Hosts that half fail, with the real checks, diagnosis, controller and engine in virtual time. */

import { test } from "tap";
import { verdictOf } from "../../src/apps/rollout/controller/core/views/verdict.ts";
import { candidatesIn } from "../../src/apps/traffic/ingress/address/core/observe.ts";
import { diskFaults } from "../../src/units/core/host-checks.ts";
import { currentHostStates } from "../../src/units/core/host-record.ts";
import { registryKeys } from "../../src/units/core/registry.ts";
import { remove } from "../../src/units/core/registry-writes.ts";
import { healthWorld } from "../support/health-world.ts";
import { repetitions } from "../support/repetitions.ts";
import { spec } from "../support/services-world.ts";

const namedMs = 20_000;
const kinds = [...diskFaults, "blocked", "mtu", "loss"];

async function assertAtRest(t, world, what) {
  const written = [];
  world.view.onChange(({ records, units }) => written.push(...records, ...units));
  await world.run(20_000);
  // The sizes of volumes are recorded on a schedule.
  t.same(
    written.filter((key) => !key.startsWith("volumes/")),
    [],
    `nothing changes ${what}`,
  );
}

const firstSeed = Number(process.env.ARGOSY_SEED ?? 1);
for (let seed = firstSeed; seed < firstSeed + Math.max(kinds.length, repetitions(42)); seed++)
  test(`seed ${seed}: one fault is repaired, and the cluster comes to rest`, async (t) => {
    const world = await healthWorld(t, { seed, count: [3, 3, 4, 8][seed % 4] });
    const { random, names } = world;
    world.lead(random.pick(names.slice(0, 3)));
    await world.run(random.between(3000, 15_000));
    const kind = kinds[seed % kinds.length];
    const bad = random.pick([world.leader, world.receivers(), random.pick(names)]);
    const units = [...world.running.keys()];
    (diskFaults.includes(kind) ? world.badDisks : world.links).set(bad, kind);
    await world.run(namedMs);
    t.equal(world.evicted(), bad, `${kind} on ${bad} of ${names.length}`);
    if (random.chance(0.5)) world.lead(world.leader);
    await world.run(25_000);
    t.equal(world.faulty(), bad);
    t.not(world.leader, bad);
    t.match(world.receivers(), new RegExp(`^(?!${bad})h\\d$`), "another host has the primary");
    t.equal(world.serving("web").filter((id) => id !== bad).length, names.length);
    t.notOk(world.serving("web").includes(bad));
    await assertAtRest(t, world, "while the fault lasts");
    world.badDisks.clear();
    world.links.clear();
    await world.run(55_000);
    t.equal(world.faulty(), "");
    t.same([...world.running.keys()], units, "the original replicas run, and no spare");
    await assertAtRest(t, world, "after the repair");
  });

test("a broken link evicts the end that costs less", async (t) => {
  for (const leader of ["h1", "h2", "h3"]) {
    const world = await healthWorld(t);
    const primary = world.receivers();
    const other = world.names.find((id) => id !== primary);
    world.lead(leader);
    await world.run(15_000);
    world.links.set(`${primary} ${other}`, "down");
    await world.run(namedMs);
    t.equal(world.evicted(), other, `with ${leader} as the leader`);
    t.match(world.message(other), `its link to ${primary} is broken`);
    await world.run(50_000);
    t.same([world.evicted(), world.receivers()], [other, primary]);
    await assertAtRest(t, world, "afterwards");
  }
});

test("a link between two hosts that are no neighbours is found in its turn", async (t) => {
  const world = await healthWorld(t, { count: 8 });
  world.links.set("h4 h7", "blocked");
  await world.run(8 * 3000 + namedMs);
  t.match(world.evicted(), /^h[47]$/);
  t.match(world.message(world.evicted()), "allow UDP port 8472");
});

test("a host whose reports are lost with its large packets is named by two peers", async (t) => {
  const world = await healthWorld(t);
  world.links.set("h3", "mtu");
  world.silenced.add("h3");
  await world.run(namedMs);
  t.match(world.message("h3"), "large packets between it and h1, h2 are lost");
  await world.run(60_000);
  t.equal(world.cutOff(), "h3", "also once it is gone");
});

test("the loss of most packets is blamed on the right host", async (t) => {
  for (let seed = 1; seed <= 8; seed++) {
    const world = await healthWorld(t, { seed });
    world.links.set("h2", "heavy-loss");
    await world.run(namedMs);
    t.equal(world.faulty(), "h2");
    t.match(world.message("h2"), "many packets");
  }
});

test("the full disk of another service does not hide a blocked overlay", async (t) => {
  for (const isSameHost of [true, false]) {
    const world = await healthWorld(t);
    const primary = world.receivers();
    const full = world.names.find((id) => (id === primary) === isSameHost);
    world.diskUsers = ["other"];
    world.badDisks.set(full, "full");
    await world.run(namedMs);
    t.equal(world.cutOff(), "");
    world.links.set(primary, "blocked");
    await world.run(namedMs);
    if (isSameHost) t.equal(world.cutOff(), primary);
    else t.match(world.message(primary), "allow UDP port 8472");
  }
});

test("a disk that one service uses evicts no other, and leaves the allowance to a later fault", async (t) => {
  const world = await healthWorld(t, { services: [spec("archive", "good", { replicas: 3 })] });
  world.sideDisks.set("h3", ["archive"]);
  world.badDisks.set("h3", "full");
  await world.run(namedMs);
  t.match(world.message("h3"), "host h3 is faulty for archive: the disk of /data is full");
  t.same([world.serving("web"), world.serving("archive").includes("h3")], [world.names, false]);
  world.links.set("h2", "blocked");
  await world.run(namedMs + 5000);
  t.same([world.evicted(), world.serving("web").includes("h2")], ["h2 h3", false]);
  t.same(
    world.endpoints("web").silent.map(({ machine }) => machine),
    ["h2"],
    "h2 still uses its own replica",
  );
  await assertAtRest(t, world, "afterwards");
});

test("a replica that has filled its disk gets no spare, and the problem names it", async (t) => {
  const world = await healthWorld(t, { services: [spec("worker")] });
  const [host, filledBy] = [world.hostsOf("worker"), "worker@1.service"];
  world.describe(host, { checks: { disk: { fault: "full", path: "/", filledBy }, links: [], reached: [] } });
  await world.run(namedMs);
  t.match(world.message(host), `${filledBy} has filled it`);
  t.same([world.hostsOf("worker"), world.serving("web").includes(host)], [host, false]);
});

const publish = [{ hostPort: 80, port: 80, protocol: "tcp", localOnly: false }];
const on = (value) => [{ section: "X-Fleet", name: "MachineID", value }];

test("a project that a broken link has taken down keeps nothing on that host", async (t) => {
  const world = await healthWorld(t, {
    services: [
      spec("front", "good", { publish, unit: on("h1") }),
      spec("mailer", "good", { unit: on("h3") }),
    ],
  });
  world.links.set("h3", "blocked");
  await world.run(namedMs + 5000);
  t.same([world.cutOff(), world.serving("web").includes("h3")], ["h3", false]);
});

test("a broken link does not send traffic back to a full disk on that host", async (t) => {
  const world = await healthWorld(t, {
    services: [spec("archive", "good", { replicas: 3 }), spec("blog", "good", { publish, unit: on("h3") })],
  });
  world.sideDisks.set("h3", ["archive"]);
  world.badDisks.set("h3", "full");
  await world.run(namedMs);
  world.links.set("h3", "blocked");
  await world.run(namedMs + 10_000);
  t.match(world.message("h3"), "over the overlay");
  t.same([world.serving("archive").includes("h3"), world.serving("web").includes("h3")], [false, true]);
});

test("a disk that fails while its host recovers does not bring back the repaired link's fault", async (t) => {
  const world = await healthWorld(t);
  world.links.set("h3", "blocked");
  await world.run(namedMs);
  world.links.clear();
  await world.run(15_000);
  world.badDisks.set("h3", "read-only");
  await world.run(10_000);
  t.match(world.message("h3"), "faulty and evicted: the disk of /data is read-only");
});

test("another cause is another problem, with its own start", async (t) => {
  const world = await healthWorld(t);
  const since = () => world.states().hosts[0].fault.since;
  world.badDisks.set("h3", "full");
  await world.run(namedMs);
  const first = since();
  world.badDisks.set("h3", "read-only");
  await world.run(40_000);
  t.same([since() > first, world.evicted()], [true, "h3"]);
  t.match(world.message("h3"), "read-only");
});

test("a scale and an unchanged deploy end while a replica has a spare", async (t) => {
  const world = await healthWorld(t);
  world.links.set("h3", "blocked");
  await world.run(namedMs + 10_000);
  const status = await world.call("status", "web");
  t.match(status, { wanted: 3, healthy: 3, updated: 3, replicas: { length: 4 } });
  t.equal(verdictOf({ action: "none", version: 1 }, status).type, "succeeded");
  const scale = { action: "scale", version: 1 };
  await world.call("scale", "web", 4);
  t.equal(verdictOf(scale, await world.call("status", "web")).type, "converging");
  await world.run(namedMs);
  t.equal(verdictOf(scale, await world.call("status", "web")).type, "succeeded");
});

test("these evict nothing", async (t) => {
  const world = await healthWorld(t);
  const cases = [
    ["light loss", "light-loss", 40_000],
    ["a firewall that drops only pings", "no-pings", 25_000],
    ["a firewall that allows only what agent net firewall prints", "documented-firewall", 25_000],
    ["a firewall that only forwards the overlay's packets", "closed-input", 25_000],
    ["a rate limit for pings", "few-pings", 25_000],
    ["a short interruption", "blocked", 4000],
    ["a partition that heals", "down", 11_000],
    ["a long one", "down", 25_000],
  ];
  for (const [what, kind, ms] of cases) {
    world.links.set("h3", kind);
    await world.run(ms);
    world.links.clear();
    await world.run(10_000);
    t.equal(world.faulty(), "", what);
  }
  const links = ["10.0.0.1", "10.0.0.2"].map((peer) => ({ peer, fault: "loss" }));
  world.describe("h3", { checks: { links, reached: [] } });
  world.silenced.add("h2");
  await world.run(namedMs);
  t.equal(world.faulty(), "", "the word of one host");
});

test("a firewall that drops pings hides no fault", async (t) => {
  const messages = { blocked: "over the overlay", mtu: "large packets", loss: "many packets" };
  for (const [kind, message] of Object.entries(messages)) {
    const world = await healthWorld(t);
    world.links.set("h3", `documented-firewall+${kind}`);
    await world.run(namedMs + 10_000);
    t.match(world.message("h3"), message, kind);
  }
});

test("a fault of most hosts is only reported", async (t) => {
  for (const [count, kind] of [
    [3, "hung"],
    [3, "blocked"],
    [8, "blocked"],
  ]) {
    const world = await healthWorld(t, { count });
    const events = world.events(undefined).length;
    for (const id of world.names.slice(1)) (kind === "hung" ? world.badDisks : world.links).set(id, kind);
    await world.run(30_000);
    t.match(world.message(world.faulty().split(" ")[0]), "stays in use because too few hosts are healthy");
    t.same(world.events(undefined).slice(events), [], `${kind} on ${count} hosts`);
  }
});

test("a split overlay leaves the database and its side in use", async (t) => {
  for (const count of [6, 7]) {
    const world = await healthWorld(t, { count });
    const [side, primary] = [world.hostsOf("db").split(" "), world.receivers()];
    for (const id of side)
      for (const other of world.names)
        if (!side.includes(other)) world.links.set(`${id} ${other}`, "blocked");
    await world.run(90_000);
    t.not(world.faulty(), "");
    t.same([world.cutOff(), world.receivers()], ["", primary]);
    t.ok(
      side.every((id) => world.serving("web").includes(id)),
      `${count} hosts, evicted: ${world.evicted()}`,
    );
  }
});

test("the eviction can be turned off, also while a host is evicted", async (t) => {
  const world = await healthWorld(t);
  world.badDisks.set("h3", "full");
  await world.run(namedMs);
  t.equal(world.cutOff(), "h3");
  void world.commands.configure({ enabled: false });
  await world.run(2000);
  world.lead("h2");
  await world.run(namedMs);
  t.match(world.message("h3"), "eviction is off: the disk of /data is full; free some space");
  t.same([world.cutOff(), world.serving("web")], ["", world.names]);
});

test("a host that flaps stays out for longer, unless it is undrained", async (t) => {
  const world = await healthWorld(t);
  const flap = async (soundMs) => {
    world.badDisks.set("h3", "hung");
    await world.run(10_000);
    world.badDisks.clear();
    await world.run(soundMs);
    return world.evicted();
  };
  t.same([await flap(20_000), await flap(40_000), await flap(40_000)], ["h3", "", "h3"]);
  await world.drain("h3", "");
  await world.run(2000);
  t.equal(world.faulty(), "");
  t.equal(await flap(20_000), "h3", "the undrain does not cover a later fault");
});

test("a recovering host is used again when another one fails", async (t) => {
  const world = await healthWorld(t);
  world.badDisks.set("h3", "hung");
  await world.run(10_000);
  world.badDisks = new Map([["h2", "hung"]]);
  await world.run(12_000);
  t.same([world.faulty(), world.evicted(), world.cutOff()], ["h2 h3", "h2", "h2"]);
});

test("an unrelated fault on a second host does not end an eviction", async (t) => {
  const world = await healthWorld(t);
  world.links.set("h2", "blocked");
  await world.run(namedMs);
  world.badDisks.set("h3", "full");
  await world.run(namedMs);
  t.same([world.faulty(), world.evicted(), world.cutOff()], ["h2 h3", "h2", "h2"]);
});

test("a disk with only other services' volumes cuts off no member", async (t) => {
  const world = await healthWorld(t);
  const cutOffWith = async (checks, ms = 6000) => {
    world.describe("h3", { checks });
    await world.run(ms);
    return [world.evicted(), world.cutOff()];
  };
  const full = (services) => ({ disk: { fault: "full", path: "/srv", services }, links: [], reached: [] });
  t.same(await cutOffWith(full(["uploads"])), ["h3", ""]);
  t.same(await cutOffWith(full(["uploads", "db"])), ["h3", "h3"]);
  t.same(await cutOffWith(undefined, 40_000), ["h3", "h3"], "a report without checks is no repair");
  t.equal(currentHostStates(world.view.registry).hosts.length, 1);
  await world.kv.txn({ success: [remove(registryKeys.engineLeader())] });
  await world.pass(100);
  t.same(currentHostStates(world.view.registry).hosts, [], "hosts enforce nothing without an engine");
});

test("a primary whose volume hangs is cut off, and another member takes over", async (t) => {
  const world = await healthWorld(t);
  const primary = world.receivers();
  world.badDisks.set(primary, "hung");
  world.sideDisks.set(primary, ["db"]);
  await world.run(namedMs + 25_000);
  t.same([world.evicted(), world.cutOff()], [primary, primary]);
  t.match(world.receivers(), new RegExp(`^(?!${primary})h\\d$`));
});

test("a member is cut off only while its database can do without it", async (t) => {
  const world = await healthWorld(t);
  const primary = world.receivers();
  const standby = world.names.find((id) => id !== primary);
  world.elects = false;
  world.on(standby).set({ health: "unhealthy" });
  world.badDisks.set(primary, "full");
  await world.run(namedMs);
  t.same(
    [world.evicted(), world.cutOff(), world.receivers()],
    [primary, "", primary],
    "a standby is unhealthy",
  );
  world.on(standby).set({ health: "stable" });
  world.alarms = ["NOSPACE"];
  await world.run(3000);
  t.equal(world.cutOff(), "", "the store could not take an election");
  world.alarms = [];
  await world.run(3000);
  t.same([world.cutOff(), world.receivers()], [primary, ""]);
  await t.rejects(world.call("restart", "db"), /is cut off, because its host is faulty/);
  await world.run(185_000);
  t.same([world.cutOff(), world.receivers()], ["", primary], "no successor was elected");
  await assertAtRest(t, world, "afterwards");
});

test("a host without its overlay keeps the address and the traffic of a site that only it can serve", async (t) => {
  const publish = [{ hostPort: 80, port: 80, protocol: "tcp", localOnly: false }];
  const unit = [{ section: "X-Fleet", name: "MachineID", value: "h3" }];
  const world = await healthWorld(t, { services: [spec("blog", "good", { publish, unit })] });
  world.describe("h3", { ingressAddress: { address: "10.0.0.100", state: "ready", isHeld: true } });
  const standing = (id) =>
    candidatesIn(world.cluster(), { settings: { address: "10.0.0.100" }, holder: { id } }).find(
      (each) => each.id === "h3",
    ).standing;
  world.links.set("h3", "blocked");
  await world.run(namedMs);
  t.same([standing("h3"), standing("h1"), world.serving("web")], ["serving", "faulty", world.names]);
  await world.call("remove", "blog");
  await world.run(namedMs);
  t.same([standing("h3"), world.serving("web").includes("h3")], ["faulty", false]);
});

test("an evicted host gets only the replicas that fit nowhere else", async (t) => {
  const world = await healthWorld(t);
  world.badDisks.set("h3", "full");
  await world.run(namedMs);
  const unit = [{ section: "X-Fleet", name: "MachineID", value: "h3" }];
  await world.deploy(spec("free", "good", { replicas: 4 }), spec("pinned", "good", { unit }));
  t.same([world.hostsOf("free"), world.serving("pinned")], ["h1 h1 h2 h2", ["h3"]]);
});

test("a new leader knows that a host is gone, but waits for its fence", async (t) => {
  const unit = Object.entries({ Lost: "stop", MachineID: "h5" }).map(([name, value]) => ({
    section: "X-Fleet",
    name,
    value,
  }));
  const world = await healthWorld(t, { count: 5, services: [spec("fenced", "good", { unit })] });
  const conditions = () => ["h3", "h5"].map((id) => world.cluster().table.conditionOf(id, world.clock.now()));
  world.silenced = new Set(["h3", "h5"]);
  await world.run(30_000);
  world.lead("h2");
  await world.run(1500);
  t.same(conditions(), ["gone", "suspect"]);
  t.equal(
    world.cluster().table.silences(["h3"], world.clock.now()).get("h3") < 2000,
    true,
    "a restore still waits for its report",
  );
  world.silenced.clear();
  await world.run(10_000);
  t.same([conditions(), world.states().hosts], [["live", "live"], []]);
});
