/**
 * Stories and seeded chaos over the whole units module: never two copies of what has `Lost=stop`, nothing stopped that was not to be, and
 * everything runs, once, when faults have stopped.
 */

import tap, { type Test, test } from "tap";
import { utf8 } from "../../../../src/base/bytes.ts";
import { registryKeys } from "../../../../src/units/core/registry.ts";
import { drainingKey } from "../../../../src/units/core/report.ts";
import { seededRandom } from "../../../support/random.ts";
import { UnitsWorld } from "../../../support/units-world.ts";
import { until } from "../../../support/until.ts";

tap.setTimeout(600_000);

const ttlMs = 3_000;

async function worldOf(
  t: Test,
  seed: number,
  { stepMs = 10, ttl = ttlMs, drift = 0 } = {},
): Promise<UnitsWorld> {
  const world = new UnitsWorld({ agents: 3, ttlMs: ttl, stepMs, drift }, { random: seededRandom(seed) });
  t.teardown(() => world.close());
  for (let i = 0; i < 3; i++) await world.boot(i);
  await world.pass(500);
  return world;
}

/** Units whose names begin with `free` outlive a lost registry, all others have `Lost=stop`. */
function optionsOf(world: UnitsWorld, name: string): ReturnType<UnitsWorld["options"]> {
  return world.options(name.startsWith("free") ? "run" : "stop");
}

async function launch(world: UnitsWorld, ...names: string[]): Promise<void> {
  await Promise.all(names.map((name) => world.anyAgent()!.putUnit(name, optionsOf(world, name), "launched")));
}

test("units are spread and started, and stop when they are unloaded", async (t) => {
  const world = await worldOf(t, 1);
  await launch(world, "a.service", "b.service", "c.service");
  await world.pass(500);
  t.strictSame(world.places(), { "a.service": "m1", "b.service": "m2", "c.service": "m3" });
  await world.pass(500);
  t.match(await world.agents[0]!.module!.unit("a.service"), { currentState: "launched", machineId: "m1" });
  await world.anyAgent()!.putUnit("a.service", [], "inactive");
  await world.anyAgent()!.deleteUnit("b.service");
  await world.pass(500);
  t.strictSame(world.places(), { "c.service": "m3" });
});

test("a host that is powered off is replaced within TTL and a second; one whose agent restarts is not", async (t) => {
  const world = await worldOf(t, 2);
  await launch(world, "a.service", "b.service", "c.service");
  await world.pass(1_000);
  await world.kill(1);
  await world.boot(1);
  await world.pass(2 * ttlMs);
  t.equal(world.agents[1]!.host.units.get("b.service")?.starts, 1, "adopted");
  await world.powerOff(2);
  await world.pass(ttlMs + 1_000);
  t.strictSame(Object.keys(world.places()).sort(), ["a.service", "b.service", "c.service"]);
  t.not(world.places()["c.service"], "m3");
});

test("a host that boots again within the TTL has its units back within seconds", async (t) => {
  const world = await worldOf(t, 11, { ttl: 30_000 });
  await launch(world, "a.service", "b.service", "c.service");
  await world.pass(1_000);
  await world.powerOff(2);
  await world.boot(2);
  await world.pass(12_000);
  t.strictSame(world.places(), { "a.service": "m1", "b.service": "m2", "c.service": "m3" });
});

test("a host that is cut off stops its units before they start elsewhere, and gives them up when it is back", async (t) => {
  const world = await worldOf(t, 3);
  await launch(world, "a.service", "b.service", "c.service");
  await world.pass(1_000);
  world.cut(2, "both");
  await world.pass(ttlMs * 0.75);
  t.strictSame(Object.keys(world.places()).sort(), ["a.service", "b.service"], "the fence has fired");
  await world.pass(ttlMs);
  t.equal(Object.keys(world.places()).length, 3);
  world.cut(2, "none");
  await world.pass(5_000);
  t.strictSame([...world.agents[2]!.host.units.keys()], []);
});

