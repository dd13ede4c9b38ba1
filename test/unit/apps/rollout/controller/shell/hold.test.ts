/** When the controller has the proxies hold requests. test/unit/apps/traffic/ingress/hold-scenarios.ts has the proxy's part. */
import { test } from "tap";
import { RouteTable } from "../../../../../../src/apps/traffic/ingress/core/table.ts";
import { servicesWorld, spec } from "../../../../../support/services-world.ts";

const offer = { features: ["overlay", "systemd", "volumes"] };
const hosts = { h1: { offer }, h2: { offer } };
const volumes = [{ source: "data", target: "/data" }];
const routes = (host, more = {}) => [{ host, path: "/", port: 80, ...more }];
const db = (command) => spec("db", command, { volumes });
const web = (command, more = {}) => spec("web", command, { routes: routes("a.test"), ...more });

/** Lets time pass with hosts that confirm at once. Returns each distinct state: the held routes, and the running units. */
async function watch(world, ms, requests = () => []) {
  const states = [];
  for (let passed = 0; passed < ms; passed += 50) {
    const { revision } = world.view.registry;
    for (const id of Object.keys(hosts))
      world.confirm(id, {}, { revision, requests: requests(), connections: [] });
    await world.pass(50, 10);
    const table = new RouteTable();
    for (const name of world.cluster().catalog.names) table.set(name, world.endpoints(name));
    const held = table.routes.flatMap(({ route, hold }) => (hold ? `[${route.host}]` : []));
    const state = [...held, ...[...world.running.keys()].sort()].join(" ").replaceAll(".service", "");
    if (state !== states.at(-1)) states.push(state);
  }
  return states;
}

const begin = (world, ...specs) => void world.call("deploy", specs, false);

test("a restart of a database holds the routes of the services that depend on it, and no others", async (t) => {
  const world = await servicesWorld(t, hosts);
  const api = spec("api", "good", { dependsOn: ["db"] });
  const [blog, quick] = [routes("b.test"), routes("c.test", { holdMs: 0 })];
  await world.deploy(
    db("good"),
    api,
    web("good", { dependsOn: ["api"] }),
    spec("blog", "good", { routes: blog }),
    spec("quick", "good", { routes: quick, dependsOn: ["db"] }),
  );
  t.notOk("holdMs" in world.endpoints("quick").routes[0], "an earlier proxy can read the route");
  let open = world.endpoints("web").replicas[0].addresses;
  await watch(world, 100, () => open);
  await world.call("restart", "db");
  const others = (serial) => `api@1 blog@1 db@${serial} quick@1 web@1`;
  t.same(
    await watch(world, 3000, () => open),
    [`[a.test] ${others(1)}`],
    "an open request keeps the database",
  );
  t.match(await world.status("db"), { holdsRequests: true });
  t.ok(world.endpoints("db").hold.callers.includes(world.endpoints("api").replicas[0].addresses[0]));
  open = [];
  t.same((await watch(world, 1500)).slice(-2), [`[a.test] ${others(2)}`, others(2)]);
});

test("a request that never ends, and a host that never confirms, delay the stop only briefly", async (t) => {
  const world = await servicesWorld(t, hosts);
  await world.deploy(web("good", { volumes, rollout: { deadlineMs: 60_000 } }));
  const open = world.endpoints("web").replicas[0].addresses;
  world.confirm("h1", {}, { revision: 1, requests: open, connections: [] });
  await world.call("restart", "web");
  await world.pass(11_000);
  t.same([...world.running.keys()], ["web@1.service"]);
  await world.pass(4000);
  t.same([[...world.running.keys()], world.endpoints("web").hold], [["web@2.service"], undefined]);
});

test("one hold covers a release that crashes and its rollback, also with a new leader", async (t) => {
  const world = await servicesWorld(t, hosts);
  await world.deploy(web("good", { volumes }));
  begin(world, web("hang", { volumes }));
  t.equal((await watch(world, 1000)).at(-1), "[a.test] web@2");
  world.restartEngine();
  const states = await watch(world, 20_000);
  t.same(
    states.filter((state) => !state.startsWith("[")),
    ["web@3"],
  );
  t.equal(states.at(-1), "web@3");
});

test("nothing waits for a service that keeps a replica, is stopped or has crashed", async (t) => {
  const world = await servicesWorld(t, hosts);
  const rolling = { replicas: 2, rollout: { order: "stop-first" } };
  await world.deploy(web("good", rolling));
  begin(world, web("good 2", rolling));
  const states = await watch(world, 3000);
  for (const { set } of world.running.values()) set({ health: "unhealthy" });
  states.push(...(await watch(world, 500)));
  for (const { set } of world.running.values()) set({ health: "stable" });
  states.push(...(await watch(world, 500)));
  void world.call("scale", "web", 0);
  states.push(...(await watch(world, 1000)));
  t.same([states.filter((state) => state.startsWith("[")), states.at(-1)], [[], ""]);
});

