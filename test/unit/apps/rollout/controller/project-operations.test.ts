/** Commands that the leader finishes without their client, under the real controller. */
import { test } from "tap";
import { storeKey } from "../../../../../src/apps/rollout/controller/core/records.ts";
import { operationKey, operationLimits } from "../../../../../src/apps/rollout/operations/core/records.ts";
import { OperationCommands } from "../../../../../src/apps/rollout/operations/shell/commands.ts";
import { unavailable } from "../../../../../src/cluster/records/core/service-error.ts";
import { put, remove } from "../../../../../src/units/core/registry-writes.ts";
import { databaseWorld } from "../../../../support/database-world.ts";
import { spec } from "../../../../support/services-world.ts";

const volumes = [{ source: "data", target: "/data" }];
const db = (name = "db") => spec(name, "good", { volumes });
const site = (name, command = "good") => spec(name, command, { publish: [{ hostPort: 9000, port: 80 }] });
const shop = () => [db(), spec("web", "good", { replicas: 2, dependsOn: ["db"] })];

async function shopWorld(t) {
  const world = await databaseWorld(t);
  const commands = () => new OperationCommands(world.controller().operations);
  const operation = ({ operation: id }) => world.controller().operations.find(id);
  async function finish(request) {
    const response = await request;
    for (let i = 0; i < 200 && operation(response)?.finishedAt === null; i++) await world.pass(250);
    return operation(response);
  }
  const begin = (specs, more = {}) =>
    world.call(
      "deploy",
      specs,
      false,
      {},
      { project: "shop", compose: true, source: "file", services: specs.map(({ name }) => name), ...more },
    );
  return {
    ...world,
    commands,
    operation,
    finish,
    begin,
    deploy: (...args) => finish(begin(...args)),
    run: (command, ...args) => finish(world.call(command, "shop", ...args)),
    /** Such as `web:2x3` for three healthy replicas of version 2. */
    services: async () =>
      (await world.call("list")).services
        .map(({ name, version, healthy }) => `${name.split(".")[0]}:${version}x${healthy}`)
        .join(" "),
    keys: (pattern) => [...world.view.registry.records.keys()].filter((key) => pattern.test(key)),
  };
}

test("a new leader prunes after the rollout, and a failed or cancelled deploy prunes nothing", async (t) => {
  const world = await shopWorld(t);
  await world.deploy([site("web")]);
  t.match(await world.deploy([site("www", "crash")], { prune: true }), {
    state: "failed",
    problem: /www.shop@1/,
  });
  const hanging = await world.begin([site("www", "hang")], { prune: true });
  void world.commands().cancel(hanging.operation);
  t.match(await world.finish(hanging), { state: "cancelled" });
  t.equal(await world.services(), "web:1x1 www:nullx0");

  const response = await world.begin([site("www")], { prune: true });
  await world.replaceLeader(2000);
  t.match(await world.finish(response), { state: "succeeded", log: ["web.shop: removed"] });
  t.equal(await world.services(), "www:3x1");
});

test("a service that a later deploy defines again is not pruned", async (t) => {
  const world = await shopWorld(t);
  await world.deploy([spec("old")]);
  const first = await world.begin([spec("new", "hang")], { prune: true });
  await world.begin([spec("new", "hang"), spec("old")]);
  await world.pass(500);
  world.running.get("new.shop@1.service").set({ health: "stable" });
  t.match(await world.finish(first), { state: "succeeded" });
  t.equal(await world.services(), "new:1x1 old:1x1");
  t.same((await world.call("project", "shop")).deploys[0].pruned, []);
});

