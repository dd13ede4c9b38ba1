/** Rollouts that fail before their deadline, and commands that replace a failing one. */
import { test } from "tap";
import { servicesWorld, spec } from "../../../../../support/services-world.ts";

const hosts = { h1: { offer: { features: ["overlay", "systemd", "volumes"] } } };
const volumes = [{ source: "data", target: "/data", readOnly: false }];
const routes = [{ host: "shop.example.com", path: "/", port: 8080 }];
const probe = { type: "http", port: 8080, path: "/" };
const health = { probe, intervalMs: 5000, timeoutMs: 3000, retries: 3, startPeriodMs: 60_000 };
const service = (name, command, { rollout = {}, ...more } = {}) =>
  spec(name, command, { rollout: { deadlineMs: 60_000, drainForMs: 0, ...rollout }, ...more });
const phaseOf = async (world, name = "web") => (await world.status(name)).rollout.phase;

for (const [title, command, settings, phase] of [
  ["rejects its check while the old one is stopped", "reject", { volumes }, "rolled-back"],
  ["rejects it with OnFailure=pause", "reject", { volumes, rollout: { onFailure: "pause" } }, "paused"],
  ["rejects it while the old one serves", "reject", {}, "rolling"],
  ["does not respond", "hang", { volumes }, "rolling"],
  ["sets a start period", "reject", { volumes, health: { ...health, startPeriodMs: 40_000 } }, "rolling"],
  ["sets the default start period", "reject", { volumes, rollout: { keepsStartPeriod: true } }, "rolling"],
])
  test(`a version that ${title} is ${phase} after 25 seconds`, async (t) => {
    const world = await servicesWorld(t, hosts);
    await world.deploy(service("web", "good", { health, ...settings }));
    await world.deploy(service("web", command, { health, ...settings }));
    await world.pass(22_000);
    t.equal(await phaseOf(world), phase);
    t.notOk("keepsStartPeriod" in world.cluster().catalog.version("web", 2).spec.rollout);
  });

test("a database that is starting is neither rolled back nor replaced for another service's errors", async (t) => {
  const world = await servicesWorld(t, hosts);
  const deploy = (db, web) => world.deploy(service("db", db, { volumes }), service("web", web, { volumes }));
  await deploy("good", "good");
  await deploy("hang", "reject");
  await world.pass(25_000);
  await t.rejects(deploy("good 3", "good 3"), /db has a rollout in progress/);
  world.running.get("db@2.service").set({ health: "stable" });
  await world.pass(7000);
  t.equal(await phaseOf(world), "rolling");
  await world.pass(10_000);
  t.equal(await phaseOf(world, "db"), "rolled-back");
});

