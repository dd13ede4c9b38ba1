/** What the leader repairs by itself, what it leaves alone, and how it holds back while many hosts are silent. */
import { type Test, test } from "tap";
import { hostName } from "../../../../../../src/apps/rollout/controller/core/observe.ts";
import { servicesWorld, spec } from "../../../../../support/services-world.ts";

type World = Awaited<ReturnType<typeof servicesWorld>>;

const host = { isProbed: true, offer: { features: ["overlay", "systemd"] } };
const idsUpTo = (length: number): string[] => Array.from({ length }, (_, index) => `h${index + 1}`);
const fleet = (name: string, value: string) => ({ section: "X-Fleet", name, value });
const mount = (source: string) => ({ volumes: [{ source, target: "/data", readOnly: false }] });
const moves = (world: World, name?: string): string[] =>
  world.events(name).filter((event) => /^created .* rebalancing/.test(event));

function worldOf(t: Test, count: number): Promise<World> {
  const hosts = Object.fromEntries(idsUpTo(count).map((id) => [id, { ...host, name: `name-${id}` }]));
  return servicesWorld(t, hosts, { hasHostRecords: true });
}

async function mute(world: World, ids: readonly string[], ms: number): Promise<void> {
  for (const id of ids) world.muted.add(id);
  await world.pass(ms);
}

test("stateless replicas spread one at a time after a minute, and no others move", async (t) => {
  const world = await worldOf(t, 1);
  const services = {
    web: {},
    off: { rebalance: "off" },
    fenced: { unit: [fleet("Lost", "stop")] },
    ordered: { rollout: { order: "stop-first" } },
    path: mount("/srv/files"),
    image: {},
  };
  await world.deploy(
    ...Object.entries(services).map(([name, more]) => spec(name, "good", { replicas: 3, ...more })),
  );
  world.running.get("image@1.service").set({ health: "stable", imageVolumes: "/data" });
  for (const id of ["h2", "h3"]) await world.addHost(id, host);
  await world.pass(59_000);
  t.same(moves(world), []);
  const seen = new Set<string>();
  for (let step = 0; step < 100; step++) {
    await world.pass(100);
    const { healthy, replicas } = await world.status("web");
    seen.add(`${Math.min(3, healthy)} of ${replicas.length}`);
  }
  t.same([...seen].sort(), ["3 of 3", "3 of 4"]);
  t.equal(world.hostsOf("web"), "h1 h2 h3");
  const { revision } = world.view.registry;
  await world.pass(70_000);
  t.equal(world.view.registry.revision, revision, "nothing more is written");
  t.equal(moves(world).length, 2);
});

test("a flapping host gets no replica, and does not keep a stable one from getting any", async (t) => {
  const world = await worldOf(t, 1);
  await world.deploy(spec("web", "good", { replicas: 3 }));
  for (const id of ["h2", "h3"]) await world.addHost(id, host);
  await world.pass();
  for (const upMs of [40_000, 110_000]) {
    await mute(world, ["h2"], 15_000);
    world.muted.clear();
    await world.pass(upMs);
  }
  t.equal(world.hostsOf("web"), "h1 h1 h3");
  await world.pass(15_000);
  t.equal(world.hostsOf("web"), "h1 h2 h3");
});

for (const health of ["starting", "unhealthy"])
  test(`a move whose replacement stays ${health} is given up, and the next prefers another host`, async (t) => {
    const world = await worldOf(t, 1);
    await world.deploy(spec("web", "good", { replicas: 2 }));
    world.faults.set("h2", { health, restarts: 0 });
    for (const id of ["h2", "h3"]) await world.addHost(id, host);
    await world.pass(170_000);
    t.same([...world.running.keys()], ["web@1.service", "web@2.service"]);
    t.equal(moves(world).length, 1);
    await world.pass(25_000);
    t.equal(world.hostsOf("web"), "h1 h3");
  });

for (const name of ["web", "other"])
  test(`a move gives its room to a deploy of ${name}`, async (t) => {
    const world = await worldOf(t, 1);
    await world.deploy(
      spec("web", "good", { replicas: 2, cpuMillis: 1000, rollout: { deadlineMs: 60_000 } }),
    );
    world.faults.set("h2", { health: "starting" });
    await world.addHost("h2", { offer: { cpuMillis: 1000 } });
    await world.pass(62_000);
    t.equal(world.hostsOf("web"), "h1 h1 h2");
    world.faults.clear();
    const [{ placement }] = await world.deploy(spec(name, "good 2", { cpuMillis: 1000 }));
    t.same(
      placement.filter(({ host }) => host === null),
      [],
    );
    t.match(await world.status(name), { status: "healthy", rollout: { phase: "deployed" } });
  });

test("a replica without a replacement keeps its traffic, name and networks until its host is removed", async (t) => {
  const world = await worldOf(t, 2);
  const onH2 = { unit: [fleet("MachineID", "h2")], networks: [{ name: "back" }] };
  await world.deploy(
    spec("db", "good", { ...onH2, ...mount("data") }),
    spec("every", "good", { ...onH2, replicas: "all" }),
    spec("fenced", "good", { ...onH2, unit: [...onH2.unit, fleet("Lost", "stop")] }),
    spec("pair", "good", { ...mount("own"), networks: onH2.networks, replicas: 2 }),
  );
  const listed = (name: string): string => {
    const { replicas, slots } = world.endpoints(name);
    return `${replicas.length} ${slots.filter(Boolean).length} ${world.cluster().catalog.membership(name).replicas.length}`;
  };
  const all = (): string[] => ["db", "every", "fenced", "pair"].map(listed);
  const kept = ["1 1 1", "1 1 1", "0 0 0", "1 2 2"];
  await mute(world, ["h2"], 15_000);
  t.same(all(), kept);
  await world.replaceLeader(15_000);
  t.same(all(), kept);
  t.match(await world.status("db"), { healthy: 0, replicas: [{ health: "unknown" }] });
  t.equal(hostName("h2", world.cluster()), "name-h2");
  t.match(world.cluster().engine.explain("db@1.service").machines, { 1: { name: "name-h2" } });
  world.removeHost("h2");
  await world.pass();
  t.same(all(), ["0 0 0", "0 0 0", "0 0 0", "1 1 1"]);
});