test("each rollback undoes one more deploy, with its counts, its new services and its pruned ones", async (t) => {
  const world = await shopWorld(t);
  await world.deploy([db(), spec("web")]);
  world.rowsOf("db.shop")[0].push("row");
  await world.deploy([db(), spec("web", "good 2")]);
  await world.deploy([db(), spec("web", "good 2", { replicas: 3 })]);
  await world.deploy([db("pg"), spec("web", "good 2", { replicas: 3 }), spec("cache")], { prune: true });
  await world.deploy([db("pg"), spec("web", "crash"), spec("cache")]);
  await world.call("restart", "cache.shop");
  await world.pass();
  t.match((await world.call("project", "shop")).deploys, {
    length: 4,
    0: { added: ["pg.shop", "cache.shop"], pruned: ["db.shop"] },
  });
  for (const services of ["db:1x1 web:2x3", "db:1x1 web:2x1", "db:1x1 web:1x1"]) {
    t.match(await world.run("rollbackProject"), { state: "succeeded" });
    t.equal(await world.services(), services);
  }
  t.same([world.rowsOf("db.shop"), world.keys(/^pruned/)], [[["row"]], []]);
  await t.rejects(world.run("rollbackProject"), /no earlier version/);
});

test("a stopped project stays stopped through a rollback", async (t) => {
  const world = await shopWorld(t);
  await world.deploy([db(), spec("web")]);
  await world.deploy([db("pg"), spec("web", "good 2", { replicas: 3 })], { prune: true });
  await world.run("switchProject", true);
  await world.run("rollbackProject");
  t.equal(await world.services(), "db:1x0 web:1x0");
  await world.run("switchProject", false);
  t.equal(await world.services(), "db:1x1 web:1x1");
});

test("a rollback undoes what a failed deploy has changed, and returns to the earlier files", async (t) => {
  const world = await shopWorld(t);
  const patient = { rollout: { deadlineMs: 60_000 } };
  for (const release of [1, 2])
    await world.deploy([spec("web", `good ${release}`), spec("api", `good ${release}`)]);
  const { operation } = await world.begin([spec("web", "good 3"), spec("api", "hang", patient)]);
  await world.pass();
  await world.call("remove", "api.shop");
  await world.pass(15_000);
  t.same(
    [world.controller().operations.find(operation).state, await world.services()],
    ["failed", "web:3x1"],
  );
  await world.run("rollbackProject");
  t.equal(await world.services(), "web:2x1");

  await world.deploy([spec("web", "good 4"), spec("extra")], { profiles: ["debug"] });
  await world.run("rollbackProject");
  const { source } = JSON.parse(world.view.registry.records.get("projects/shop").value);
  t.same([source.profiles, source.services], [[], ["web", "api"]]);
});

test("a deploy that a restored store continues is recorded, and prunes nothing", async (t) => {
  const world = await shopWorld(t);
  await world.deploy([db(), spec("web"), spec("old")]);
  const slow = spec("web", "unproven");
  const { operation: id } = await world.begin([db(), slow], { prune: true });
  const key = storeKey(`operations/${id}`);
  const restored = { ...world.controller().operations.find(id), storeId: "another" };
  await Promise.all([
    world.kv.txn({ success: [put(key, JSON.stringify(restored))] }),
    world.replaceLeader(2000),
  ]);
  for (const [unit, { set }] of world.running) if (unit.startsWith("web")) set({ health: "stable" });
  await world.pass(15_000);
  t.match(world.controller().operations.find(id), {
    state: "failed",
    problem: /^did not remove old.shop, because the store was restored from a snapshot/,
  });
  t.equal(await world.services(), "db:1x1 old:1x1 web:2x1");
  await world.run("rollbackProject");
  t.equal(await world.services(), "db:1x1 old:1x1 web:1x1");
});

test("a project without a record rolls back to its previous versions", async (t) => {
  const world = await shopWorld(t);
  for (const command of ["good", "good 2"]) await world.deploy([db(), spec("web", command)]);
  await world.kv.txn({ success: [remove(storeKey("projects/shop")), remove("/_coreos.com/fleet/format")] });
  await world.replaceLeader();
  await world.run("rollbackProject");
  t.equal(await world.services(), "db:1x1 web:1x1");
});