/** Each second, every running replica gets ten requests. `before`, `old` and `next` say how many of them fail. */
for (const [
  title,
  { before = 0, old = before, next = 10, seconds = 99, is503, isOneUrl, elects, ...settings },
  phase,
] of [
  ["fail", { replicas: 2 }, "rolled-back"],
  ["fail after the only old one has stopped", { volumes }, "rolled-back"],
  ["fail across a leader change", { volumes, elects: true }, "rolled-back"],
  ["fail where the old ones had a broken URL", { before: 3 }, "rolled-back"],
  ["return 503 beside the old ones", { is503: true }, "rolled-back"],
  ["return 503 alone with their data", { volumes, is503: true }, "rolling"],
  ["return 503 during a migration", { volumes, is503: true, seconds: 13 }, "deployed"],
  ["fail while they warm up", { seconds: 3 }, "deployed"],
  ["fail with TrafficCheck=no", { rollout: { trafficCheck: "off" } }, "deployed"],
  ["fail one URL that a client repeats", { volumes, next: 9, isOneUrl: true }, "deployed"],
  ["fail the only URL in use", { volumes, isOneUrl: true }, "rolled-back"],
  ["fail a minority of requests", { next: 4 }, "deployed"],
  ["fail as the old ones did", { volumes, before: 10 }, "deployed"],
  ["begin to fail together with the old ones", { replicas: 2, old: 10 }, "deployed"],
])
  test(`a rollout whose replicas ${title} is ${phase}`, async (t) => {
    const world = await servicesWorld(t, hosts);
    await world.deploy(service("web", "good", { routes, ...settings }));
    const [counts, ages] = [new Map(), new Map()];
    const serve = async (failuresOf) => {
      for (const { unit, version } of (await world.status("web")).replicas) {
        const age = ages.get(unit) ?? 0;
        const failures = failuresOf(version, age);
        ages.set(unit, age + 1);
        counts.set(unit, {
          unit,
          requests: 10,
          failures,
          unavailable: is503 ? failures : 0,
          repeats: isOneUrl ? failures : 0,
        });
        if (age > 0) world.running.get(unit)?.set({ health: "stable" });
      }
      const traffic = { replicas: [...counts.values()], routes: [] };
      world.confirm(
        "h1",
        {},
        { revision: world.view.registry.revision, requests: [], connections: [], traffic },
      );
      await world.pass(1000);
    };
    for (let second = 0; second < 30; second++) await serve(() => before);
    await world.call("deploy", [service("web", "unproven", { routes, ...settings })], false);
    for (let second = 0; second < 32; second++) {
      await serve((version, age) => (version === 1 ? old : age < seconds ? next : 0));
      if (elects && second === 5) await world.replaceLeader();
    }
    t.equal(await phaseOf(world), phase);
    if (phase !== "rolled-back") return;
    t.match((await world.status("web")).rollout.failure.reason, /failed \d+ of \d+ requests/);
    t.equal(world.running.has("web@1.service"), !settings.volumes);
  });

/** The new replicas are stable at once. With `failures`, their first counts arrive after `afterMs`. */
for (const [
  title,
  { size = 1, before = 10, afterMs = 0, failures, requests = 10, isActive, ...settings },
  phase,
  withinMs,
] of [
  ["late failures", { afterMs: 4000, failures: 10 }, "rolled-back", 14_000],
  ["later failures among 40 hosts", { size: 40, afterMs: 6000, failures: 10 }, "rolled-back", 14_000],
  [
    "rare requests that fail",
    { isActive: true, before: 3, afterMs: 15_000, requests: 3, failures: 3 },
    "rolled-back",
    14_000,
  ],
  ["a first failure of rare requests", { isActive: true, requests: 1, failures: 1 }, "rolling", 20_000],
  ["traffic that stays with the old replica", { isActive: true }, "deployed", 32_000],
  ["late successes", { afterMs: 1000, failures: 0 }, "deployed", 600],
  ["traffic that has ended", { replicas: 3 }, "deployed", 7000],
  ["traffic that has ended and a short deadline", { rollout: { deadlineMs: 3000 } }, "deployed", 2000],
  ["hardly any traffic", { before: 2 }, "deployed", 600],
  ["no routes", { routes: undefined }, "deployed", 600],
])
  test(`a short rollout with ${title} is ${phase}`, async (t) => {
    const entries = Array.from({ length: size }, (_, index) => [`h${index + 1}`, hosts.h1]);
    const world = await servicesWorld(t, Object.fromEntries(entries));
    const replicas = [];
    const count = (unit, counts) => replicas.push({ unit, ...counts, unavailable: 0, repeats: 0 });
    const serve = async (ms) => {
      for (let left = ms; left > 0; left -= 200) {
        const route = {
          id: routes[0].host,
          requests: before,
          failures: 0,
          repeats: 0,
          failingMs: 0,
          isActive,
        };
        const traffic = { replicas: [...replicas], routes: [route] };
        const { revision } = world.view.registry;
        world.confirm("h1", {}, { revision, requests: [], connections: [], traffic });
        await world.pass(200);
      }
    };
    await world.deploy(service("web", "good", { routes, ...settings }));
    count("web@1.service", { requests: before, failures: 0 });
    await serve(1000);
    await world.call("deploy", [service("web", "good 2", { routes, ...settings })], false);
    await serve(afterMs);
    if (failures !== undefined) count("web@2.service", { requests, failures });
    await serve(withinMs);
    t.equal(await phaseOf(world), phase);
    if (failures) t.ok(world.running.has("web@1.service"));
  });

