/** Which replicas receive traffic, and how they are withdrawn. */
import { test } from "tap";
import { servicesWorld, spec } from "../../../../../support/services-world.ts";

const publish = [{ hostPort: 80, port: 8080, protocol: "tcp" }];
const unitsOf = (world, name) =>
  world
    .endpoints(name)
    .replicas.map(({ unit }) => unit.replace(".service", ""))
    .join(" ");

test("endpoints list the healthy replicas under an address that stays", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("web", "good", { replicas: 4, publish }), spec("once", "succeed", { mode: "job" }));
  const { address } = world.endpoints("web");
  t.match(world.endpoints("web"), {
    address: /^241\.0\./,
    port: 8080,
    published: [{ hostPort: 80 }],
    replicas: { length: 4 },
  });
  t.equal(world.endpoints("once"), undefined);
  world.running.get("web@2.service").set({ health: "unhealthy" });
  world.running.get("web@3.service").set({ health: "stable", address: "127.0.0.1" });
  world.running.get("web@4.service").set({ health: "starting" });
  await world.pass(200);
  t.equal(unitsOf(world, "web"), "web@1 web@4", "a replica that a restarted agent has not checked yet stays");
  await world.deploy(spec("web", "good 2", { replicas: 0, publish }));
  t.match(world.endpoints("web"), { address, published: { length: 1 }, replicas: { length: 0 } });
  await t.rejects(
    world.deploy(
      spec("dns", "good", { network: "host", publish: [{ hostPort: 53, port: 53, protocol: "udp" }] }),
    ),
    /reserved for the agent/,
  );
});

test("a replica stops after every host has confirmed and DrainFor= has passed", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("web", "good", { replicas: 2, publish, rollout: { drainForMs: 1000 } }));
  for (const host of ["h1", "h2", "h3"]) world.confirm(host);
  await world.call("scale", "web", 1);
  t.equal(unitsOf(world, "web"), "web@1");
  world.confirm("h1");
  world.confirm("h2", { busyPorts: ["80/tcp"] });
  await world.pass(5000);
  t.match(await world.status("web"), {
    replicas: [{ health: "stable" }, { health: "draining" }],
    warnings: ["h2: port 80/tcp is not published"],
  });
  world.confirm("h3");
  await world.pass(800);
  t.equal(world.running.size, 2);
  await world.pass(500);
  t.equal(world.running.size, 1);

  await world.call("scale", "web", 0);
  await world.pass(11_500);
  t.equal(world.running.size, 0, "a host that never confirms delays a stop by 10 s");
});

test("a silent host's replicas leave after three seconds, unless they are the last", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("web", "good", { replicas: 3 }), spec("solo"));
  world.powerOff(world.hostsOf("solo"));
  await world.pass(3200);
  t.same(
    ["web", "solo"].map((name) => world.endpoints(name).replicas.length),
    [2, 1],
  );
});

test("a replica that has just failed a check, or whose host is silent, is drained too", async (t) => {
  const world = await servicesWorld(t);
  await world.deploy(spec("web", "good", { replicas: 3, publish }));
  world.confirm("h1");
  world.running.get("web@3.service").set({ health: "unhealthy" });
  await world.pass(200);
  await world.call("scale", "web", 2);
  t.match(world.events("web").at(-1), /^draining web@3/);
  world.powerOff(world.running.get("web@2.service").host);
  await world.pass(3200);
  t.match(world.endpoints("web"), { replicas: { length: 1 }, silent: [{ unit: "web@2.service" }] });
  await world.call("scale", "web", 1);
  t.match(world.events("web").at(-1), /^draining web@2/);
});

test("a slot has the address of one replica, healthy or not", async (t) => {
  const world = await servicesWorld(t);
  const slots = () => world.endpoints("web").slots.map((each) => each?.unit.replace(".service", ""));
  await world.deploy(spec("web", "good", { replicas: 2 }));
  world.running.get("web@2.service").set({ health: "unhealthy" });
  await world.pass(200);
  t.same(slots(), ["web@1", "web@2"]);
  world.running.get("web@2.service").set({ health: "stable" });
  await world.deploy(spec("web", "good 2", { replicas: 2 }));
  t.same(slots().sort(), ["web@3", "web@4"]);
  await world.call("scale", "web", 1);
  t.equal(slots().length, 1);
});