test("a host without an agent is preferred to one without power", async (t) => {
  const world = await worldOf(t, 2);
  await world.deploy(spec("db", "good", { ...mount("data"), replicas: 2 }));
  world.powerOff("h1");
  await world.pass(15_000);
  await mute(world, ["h2"], 15_000);
  t.match(world.endpoints("db").replicas, { length: 1, 0: { machine: "h2" } });
});

test("while many hosts are silent, only those that fail a probe lose their traffic", async (t) => {
  const world = await worldOf(t, 5);
  await world.deploy(spec("web", "good", { replicas: 5 }));
  await mute(world, ["h2", "h3", "h4"], 0);
  world.powerOff("h5");
  await world.replaceLeader(3500);
  const receivers = (): string =>
    world
      .endpoints("web")
      .replicas.map(({ machine }) => machine)
      .join(" ");
  t.equal(receivers(), "h1 h2 h3 h4");
  world.powerOff("h4");
  await world.pass(6500);
  t.equal(receivers(), "h1 h2 h3");
  t.notMatch(world.events("web").join(), "spare");
});

test("the real loss of most hosts is repaired in steps, and a service without a replica goes first", async (t) => {
  const world = await worldOf(t, 4);
  await world.deploy(spec("app", "good", { replicas: 4 }));
  await world.deploy(spec("single"));
  const [survivor, ...lost] = idsUpTo(4).reverse();
  t.not(world.hostsOf("single"), survivor);
  for (const id of lost) world.powerOff(id);
  await world.pass(12_500);
  t.same(["single", "app"].map(world.hostsOf), ["h4", "h4"]);
  await world.deploy(spec("late", "good", { replicas: 3 }));
  await world.pass(60_000);
  t.equal(world.hostsOf("app"), "h4 h4");
  t.match((await world.status("late")).replicas[2].problem, "many hosts are not responding");
  await world.pass(55_000);
  t.equal(world.hostsOf("app"), "h4 h4 h4 h4");
  t.match(await world.status("late"), { status: "healthy" }, "the delay does not fail a rollout");
});

test("none of 100 hosts ever gets more than two of 100 replicas", async (t) => {
  const world = await worldOf(t, 100);
  const ids = idsUpTo(100);
  let most = 0;
  world.view.onChange(() => {
    most = Math.max(most, ...ids.map((id) => world.view.registry.assignedTo(id).size));
  });
  const heal = async (what: string): Promise<void> => {
    world.muted.clear();
    await world.pass(5000);
    t.match(await world.status("web"), { healthy: 100, status: "healthy" }, what);
    t.equal(most, 2);
  };
  await mute(world, ids.slice(3), 0);
  await world.replaceLeader(2000);
  await world.deploy(spec("web", "good", { replicas: 100 }));
  await world.pass(12_000);
  await heal("a deploy on a new leader that sees three hosts");
  await mute(world, ids.slice(10), 0);
  await world.replaceLeader(30_000);
  await heal("a new leader that sees ten hosts");
  await mute(world, ids.slice(20, 53), 60_000);
  await heal("a third of the hosts is cut off");
});

test("a new leader keeps the replacement of a move whose original was lost with the old leader", async (t) => {
  const world = await worldOf(t, 1);
  await world.deploy(spec("web", "good", { replicas: 2, rollout: { deadlineMs: 60_000 } }));
  world.faults.set("h2", { health: "healthy" });
  await world.addHost("h2", host);
  await world.pass(63_000);
  t.equal(world.hostsOf("web"), "h1 h1 h2");
  world.powerOff("h1");
  await world.replaceLeader(5000);
  t.ok(world.running.has("web@3.service"));
  world.faults.clear();
  for (const { set } of world.running.values()) set({ health: "stable" });
  await world.pass(20_000);
  t.equal(world.hostsOf("web"), "h2 h2");
});

for (const isRemoved of [false, true])
  test(`the copy on a ${isRemoved ? "removed" : "silent"} host gets no traffic after a restore`, async (t) => {
    const offer = { features: [...host.offer.features, "volumes"] };
    const world = await servicesWorld(
      t,
      { h1: { ...host, offer }, h2: { ...host, offer } },
      { hasHostRecords: true },
    );
    const settings = { ...mount("data"), networks: [{ name: "back" }] };
    await world.deploy(spec("db", "good", settings));
    const [{ unit, machine }] = world.endpoints("db").replicas;
    if (isRemoved) world.removeHost(machine);
    await mute(world, [machine], isRemoved ? 0 : 15_000);
    await world.volume("reset", "db/data", {});
    t.notMatch(JSON.stringify(world.endpoints("db")), unit);
    await world.pass(12_000);
    t.match(world.endpoints("db").replicas, { length: 1, 0: { machine: "h2" } });
    t.notMatch(JSON.stringify(world.cluster().catalog.membership("db")), unit);
  });