test("without a fence a host that is cut off goes on, and gives up what is elsewhere when it is back", async (t) => {
  const world = await worldOf(t, 8);
  await launch(world, "free-a.service", "free-b.service", "free-c.service");
  await world.pass(1_000);
  world.cut(2, "both");
  await world.pass(2 * ttlMs);
  t.equal(world.processes().filter((process) => process.startsWith("free-c")).length, 2, "two for a time");
  t.ok(world.processes().includes("free-c.service on m3"));
  world.cut(2, "none");
  await world.pass(3_000);
  t.equal(world.processes().length, 3);
  t.strictSame([...world.agents[2]!.host.units.keys()], [], "only its own copy was stopped");
  t.strictSame([...world.agents[0]!.host.stops, ...world.agents[1]!.host.stops], []);
});

test("a machine that leaves hands its units over at once, and what fits nowhere else waits for another", async (t) => {
  const world = await worldOf(t, 10, { ttl: 30_000 });
  await launch(world, "a.service", "b.service", "free-c.service");
  const pinned = [...world.options("run"), { section: "X-Fleet", name: "MachineID", value: "m3" }];
  await world.anyAgent()!.putUnit("pinned.service", pinned, "launched");
  await world.pass(1_000);
  t.match(world.processes().sort(), [
    "a.service on m1",
    "b.service on m2",
    "free-c.service on m3",
    "pinned.service on m3",
  ]);
  let left = false;
  const leaving = world.leave(2).then(() => {
    left = true;
  });
  await world.pass(1_000);
  t.match(world.processes().sort(), [
    "a.service on m1",
    "b.service on m2",
    /free-c.service on m[12]/,
    "pinned.service on m3",
  ]);
  await world.pass(4_000);
  t.ok(left);
  await leaving;
  const listed = (await world.agents[0]!.module!.machines()).map(({ id }) => id);
  t.strictSame(listed, ["m1", "m2"], "it is off the list at once");
  await world.kill(2);
  t.equal(world.processes().length, 3);
  t.match(await world.agents[0]!.module!.unit("pinned.service"), { machineId: null });
  await world.boot(2);
  await world.pass(2_000);
  t.equal(world.processes().length, 4, "it takes part again when it is back");
});

test("a machine that an operator drains gives its units up, and takes some again afterwards", async (t) => {
  const world = await worldOf(t, 13);
  await launch(world, "a.service", "free-b.service", "c.service");
  await world.pass(1_000);
  const drain = (value: string) =>
    world.anyAgent()!.setMetadata([{ machine: "m2", key: drainingKey, value }]);
  await drain("true");
  await world.pass(1_000);
  t.equal(world.processes().length, 3);
  t.notOk(world.processes().includes("free-b.service on m2"));
  t.match(await world.agents[0]!.module!.machines(), [{}, { id: "m2", draining: true }, {}]);
  await launch(world, "d.service");
  await world.pass(1_000);
  t.notOk(world.processes().includes("d.service on m2"));
  await drain("");
  await world.pass(1_000);
  await launch(world, "e.service");
  await world.pass(1_000);
  t.ok(world.processes().includes("e.service on m2"));
});

test("what waits for its machine starts elsewhere when that is forgotten, but not while it may live", async (t) => {
  const world = await worldOf(t, 14);
  await world.anyAgent()!.putUnit("w.service", world.options("wait"), "launched");
  await launch(world, "a.service");
  await world.pass(1_000);
  t.match(await world.agents[0]!.module!.unit("w.service"), { machineId: "m1" });
  world.elect(1, () => 0);
  world.cut(0, "both");
  await world.pass(600);
  const forget = world.agents[1]!.module!.forgetMachine("m1");
  await world.pass(ttlMs / 3);
  await forget;
  t.strictSame(
    world.processes().filter((process) => process.startsWith("w")),
    ["w.service on m1"],
  );
  await world.pass(2 * ttlMs);
  t.equal(world.processes().filter((process) => process.startsWith("w")).length, 2, "the operator knows");
});

