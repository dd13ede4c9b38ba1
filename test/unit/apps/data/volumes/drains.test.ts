/** A drain that is only metadata becomes an operation with an end. */
import { test } from "tap";
import { recordDrains } from "../../../../../src/apps/data/volumes/shell/record-drains.ts";
import { roleProblem } from "../../../../../src/apps/deploy/services/core/role-constraints.ts";
import { drainOf } from "../../../../../src/apps/rollout/controller/core/views/maintenance.ts";
import { formats } from "../../../../../src/base/format.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { serversNamed } from "../../../../support/servers.ts";
import { servicesWorld, spec } from "../../../../support/services-world.ts";

const names = ["h1", "h2", "h3"];
const offer = { features: ["overlay", "systemd", "volumes"] };
const db = spec("db", "good", { volumes: [{ source: "data", target: "/data" }] });

async function drainWorld(t, options = {}) {
  const world = await servicesWorld(t, Object.fromEntries(names.map((name) => [name, { offer }])), options);
  const record = () => recordDrains(world.controller(), { clock: world.clock, logger: silent });
  record();
  return Object.assign(world, {
    drains: () =>
      world
        .controller()
        .operations.all()
        .filter(({ kind }) => kind === "drain"),
    view: (host, servers = names) => drainOf(host, serversNamed(servers), world.cluster()),
    async newLeader() {
      await world.replaceLeader();
      record();
      await world.pass(5000);
    },
  });
}

test("it ends when the replicas have left, once for each drain, also with a new leader", async (t) => {
  const world = await drainWorld(t);
  await world.deploy(spec("web", "good", { replicas: 3 }));
  for (const name of names) world.faults.set(name, { health: "starting" });
  await world.drain("h2");
  await world.newLeader();
  t.match(world.drains(), { length: 1, 0: { subject: "h2", state: "running" } });
  t.match(world.view("h2"), { state: "draining", maySwitchOff: false, moving: [{ unit: /^web@/ }] });
  for (const { set } of world.running.values()) set({ health: "stable" });
  await world.pass(20_000);
  await world.newLeader();
  t.match(world.drains(), {
    length: 1,
    0: { state: "succeeded", log: ["h2 is drained, and may be switched off"] },
  });
  t.match(world.view("h2"), { operation: world.drains()[0].id, maySwitchOff: true });
  await world.drain("h2", "");
  await world.drain("h2");
  await world.pass(10_000);
  t.match(world.drains(), { length: 2, 1: { state: "succeeded" } });
});

test("it says what stays, and moves no volume unless that is asked for", async (t) => {
  const world = await drainWorld(t);
  await world.deploy(db);
  const host = world.hostsOf("db");
  await world.drain(host);
  await world.pass(10_000);
  t.match(world.drains()[0].log, [
    `db@1.service stays on ${host}: its volume is on this host`,
    /is drained, but/,
  ]);
  t.match(world.view(host), { maySwitchOff: false, text: /switching it off stops db$/ });
  await world.volume("drain", host, false);
  await world.pass(20_000);
  t.match(world.drains(), { length: 2, 1: { state: "succeeded" } });
  t.match(world.view(host), { maySwitchOff: true, stays: { length: 0 } });
});

test("a request to move the volumes replaces a plain drain, but no other such request", async (t) => {
  const world = await drainWorld(t);
  await world.deploy(spec("web", "good", { replicas: 3 }));
  for (const name of names) world.faults.set(name, { health: "starting" });
  await world.drain("h2");
  await world.pass(1000);
  await world.volume("drain", "h2", false);
  await world.volume("drain", "h2", false);
  t.same(
    world.drains().map(({ state }) => state),
    ["cancelled", "running", "running"],
  );
});

test("two drained servers do not count on each other", async (t) => {
  const world = await drainWorld(t);
  await world.deploy(spec("web"));
  await world.drain("h3");
  await world.drain("h2");
  await world.pass(10_000);
  t.match(world.view("h3"), { maySwitchOff: false, text: /must stay on.*h2/ });
  t.match(world.view("h2"), { maySwitchOff: false, text: /must stay on.*h3/ });
  t.match(world.view("h2", ["h1"]), { maySwitchOff: true }, "workers do not depend on each other");
});

test("nor do two drained hosts that have the replicas of one service", async (t) => {
  const world = await drainWorld(t);
  const volumes = [{ source: "data", target: "/data", sharing: "per-replica" }];
  await world.deploy(spec("db", "good", { replicas: 2, volumes }));
  const [first, second] = [...world.running.values()].map(({ host }) => host);
  await world.drain(first);
  await world.pass(10_000);
  t.match(world.view(first, ["s1"]), { maySwitchOff: true });
  await world.drain(second);
  await world.pass(10_000);
  t.match(world.view(second, ["s1"]), { maySwitchOff: false, text: /stops db/ });
});

test("a replica whose constraint needs its host's role stops a change of that role", async (t) => {
  const world = await drainWorld(t);
  await world.deploy(spec("web", "good", { replicas: 3, constraints: ["role=worker"] }));
  const problem = (role) =>
    roleProblem({ name: "h1", machineId: "h1" }, role, world.cluster().catalog.registry);
  t.match(problem("server"), /^web@.* runs on h1/);
  t.equal(problem("worker"), null);
});

test("it waits for the successor of a replica that stops first", async (t) => {
  const world = await drainWorld(t);
  await world.deploy(spec("queue", "good", { rollout: { order: "stop-first" } }));
  const [{ host }] = world.running.values();
  for (const name of names) world.faults.set(name, { health: "starting" });
  await world.drain(host);
  await world.pass(30_000);
  t.match(world.view(host, ["s1"]), { maySwitchOff: false, text: /queue is starting/ });
  for (const { set } of world.running.values()) set({ health: "stable" });
  await world.pass(20_000);
  t.match(world.drains(), [{ state: "succeeded" }]);
});

test("an undrain cancels it, and one that is stuck fails", async (t) => {
  const world = await drainWorld(t);
  await world.deploy(spec("web", "good", { replicas: 3 }));
  for (const name of names) world.faults.set(name, { health: "starting" });
  await world.drain("h2");
  await world.pass(2000);
  await world.drain("h2", "");
  await world.pass(2000);
  t.match(world.drains(), [{ state: "cancelled", problem: "h2 was undrained" }]);
  await world.drain("h2");
  await world.pass(16 * 60_000, 1000);
  t.match(world.drains(), { length: 2, 1: { state: "failed", problem: /web@\d+.service has not moved/ } });
});

test("none is recorded while the previous release could become the leader", async (t) => {
  const world = await drainWorld(t, { allowedFormat: async () => formats.pairs });
  await world.deploy(spec("web"));
  await world.drain("h2");
  await world.pass(10_000);
  t.same(world.drains(), []);
  t.match(world.view("h2"), { operation: null, state: "drained" });
});