test("a stop and a start keep their order across leaders, and the last command wins", async (t) => {
  const world = await shopWorld(t);
  await world.deploy(shop());
  for (const [stops, log, running] of [
    [true, ["web.shop: stopped", "db.shop: stopped"], 0],
    [false, [/^db.shop/, /^web.shop.* 2 of 2/], 3],
  ]) {
    const response = await world.call("switchProject", "shop", stops);
    await world.replaceLeader(2000);
    t.match(await world.finish(response), { state: "succeeded", log });
    t.equal(world.running.size, running);
    t.match(await world.call("project", "shop"), { stopped: stops, status: stops ? "stopped" : "healthy" });
  }
  await world.run("switchProject", true);
  const start = await world.call("switchProject", "shop", false);
  await world.run("switchProject", true);
  t.same([world.operation(start).state, world.running.size], ["cancelled", 0]);
});

test("a stop names a process that does not exit, and a start the dependency that stays down", async (t) => {
  const world = await shopWorld(t);
  await world.deploy([db(), spec("web", "good unstoppable", { dependsOn: ["db"] })]);
  t.match(await world.run("switchProject", true), {
    state: "failed",
    problem: /web.shop has not stopped/,
    log: ["db.shop: stopped"],
  });
  for (const host of ["h1", "h2", "h3"]) world.faults.set(host, { health: "starting", problem: "no disk" });
  t.match(await world.run("switchProject", false), {
    state: "failed",
    problem: /no disk.*web.shop stays stopped/,
  });
});

test("a removal deletes data only if it is confirmed, and admits no deploy meanwhile", async (t) => {
  const world = await shopWorld(t);
  await world.deploy(shop());
  await world.store.create("key.shop", Buffer.from("x"));
  await t.rejects(world.run("removeProject", { volumes: true }), /confirmation must be shop/);
  await world.run("removeProject", {});
  t.match(await world.call("project", "shop"), { status: "no services", volumes: ["db.shop/data"] });
  await world.deploy(shop());
  const removal = await world.call("removeProject", "shop", { volumes: true, confirm: "shop" });
  await t.rejects(world.begin([spec("other")]), /removal of shop is in progress/);
  await world.replaceLeader(2000);
  t.match(await world.finish(removal), {
    state: "succeeded",
    result: { removedVolumes: ["db.shop/data"], removedSecrets: ["key.shop"] },
  });
  t.same([await world.call("projects"), world.keys(/^projects/)], [{ projects: [] }, []]);
});

for (const [cause, fields] of Object.entries({
  snapshot: { storeId: "other" },
  day: { startedAt: -2 * operationLimits.resumeWithinMs },
}))
  test(`a new leader does not act on a stale removal: ${cause}`, async (t) => {
    const world = await shopWorld(t);
    const stale = {
      ...(await world.deploy(shop())),
      id: 9,
      kind: "remove",
      state: "running",
      finishedAt: null,
      ...fields,
    };
    world.controller().close();
    await world.kv.txn({ success: [put(storeKey(operationKey(9)), JSON.stringify(stale))] });
    await world.replaceLeader(3000);
    t.match(await world.finish({ operation: 9 }), { state: "failed", problem: cause });
    t.equal(await world.services(), "db:1x1 web:1x2");
  });

test("a move starts again under a new leader, and a cancelled one changes nothing", async (t) => {
  const world = await shopWorld(t);
  await world.deploy([db()]);
  world.rowsOf("db.shop")[0].push("row");
  const from = world.hostsOf("db.shop");
  const move = async () =>
    (await Promise.all([world.volumes().move("db.shop/data", {}), world.pass(100)]))[0];
  const cancelled = await move();
  void world.commands().cancel(cancelled.operation);
  t.match(await world.finish(cancelled), { state: "cancelled" });
  await world.pass();
  t.equal(world.hostsOf("db.shop"), from);

  const start = await move();
  await world.replaceLeader(2000);
  t.match(await world.finish(start), { state: "succeeded", result: { attempts: { length: 2 } } });
  await world.pass();
  t.same([world.hostsOf("db.shop"), world.rowsOf("db.shop")], [start.host, [["row"]]]);
  t.match(await world.volume("status", "db.shop/data"), { task: { phase: "done" } });
});

