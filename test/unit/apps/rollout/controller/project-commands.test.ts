/** Deploys of a part of a file, and the commands for a whole project, under the real controller. */
import { test } from "tap";
import { activeUsersOf } from "../../../../../src/apps/data/volumes/core/groups.ts";
import { Catalog } from "../../../../../src/apps/rollout/controller/core/catalog.ts";
import { verdictOf } from "../../../../../src/apps/rollout/controller/core/views/verdict.ts";
import { databaseWorld, db } from "../../../../support/database-world.ts";
import { spec } from "../../../../support/services-world.ts";

const data = (owner) => [{ source: "data", target: "/data", ...(owner && { owner }) }];
const shop = (release) => [
  spec("db", `good ${release}`, { volumes: data() }),
  spec("migrate", `succeed ${release}`, { mode: "job", dependsOn: ["db"] }),
  spec("web", `good ${release}`, { replicas: 2, dependsOn: ["migrate"] }),
  spec("edge", "good", { replicas: "all" }),
  spec("report", "succeed", { mode: "job", schedule: "*:*:0/5" }),
];

async function shopWorld(t) {
  const world = await databaseWorld(t);
  const change = async (...words) => {
    const { changes } = await world.call(...words);
    await world.pass(4000);
    return changes
      .map(({ name }) => name.replace(".shop", ""))
      .sort()
      .join(" ");
  };
  const deploy = (specs, more = {}) =>
    change(
      "deploy",
      specs,
      false,
      {},
      { project: "shop", compose: true, source: "file", services: specs.map(({ name }) => name), ...more },
    );
  const versions = async () => (await world.call("list")).services.map(({ version }) => version).join("");
  return { ...world, change, deploy, versions };
}

test("a part of a file brings along only the dependencies that are missing", async (t) => {
  const world = await shopWorld(t);
  t.equal(await world.deploy(shop(1), { only: ["web"] }), "db migrate web");
  t.equal(await world.deploy(shop(2), { only: ["web"] }), "web");
  t.equal(await world.versions(), "112");
  await world.deploy(shop(2), { only: ["report"], keepsCount: true });
  t.match(await world.status("report"), { status: "stopped", runs: { length: 0 } });
  await world.deploy(shop(2));
  t.match((await world.status("report")).status, /scheduled|running/);
});

test("a part of a file shares a volume as the whole would, and never adds a second writer", async (t) => {
  const world = await shopWorld(t);
  const both = ["a", "b"].map((name) => spec(name, "good", { volumes: data("a") }));
  await world.deploy(both, { only: ["b"] });
  world.rowsOf("b.shop")[0].push("row");
  await world.deploy(both);
  t.strictSame(world.rowsOf("a.shop"), [["row"]]);
  const moved = [spec("a"), spec("b"), spec("c", "good", { volumes: data() })];
  await t.rejects(world.deploy(moved, { only: ["c"] }), /a\.shop/);
});

test("a project stops and starts with its counts and its data, across leaders", async (t) => {
  const world = await shopWorld(t);
  await world.deploy(shop(1));
  world.rowsOf("db.shop")[0].push("row");
  await world.change("scale", "web", 3);
  t.equal(await world.change("switchProject", "shop", true), "db edge report web");
  const { runs } = await world.status("report");
  await world.replaceLeader();
  t.strictSame([world.running.size, (await world.status("report")).runs], [0, runs]);
  t.equal(await world.change("switchProject", "shop", false), "db edge report web");
  t.strictSame(["web.shop", "edge.shop"].map(world.hostsOf), ["h1 h2 h3", "h1 h2 h3"]);
  t.strictSame([world.rowsOf("db.shop"), (await world.status("migrate")).runs.length], [[["row"]], 1]);
});

test("a project's rollback undoes only its last deploy", async (t) => {
  const world = await shopWorld(t);
  await world.deploy(shop(1));
  await t.rejects(world.change("rollbackProject", "shop"), /no earlier version/);
  await world.deploy(shop(2));
  await world.change("scale", "web", 3);
  t.equal(await world.change("rollbackProject", "shop"), "db web");
  t.equal(await world.versions(), "11211");
  await world.deploy(shop(3), { only: ["web"] });
  t.equal(await world.change("rollbackProject", "shop"), "web");
});

test("a route beside a published port 80 says to remove the port", async (t) => {
  const world = await shopWorld(t);
  const web = spec("web", "good", {
    publish: [{ hostPort: 80, port: 80 }],
    routes: [{ host: "shop.internal", port: 80 }],
  });
  await t.rejects(world.deploy([web]), /remove that published port/);
});