test("a lost machine stays listed until it returns or is forgotten", async (t) => {
  const world = await worldOf(t, 14);
  world.elect(1, () => 0);
  await world.pass(1_000);
  const lost = async () => {
    const machines = await world.agents[1]!.module!.machines({ withLost: true });
    return machines.filter(({ condition }) => condition === "gone").map(({ id }) => id);
  };
  const loseFirst = async () => {
    world.cut(0, "both");
    await world.pass(2 * ttlMs);
    t.same(await lost(), ["m1"]);
  };
  await loseFirst();
  world.cut(0, "none");
  await world.pass(ttlMs);
  t.same(await lost(), [], "it returned");
  await loseFirst();
  const forget = world.agents[2]!.module!.forgetMachine("m1");
  await world.pass(ttlMs / 3);
  await forget;
  t.same(await lost(), [], "it was forgotten at a follower");
});

test("the cluster's default moves units behind the fence and out while they run", async (t) => {
  const world = await worldOf(t, 12);
  const options = world.options("run").filter(({ section }) => section !== "X-Fleet");
  await world.anyAgent()!.putUnit("a.service", options, "launched");
  await world.pass(1_000);
  const unit = () => world.agents[0]!.host.units.get("a.service");
  const key = utf8.encode(registryKeys.defaultLost());
  t.match(unit(), { fenced: false, running: true, starts: 1 });
  await world.store.put({ key, value: utf8.encode("stop") });
  await world.pass(1_500);
  t.match(unit(), { fenced: true, running: true, starts: 1 });
  await world.store.deleteRange({ key });
  await world.pass(1_500);
  t.match(unit(), { fenced: false, running: true, starts: 1 });
  world.cut(0, "both");
  await world.pass(3 * ttlMs);
  t.match(unit(), { running: true, starts: 1 }, "the lease that it had runs out without it");
});

test("each restart is one stop and one start, also of a host that did not see the stop", async (t) => {
  const world = await worldOf(t, 9);
  await launch(world, "a.service");
  await world.pass(1_000);
  const { host } = world.agents[0]!;
  const restart = async (): Promise<void> => {
    await world.anyAgent()!.putUnit("a.service", [], "loaded");
    await world.anyAgent()!.putUnit("a.service", [], "launched");
  };
  await restart();
  await world.pass(500);
  t.strictSame([host.stops.get("a.service"), host.units.get("a.service")?.starts], [1, 2]);
  await world.anyAgent()!.putUnit("a.service", [], "launched");
  await world.pass(500);
  t.equal(host.units.get("a.service")?.starts, 2, "launching what is launched is no restart");
  await world.kill(0);
  world.elect(1, () => 0);
  await restart();
  await world.boot(0);
  await world.pass(2_000);
  t.strictSame([host.stops.get("a.service"), host.units.get("a.service")?.starts], [2, 3]);
  await world.anyAgent()!.putUnit("a.service", [], "loaded");
  await world.pass(250);
  t.match(await world.agents[1]!.module!.unit("a.service"), { currentState: "loaded" });
});

test("a unit that its machine cannot load is not said to be loaded", async (t) => {
  const world = await worldOf(t, 14);
  for (const { host } of world.agents) host.fail("load", "a.service", 3);
  await world.anyAgent()!.putUnit("a.service", optionsOf(world, "a.service"), "loaded");
  await world.pass(500);
  t.match(await world.anyAgent()!.unit("a.service"), { currentState: "inactive", machineId: "m1" });
  await world.pass(3_000);
  t.match(await world.anyAgent()!.unit("a.service"), { currentState: "loaded", machineId: "m1" });
});