test("a drain moves every volume, across leaders", async (t) => {
  const world = await shopWorld(t);
  await world.deploy(
    ["a", "b", "c", "d"].map((name) => spec(name, "good", { volumes: [{ source: name, target: "/data" }] })),
  );
  const hosts = () =>
    world
      .cluster()
      .catalog.allVolumes()
      .map(({ machine }) => machine);
  const host = hosts().find((each, index, all) => all.indexOf(each) < index);
  const [drain] = await Promise.all([world.volumes().drain(host, false), world.pass(300)]);
  await world.replaceLeader(2000);
  t.match(await world.finish(drain), { state: "succeeded" });
  t.same([hosts().includes(host), world.running.size], [false, 4]);
  await t.rejects(world.volume("drain", "unknown", false), /no machine has that ID/);
});

test("a client waits for a change, and a deployer sees only its projects", async (t) => {
  const world = await shopWorld(t);
  const { operation: id } = await world.begin([spec("web", "hang")]);
  const commands = world.commands();
  const seen = [await commands.watch(id, {})];
  void commands.watch(id, { after: seen[0].cursor, waitMs: 5000 }).then((view) => seen.push(view));
  await world.pass(1500);
  t.equal(seen.length, 1);
  t.same(await commands.list({ projects: ["blog"] }), { operations: [] });
  await t.rejects(commands.watch(id, {}, { projects: ["blog"] }), /not found/);
  await t.rejects(commands.cancel(id, { projects: ["shop"] }), /only an operator/);
  void commands.cancel(id);
  await world.pass(200);
  t.match(seen[1], { state: /cancel/ });
});

test("a deploy from another path names what it replaces", async (t) => {
  const world = await shopWorld(t);
  const from = (path) => ({ source: path, path, directory: "app", profiles: ["debug"], explicit: false });
  await world.deploy(shop(), from("/production/app/compose.yaml"));
  t.match((await world.begin(shop(), from("/staging/app/compose.yaml"))).notes, [
    /replaces db.shop, web.shop, deployed from \/production/,
  ]);
  t.match(await world.call("project", "shop"), { source: { path: /staging/, profiles: ["debug"] } });
  t.notOk((await world.begin(shop(), from("/production/app/compose.yaml"))).notes, "a known path");
  t.notOk((await world.begin(shop(), { ...from("/ci/compose.yaml"), explicit: true })).notes, "with -p");
});

test("a removal that waits for a process can be cancelled, and keeps the data", async (t) => {
  const world = await shopWorld(t);
  await world.deploy([spec("db", "good unstoppable", { volumes })]);
  const removal = await world.call("removeProject", "shop", { volumes: true, confirm: "shop" });
  await world.pass();
  void world.commands().cancel(removal.operation);
  t.match(await world.finish(removal), { state: "cancelled" });
  t.same((await world.call("project", "shop")).volumes, ["db.shop/data"]);
});

test("the deploy of another file does not end a start", async (t) => {
  const world = await shopWorld(t);
  await world.deploy(shop());
  await world.run("switchProject", true);
  const start = await world.call("switchProject", "shop", false);
  await world.deploy([spec("other")]);
  t.match(await world.finish(start), { state: "succeeded" });
});

test("a start waits until the replica with the image's data has stopped", async (t) => {
  const world = await shopWorld(t);
  await world.deploy([spec("cache", "good unstoppable")]);
  world.running.get("cache.shop@1.service").set({ health: "stable", imageVolumes: "/data" });
  await world.pass(500);
  t.same((await world.call("project", "shop")).imageData, [
    { service: "cache.shop", host: "h1", paths: ["/data"] },
  ]);
  for (const stops of [true, false]) await world.call("switchProject", "shop", stops);
  await world.pass();
  t.equal(await world.services(), "cache:1x0");
  await world.pass(140_000, 500);
  t.equal(await world.services(), "cache:1x0", "however long that takes");
});