test("a start leaves alone what a later deploy has scaled to 0", async (t) => {
  const world = await shopWorld(t);
  const file = (replicas) => [spec("web"), spec("worker", "good", { replicas })];
  await world.deploy(file(2));
  await world.change("switchProject", "shop", true);
  await world.deploy(file(2));
  await world.deploy(file(0));
  await world.change("switchProject", "shop", true);
  await world.deploy([spec("web", "good 2"), spec("worker")], { only: ["web"], keepsCount: true });
  t.equal(await world.change("switchProject", "shop", false), "web");
});

test("the volumes of a stopped project stay in use", async (t) => {
  const world = await shopWorld(t);
  const inUse = () => {
    const catalog = new Catalog(world.view.registry);
    return catalog.allVolumes().filter((volume) => activeUsersOf(volume, catalog).length > 0).length;
  };
  const file = (replicas) => [
    db("good", { replicas, primary: undefined, replicaSet: "db" }),
    spec("edge", "good", { replicas: "all", volumes: [{ source: "cache", target: "/cache" }] }),
  ];
  await world.deploy(file(3));
  t.equal(inUse(), 6);
  await world.deploy(file(2));
  t.equal(inUse(), 5);
  t.notMatch(JSON.stringify(await world.call("switchProject", "shop", true)), "unused");
  await world.pass(4000);
  t.equal(inUse(), 5);
  const catalog = new Catalog(world.view.registry);
  t.same(activeUsersOf(catalog.volumes("edge.shop").volumes[0], catalog, true), [], "not on a removed host");
});

test("a start adds no second writer to a volume that was handed over during the stop", async (t) => {
  const world = await shopWorld(t);
  await world.deploy([spec("db", "good", { volumes: data() })]);
  await world.change("switchProject", "shop", true);
  await world.deploy([spec("pg", "good", { volumes: data(), replicas: 0 })]);
  await world.change("scale", "pg.shop", 1);
  await t.rejects(world.change("switchProject", "shop", false), /pg\.shop/);
});

test("a deploy first starts the stopped database behind a finished job", async (t) => {
  const world = await shopWorld(t);
  await world.deploy(shop(1));
  await world.change("switchProject", "shop", true);
  world.muted.add("h1").add("h2").add("h3");
  t.equal(await world.deploy(shop(1), { only: ["web"] }), "db web");
  t.match(await world.status("web"), { status: "waiting", waitingFor: ["db.shop"] });
  world.muted.clear();
  await world.pass(4000);
  t.match(await world.status("web"), { status: "healthy", stoppedWithProject: undefined });
  t.match(await world.status("edge"), { stoppedWithProject: true });
});

test("dependencies that form a cycle with an earlier version do not wait for each other", async (t) => {
  const world = await shopWorld(t);
  await world.deploy(shop(1));
  await world.change("switchProject", "shop", true);
  const [database, migrate, web] = shop(1);
  await world.deploy([{ ...database, dependsOn: ["web"] }, { ...migrate, dependsOn: [] }, web], {
    only: ["db"],
  });
  t.match(await world.status("db"), { status: "healthy", version: 2 });
});

test("a part of a file runs no new job behind a running service", async (t) => {
  const world = await shopWorld(t);
  const web = spec("web", "good", { dependsOn: ["api"] });
  await world.deploy([spec("api"), web]);
  const next = [
    spec("migrate", "succeed", { mode: "job" }),
    spec("api", "good 2", { dependsOn: ["migrate"] }),
    web,
  ];
  t.equal(await world.deploy(next, { only: ["web"] }), "web");
});

for (const event of ["powerOff", "drain"])
  test(`a start does not wait for a member that is absent after ${event}`, async (t) => {
    const world = await shopWorld(t);
    await world.deploy([db()]);
    await world.run();
    await world[event]("h2");
    await world.run(15_000);
    await world.change("switchProject", "shop", true);
    await world.pass(15_000);
    world.stops.length = 0;
    const { changes } = await world.call("switchProject", "shop", false);
    await world.pass(4000);
    t.equal(verdictOf(changes[0], await world.status("db")).type, "converging", "until it has a primary");
    await world.run();
    t.equal(verdictOf(changes[0], await world.status("db")).type, "succeeded");
    t.strictSame([world.stable().length, world.stops], [2, []]);
  });

test("a start leaves out a service that was renamed while it was stopped", async (t) => {
  const world = await shopWorld(t);
  await world.deploy([spec("db", "good", { volumes: data() })]);
  await world.change("switchProject", "shop", true);
  await world.deploy([spec("postgres", "bad", { volumes: data() })]);
  await world.change("rollbackProject", "shop");
  t.match(await world.status("db"), { stoppedWithProject: true }, "a cancelled deploy changes nothing");
  await world.deploy([spec("postgres", "good", { volumes: data() })]);
  await world.change("switchProject", "shop", true);
  t.equal(await world.change("switchProject", "shop", false), "postgres");
});