test("a unit that takes another's place is launched when it has started, not while that one ends", async (t) => {
  const world = await worldOf(t, 15);
  const module = world.agents[0]!.module!;
  const { host } = world.agents[0]!;
  await launch(world, "a.service");
  await world.pass(1_000);
  const stepsUntilLaunched = async (before: number): Promise<string[]> => {
    await until(
      "a.service is launched",
      async () =>
        (await module.unit("a.service"))?.currentState === "launched" || world.pass(10).then(() => false),
      { everyMs: 0 },
    );
    return host.steps.slice(before);
  };
  const anew = ["unload a.service", "load a.service", "start a.service"];
  const changed = [...optionsOf(world, "a.service"), { section: "Service", name: "Nice", value: "5" }];
  const first = host.steps.length;
  await module.putUnit("a.service", changed, "launched");
  t.strictSame(await stepsUntilLaunched(first), anew, "another file");
  const second = host.steps.length;
  await module.deleteUnit("a.service");
  await world.pass(20);
  await module.putUnit("a.service", changed, "launched");
  t.strictSame(await stepsUntilLaunched(second), anew, "destroyed, and handed in again before it had ended");
});

test("a short cut moves nothing, and what the fence stopped starts again where it was", async (t) => {
  const world = await worldOf(t, 4, { ttl: 30_000 });
  await launch(world, "a.service", "b.service", "c.service");
  await world.pass(3_000);
  world.cut(2, "both");
  await world.pass(21_000);
  world.cut(2, "none");
  await world.pass(3_000);
  t.equal(world.places()["c.service"], "m3");
  t.equal(world.agents[2]!.host.units.get("c.service")?.starts, 2);
});

test("a change of leader stops nothing", async (t) => {
  const world = await worldOf(t, 5);
  await launch(world, "a.service", "b.service", "c.service");
  await world.pass(1_000);
  for (const next of [1, 2, 0]) {
    world.elect(next, () => 200);
    await world.pass(4_000);
  }
  const starts = world.agents.flatMap(({ host }) => [...host.units.values()].map((unit) => unit.starts));
  t.strictSame(starts, [1, 1, 1]);
});

test("whoever asks what runs while the leader changes waits for the machines, not for lost ones", async (t) => {
  const world = await worldOf(t, 12, { ttl: 30_000 });
  await launch(world, "a.service", "b.service", "c.service");
  await world.pass(1_000);
  const states = async (agent: number): Promise<(string | null)[]> => {
    const units = world.agents[agent]!.module!.units();
    await world.pass(2_000);
    return (await units).map(({ currentState }) => currentState);
  };
  world.elect(1, () => 200);
  t.strictSame(await states(0), ["launched", "launched", "launched"]);
  await world.powerOff(2);
  world.elect(0, () => 200);
  t.strictSame(
    await states(0),
    ["launched", "launched", "launched"],
    "the lost one may run it until its TTL is over",
  );
  for (const name of ["b.service", "c.service"]) await world.agents[0]!.module!.putUnit(name, [], "loaded");
  await world.pass(1_600);
  t.strictSame(await states(0), ["launched", "loaded", "launched"], "nobody has seen the lost one stop it");
});

test("without an engine units are shown as they were told to be while there was one", async (t) => {
  const world = await worldOf(t, 13, { ttl: 30_000 });
  world.elect(2, () => 0);
  await launch(world, "a.service", "b.service");
  await world.pass(15_000);
  await world.powerOff(2);
  const states = async (): Promise<(string | null)[]> => {
    const units = world.agents[0]!.module!.units();
    await world.pass(8_000);
    return (await units).map(({ currentState }) => currentState);
  };
  t.strictSame(await states(), ["launched", "launched"]);
  await world.agents[0]!.module!.putUnit("a.service", [], "loaded");
  t.strictSame(await states(), ["launched", "launched"], "nobody has seen the stop");
});