test("a removal with its volumes waits for a host that is slow to save the image's data", async (t) => {
  const world = await shopWorld(t);
  await world.deploy([spec("cache")]);
  world.running.get("cache.shop@1.service").set({ health: "stable", imageVolumes: "/data" });
  await world.pass(500);
  await world.run("switchProject", true);
  const saved = Promise.withResolvers();
  const volume = { owner: "cache.shop", name: "image-1-1798946482.data" };
  let attempts = 0;
  world.disks.saveImageData = async (machine) => {
    if (++attempts === 1) throw unavailable("the agent is stopping");
    await saved.promise;
    world.disks.disk(machine, volume).active = { rows: ["order"] };
  };
  const removal = await world.call("removeProject", "shop", { volumes: true, confirm: "shop" });
  await world.pass(3000);
  await world.replaceLeader(10_000);
  t.match(world.operation(removal), { state: "running" });
  saved.resolve();
  t.match(await world.finish(removal), {
    state: "succeeded",
    result: { removedVolumes: [`cache.shop/${volume.name}`] },
  });
});

test("a removal that cannot delete all data removes nothing", async (t) => {
  const world = await shopWorld(t);
  await world.deploy([db()]);
  world.powerOff(world.hostsOf("db.shop"));
  await world.pass(30_000);
  const options = { volumes: true, confirm: "shop" };
  await t.rejects(world.run("removeProject", options), /has data of db.shop.data.*--forget/);
  t.match(await world.run("removeProject", { ...options, forget: true }), { state: "succeeded" });
});

test("a repeated deploy is recorded once, and rollbacks reach past restarts and prunes", async (t) => {
  const world = await shopWorld(t);
  for (const command of ["good", "good 2"]) await world.deploy([site("web", command)]);
  for (let i = 0; i < 11; i++) {
    await world.call("restart", "web.shop");
    await world.pass(1000);
  }
  const first = await world.begin([site("www", "hang")], { prune: true });
  t.equal((await world.begin([site("www", "hang")], { prune: true })).operation, first.operation);
  await world.pass(500);
  world.running.get("www.shop@1.service").set({ health: "stable" });
  await world.finish(first);
  for (const value of ["/good 2", "/good"]) {
    t.match(await world.run("rollbackProject"), { state: "succeeded" });
    t.equal((await world.call("history", "web.shop")).versions[0].spec.unit[0].value, value);
  }
  t.same(world.keys(/^pruned/), []);
});

test("a second start still waits for the dependency, and a removal keeps the order", async (t) => {
  const world = await shopWorld(t);
  await world.deploy(shop());
  await world.run("switchProject", true);
  for (const host of ["h1", "h2", "h3"]) world.faults.set(host, { health: "starting" });
  for (let i = 0; i < 2; i++)
    t.match(await world.run("switchProject", false), { problem: /web.shop stays stopped/ });
  t.same((await world.run("removeProject", {})).log, ["web.shop: removed", "db.shop: removed"]);
});

test("a removal waits for the last processes, and a cancelled one names what it has removed", async (t) => {
  const world = await shopWorld(t);
  await world.deploy([spec("db", "good unstoppable", { volumes })]);
  const removal = await world.call("removeProject", "shop", {});
  await world.pass(20_000, 500);
  t.match(world.operation(removal), { state: "running" });
  void world.commands().cancel(removal.operation);
  t.match(await world.finish(removal), { state: "cancelled", log: ["db.shop: removed"] });
});

test("a move waits for the agent with the data, whose restart has changed the leader", async (t) => {
  const world = await shopWorld(t);
  await world.deploy([db()]);
  const host = world.hostsOf("db.shop");
  const [move] = await Promise.all([world.volumes().move("db.shop/data", {}), world.pass(100)]);
  world.muted.add(host);
  await world.replaceLeader(40_000);
  t.match(world.operation(move), { state: "running" });
  world.muted.delete(host);
  t.match(await world.finish(move), { state: "succeeded" });
});