test("a service that fails its checks without its database stays held until it recovers", async (t) => {
  const world = await servicesWorld(t, hosts);
  await world.deploy(db("good"), web("good", { dependsOn: ["db"] }));
  world.faults.set(world.hostsOf("db"), { health: "starting" });
  begin(world, db("good 2"));
  await watch(world, 1000);
  world.running.get("web@1.service").set({ health: "unhealthy" });
  await watch(world, 200);
  world.running.get("db@2.service").set({ health: "stable" });
  t.same(await watch(world, 1000), ["[a.test] db@2 web@1"]);
  world.running.get("web@1.service").set({ health: "stable" });
  t.equal((await watch(world, 500)).at(-1), "db@2 web@1");
});

test("a move of a volume is held", async (t) => {
  const world = await servicesWorld(t, hosts);
  await world.deploy(web("good", { volumes }));
  const [{ id, host }] = (await world.volume("list")).volumes;
  void world.volumes().move(id, {});
  const states = await watch(world, 3000);
  t.same(states, ["web@1", "[a.test] web@1", "[a.test]", "[a.test] web@2", "web@2"]);
  t.not(world.hostsOf("web"), host);
});

test("services that share a volume stop together, and start in order", async (t) => {
  const world = await servicesWorld(t, hosts);
  const shared = [{ source: "data", target: "/data", owner: "app", sharing: "shared" }];
  const both = (command) => [
    spec("app", command, { volumes: shared }),
    web(command, { volumes: shared, dependsOn: ["app"] }),
  ];
  await world.deploy(...both("good"));
  begin(world, ...both("good 2"));
  const states = await watch(world, 3000);
  t.same(
    states
      .slice(states.findIndex((state) => state.startsWith("[")))
      .filter((state) => !state.startsWith("[")),
    ["app@2 web@2"],
  );
  t.ok(states.includes("[a.test] app@2"), states.join("; "));
});

test("a deploy says that a container took its whole grace period", async (t) => {
  const world = await servicesWorld(t, { h1: { offer: { features: [...offer.features, "podman"] } } });
  const container = (word) => ({
    image: word,
    entrypoint: null,
    command: null,
    environment: [],
    user: null,
    workingDirectory: null,
    readOnly: false,
    stopGraceMs: 1000,
  });
  const slow = (word) => ({
    ...web("good", { volumes, container: container(word), rollout: { deadlineMs: 60_000 } }),
    unit: [],
  });
  await world.deploy(slow("unstoppable"));
  begin(world, slow("next"));
  await world.pass(2500);
  t.notMatch((await world.status("web")).warnings.join(), /grace period/);
  await world.pass(1500);
  t.match((await world.status("web")).warnings, [/took its whole grace period of 1s to stop/]);
});

const sharedWith = (owner) => [{ source: "data", target: "/data", owner, sharing: "shared" }];

test("members that each share a volume with a dependency still stop in turn", async (t) => {
  const world = await servicesWorld(t, hosts);
  const rollout = { deadlineMs: 60_000 };
  const all = (command) =>
    [1, 2].flatMap((n) => [
      spec(`side${n}`, command, { volumes: sharedWith(`side${n}`), rollout }),
      spec(`db${n}`, command, {
        volumes: sharedWith(`side${n}`),
        dependsOn: [`side${n}`],
        replicaSet: "db",
        rollout,
      }),
    ]);
  await world.deploy(...all("good"));
  begin(world, ...all("good 2"));
  const states = await watch(world, 25_000);
  t.same(
    states.filter((state) => !state.includes("db")),
    [],
  );
  t.equal(states.at(-1), "db1@2 db2@2 side1@2 side2@2");
});

test("a dependency whose rollout pauses leaves the service that shares its volume running", async (t) => {
  const world = await servicesWorld(t, hosts);
  const both = (first, second) => [
    spec("app", first, { volumes: sharedWith("app"), rollout: { onFailure: "pause" } }),
    web(second, { volumes: sharedWith("app"), dependsOn: ["app"] }),
  ];
  await world.deploy(...both("good", "good"));
  begin(world, ...both("crash", "good 2"));
  t.equal((await watch(world, 10_000)).at(-1), "app@2 web@1");
});

test("the hold lasts until the new replica accepts connections on the port of its route", async (t) => {
  const world = await servicesWorld(t, hosts);
  const patient = { volumes, rollout: { deadlineMs: 60_000 } };
  const open = () => [...world.running.values()][0].set({ health: "stable", openPorts: "80" });
  await world.deploy(web("good", patient));
  open();
  await watch(world, 500);
  for (const host of ["h1", "h2"]) world.faults.set(host, { health: "stable", openPorts: "" });
  begin(world, web("good 2", patient));
  t.equal((await watch(world, 3000)).at(-1), "[a.test] web@2");
  t.equal(world.endpoints("web").replicas.length, 1);
  open();
  t.equal((await watch(world, 500)).at(-1), "web@2");
});