test("a service manager that re-executes itself costs no unit", async (t) => {
  const world = await worldOf(t, 7);
  await launch(world, "a.service", "b.service", "c.service");
  await world.pass(1_000);
  for (const { host } of world.agents) host.loseConnection();
  await world.pass(2 * ttlMs);
  const starts = world.agents.flatMap(({ host }) => [...host.units.values()].map((unit) => unit.starts));
  t.strictSame(starts, [1, 1, 1]);
  await world.anyAgent()!.putUnit("a.service", [], "inactive");
  await world.pass(1_000);
  t.strictSame(Object.keys(world.places()).sort(), ["b.service", "c.service"], "and units are driven again");
});

test("a leader that is cut off, and does not know it, confirms nobody: not even itself", async (t) => {
  const world = await worldOf(t, 6);
  await launch(world, "a.service", "b.service", "c.service");
  await world.pass(1_000);
  world.cut(0, "both");
  world.elect(1, () => 60_000);
  await world.pass(ttlMs * 0.75);
  t.notOk(world.places()["a.service"], "its own fence has fired");
  world.elect(2, () => 200);
  await world.pass(3 * ttlMs);
  t.strictSame(Object.values(world.places()).includes("m1"), false);
  t.equal(Object.keys(world.places()).length, 3);
});

for (const seed of seeds()) {
  test(`chaos, seed ${seed}`, async (t) => {
    const random = seededRandom(seed);
    const world = await worldOf(t, seed, { stepMs: 20, drift: 0.1 });
    const names = ["a.service", "b.service", "c.service", "free-d.service", "free-e.service"];
    await launch(world, ...names);
    await world.pass(1_000);
    world.slow = 0.05;
    for (let turn = 0; turn < 60; turn++) {
      await disturb(world, random, names);
      await world.pass(random.below(random.chance(0.3) ? 5_000 : 700));
    }
    // Faults stop; everything has to run again.
    world.loss = 0;
    world.slow = 0;
    world.setFull(false);
    for (let i = 0; i < 3; i++) {
      world.agents[i]!.clock.thaw();
      world.cut(i, "none");
      if (!world.agents[i]!.module) await world.boot(i);
    }
    world.elect(0);
    await world.pass(30_000);
    await launch(world, ...names);
    await world.pass(6_000);
    const running = world.processes().map((process) => process.split(" ")[0]);
    t.strictSame(running.sort(), names, "all of them run, once");
  });
}

async function disturb(
  world: UnitsWorld,
  random: ReturnType<typeof seededRandom>,
  names: readonly string[],
): Promise<void> {
  const index = random.below(3);
  const agent = world.agents[index]!;
  const name = random.pick(names);
  const talk = world.anyAgent();
  const kind = random.below(11);
  if (kind === 0) world.cut(index, agent.cut === "none" ? random.pick(["both", "in", "out"]) : "none");
  else if (kind === 1) {
    if (agent.clock.frozen) agent.clock.thaw();
    else if (agent.module) agent.clock.freeze();
  } else if (kind === 2) {
    agent.clock.thaw();
    if (agent.module) await world.kill(index);
    else await world.boot(index);
  } else if (kind === 3 && random.chance(0.5)) {
    agent.clock.thaw();
    await world.powerOff(index);
  } else if (kind === 4) world.elect(index);
  else if (kind === 5) world.loss = random.pick([0, 0, 0.2, 0.6]);
  else if (kind === 6) world.setFull(random.chance(0.4));
  else {
    const options = optionsOf(world, name);
    const change =
      kind === 7
        ? talk?.deleteUnit(name)
        : talk?.putUnit(name, options, kind === 8 ? "inactive" : "launched");
    // A slow store answers later, and a full one refuses.
    change?.catch(() => {});
  }
}

function seeds(): number[] {
  const { UNITS_SEED, UNITS_SEEDS } = process.env;
  if (UNITS_SEED) return [Number(UNITS_SEED)];
  return Array.from({ length: Number(UNITS_SEEDS ?? 10) }, (_, i) => 100 + i);
}
