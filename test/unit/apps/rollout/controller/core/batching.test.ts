import { test } from "tap";
import { Directory } from "../../../../../../src/apps/rollout/controller/shell/directory.ts";
import { HandClock } from "../../../../../support/hand-clock.ts";
import { servicesWorld, spec } from "../../../../../support/services-world.ts";

const worldOf = (t, count) =>
  servicesWorld(t, Object.fromEntries(Array.from({ length: count }, (_, at) => [`h${at + 1}`, {}])));

test("in a large cluster, replicas that become healthy one by one share their writes", async (t) => {
  const world = await worldOf(t, 40);
  await world.deploy(spec("web", "hang", { replicas: 40, rollout: { deadlineMs: 60_000 } }));
  let writes = 0;
  world.view.onChange(({ records }) => {
    writes += Number(records.has("endpoints/web"));
  });
  const listed = () => world.endpoints("web").replicas.length;
  const [first, second, ...others] = world.running.values();
  first.set({ health: "stable" });
  second.set({ health: "stable" });
  await world.pass(9000);
  t.equal(listed(), 2, "the wait for those that are starting is limited");
  first.set({ health: "unhealthy" });
  await world.pass(1000);
  t.equal(listed(), 1, "a failure does not wait for them");

  writes = 0;
  for (const replica of [first, ...others]) {
    replica.set({ health: "stable" });
    await world.pass(150);
  }
  await world.pass(1000);
  t.equal(listed(), 40, "nor does the end of the rollout");
  t.equal(writes, 1);
  t.equal(world.endpoints("web").applyWithinMs, 8000, "hosts that already reach the service need not hurry");
});

test("replicas are created in batches", async (t) => {
  const world = await worldOf(t, 30);
  for (let host = 1; host <= 30; host++) world.muted.add(`h${host}`);
  await world.call("deploy", [spec("web", "good", { replicas: 30, rollout: { deadlineMs: 60_000 } })], false);
  await world.pass(1000);
  t.equal(world.running.size, 10);
  world.muted.clear();
  await world.pass(6000);
  t.equal(new Set(world.hostsOf("web").split(" ")).size, 30);
});

test("a host applies endpoints within the stated time, and confirms no revision before that", async (t) => {
  const clock = new HandClock();
  const registry = { records: new Map(), revision: 1 };
  let changed = (_delta) => {};
  const directory = new Directory(
    { registry, onChange: (listener) => (changed = listener) },
    { clock, fraction: 0.5 },
  );
  const write = (name, applyWithinMs) => {
    const value = JSON.stringify({
      name,
      address: "241.0.0.1",
      port: 0,
      published: [],
      replicas: [],
      applyWithinMs,
    });
    registry.records.set(`endpoints/${name}`, { value, revision: ++registry.revision });
    changed({ records: [`endpoints/${name}`] });
  };
  const after = async (ms) => {
    await clock.advance(ms);
    return `${directory.revision} ${[...directory.services.keys()]}`;
  };
  write("a", 8000);
  t.equal(await after(3000), "1 ");
  write("b", 1000);
  t.equal(await after(500), "3 a,b", "an earlier limit applies to all");
  write("c", 1e12);
  t.equal(await after(10_000), "4 a,b,c", "the delay is limited");
  write("d", 8000);
  write("e", undefined);
  t.equal(await after(0), "6 a,b,c,d,e");
});

test("the end of a rollout shortens the time that hosts have for an earlier write", async (t) => {
  const world = await worldOf(t, 20);
  await world.deploy(spec("web", "unproven", { replicas: 20, rollout: { deadlineMs: 60_000 } }));
  await world.pass(2000);
  t.match(world.endpoints("web"), { replicas: { length: 20 }, applyWithinMs: 4000 });
  for (const replica of world.running.values()) replica.set({ health: "stable" });
  await world.pass(500);
  t.equal((await world.status("web")).rollout.phase, "deployed");
  t.equal(world.endpoints("web").applyWithinMs, 200);
});

test("the name of a slot does not keep an address that its replica has given up", async (t) => {
  const world = await worldOf(t, 20);
  await world.deploy(spec("db", "good", { replicas: 20 }));
  const { set } = world.running.get("db@1.service");
  set({ health: "unhealthy" });
  await world.pass(1000);
  set({ health: "starting", address: "10.5.9.9" });
  await world.pass(1000);
  t.match(world.endpoints("db"), { slots: [{ addresses: ["10.5.9.9"] }], applyWithinMs: 200 });
});