for (const [fix, versions] of [
  ["good 3", [2, 2, 3]],
  ["crash", [1, 1, 1]],
])
  test(`a deploy of "${fix}" replaces a failing one, and decides for all its services`, async (t) => {
    const world = await servicesWorld(t, hosts);
    const files = (tag, web) => [
      service("db", `good ${tag}`, { volumes }),
      service("migrate", `succeed ${tag}`, { mode: "job", dependsOn: ["db"] }),
      service("web", web, { volumes, dependsOn: ["migrate"] }),
    ];
    await world.deploy(...files(1, "good"));
    await world.deploy(...files(2, "reject"));
    await world.deploy(...files(2, fix));
    await world.pass();
    const [db, migrate, web] = await Promise.all(["db", "migrate", "web"].map(world.status));
    t.same([db.version, migrate.version, web.version], versions);
    t.equal(migrate.runs.length, 2);
    t.match(web, { healthy: 1, rollout: { replaced: { version: 2, reason: /returned 500/ } } });
    t.match((await world.call("history", "web")).versions[1], { version: 2, outcome: "failed" });
  });

test("a rollback to a version replaces a failing deploy, and takes back its other services", async (t) => {
  const world = await servicesWorld(t, hosts);
  for (const command of ["good", "good 2"])
    await world.deploy(service("api", "good"), service("web", command));
  await world.deploy(service("api", "good 2"), service("web", "reject"));
  await world.call("rollback", "web", 1);
  await world.pass();
  for (const name of ["api", "web"]) t.match(await world.status(name), { version: 1, updated: 1 });
});

test("a deploy replaces a rollback whose version does not come back", async (t) => {
  const world = await servicesWorld(t, hosts);
  await world.deploy(service("web", "good", { volumes }));
  await world.deploy(service("web", "reject", { volumes }));
  world.faults.set("h1", { health: "starting" });
  await world.pass(20_000);
  t.equal(await phaseOf(world), "rolling-back");
  world.faults.clear();
  await world.deploy(service("web", "good 3", { volumes }));
  t.match(await world.status("web"), { version: 3, status: "healthy" });
});

test("a corrected route replaces a replica that waits for the wrong port", async (t) => {
  const world = await servicesWorld(t, hosts);
  await world.deploy(service("web", "good", { routes }));
  world.running.get("web@1.service").set({ health: "starting" });
  await world.pass();
  await world.deploy(service("web", "good", { routes: [{ ...routes[0], port: 80 }] }));
  t.same([...world.running.keys()], ["web@2.service"]);
});

test("deploying the good file after a rollback clears the failure", async (t) => {
  const world = await servicesWorld(t, hosts);
  for (const command of ["good", "crash"]) await world.deploy(service("web", command));
  t.match(await world.deploy(service("web", "good")), [{ action: "none" }]);
  t.has((await world.status("web")).rollout, { version: 1, phase: "deployed", failure: null });
});

test("a replica that returns 404 to its check keeps its time, but a deploy can replace it", async (t) => {
  const world = await servicesWorld(t);
  const release = (command) =>
    spec("web", command, { rollout: { order: "stop-first", deadlineMs: 300_000 } });
  await world.deploy(release("good"));
  await world.deploy(release("notfound"));
  await world.pass(20_000);
  t.match(await world.status("web"), { healthy: 0, rollout: { phase: /^rolling$/ } });
  await world.deploy(release("good 2"));
  t.match(await world.status("web"), { healthy: 1, rollout: { phase: "deployed", version: 3 } });
});
