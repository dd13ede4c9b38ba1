/** What a restore covers, and which backups it finds. */
import { test } from "tap";
import { listedId, underPresentIds } from "../../../../../src/apps/data/backup/core/renames.ts";
import { planRestore, planRestoreFrom } from "../../../../../src/apps/data/backup/core/restore.ts";
import { volumeId } from "../../../../../src/apps/spec/model/volumes.ts";
import { servicesWorld, spec } from "../../../../support/services-world.ts";

const offer = { features: ["overlay", "systemd", "volumes"] };
const mount = (owner, source, readOnly = false) => ({ owner, source, target: `/${source}`, readOnly });
const backup = (volume, time, more = {}) => ({
  volume,
  time,
  kind: "files",
  createdAt: 0,
  writers: [],
  ...more,
});

test("a reader adds nothing to a restore", async (t) => {
  const world = await servicesWorld(t, { h1: { offer }, h2: { offer } });
  await world.deploy(
    spec("db", "good", { volumes: [mount("db", "data"), mount("db", "wal")] }),
    spec("web", "good", { volumes: [mount("web", "uploads")] }),
    spec("offsite", "good", { volumes: [mount("db", "data", true), mount("web", "uploads", true)] }),
  );
  const backups = [backup("db/data", 2000), backup("db/wal", 2000), backup("web/uploads", 1000)];
  const covered = (id, request = {}) =>
    planRestore(id, request, backups, world.cluster()).volumes.map(volumeId);
  t.strictSame(covered("web/uploads"), ["web/uploads"]);
  t.strictSame(covered("db/data"), ["db/data", "db/wal"]);
  t.throws(() => covered("web/uploads", { to: "h2" }), /must stay with db\/data.*restore it in place/);

  await world.volume("move", "web/uploads", { to: "h2" });
  await world.pass(30_000);
  t.strictSame((await world.volume("revert", "web/uploads", 1, { dryRun: true })).volumes, ["web/uploads"]);

  world.powerOff("h2");
  await world.pass(60_000);
  const refusal = /must stay with db\/data, db\/wal.*agent service remove offsite,/;
  for (const only of [false, true]) t.throws(() => covered("web/uploads", { only }), refusal);
  await t.rejects(world.volume("reset", "web/uploads", {}), refusal);
  await t.rejects(world.volume("revert", "web/uploads", 1, {}), refusal);
  t.match(planRestore("web/uploads", { takesTied: true }, backups, world.cluster()).backups, { length: 3 });
  await world.call("remove", "offsite");
  await world.pass();
  t.strictSame(covered("web/uploads"), ["web/uploads"], "the advice works");
});

test("another volume is filled from a backup", async (t) => {
  const world = await servicesWorld(t, { h1: { offer } });
  await world.deploy(spec("db", "good", { volumes: [mount("db", "data"), mount("db", "wal")] }));
  const backups = [
    backup("db.shop/data", 9000, { kind: "dump" }),
    ...[5000, 1000].flatMap((time) => [backup("db.shop/data", time), backup("db.shop/wal", time)]),
    backup("db/data", 1000),
  ];
  const used = (request) =>
    planRestoreFrom("db/data", { from: "db.shop/data", ...request }, backups, world.cluster()).backups.map(
      ({ volume, backupOf, time }) => `${volume} ${backupOf} ${time}`,
    );
  t.strictSame(used({ at: 6000 }), ["db/data db.shop/data 5000", "db/wal db.shop/wal 5000"]);
  t.strictSame(used({ at: 2000, only: true }), ["db/data db.shop/data 1000"]);
  t.throws(() => used({}), /output of a backup command/);
  t.throws(() => used({ at: 0 }), /no backup that old/);
  t.throws(() => used({ from: "db/wal" }), /db\/wal has no backup/, "the volume's own backup is not used");
});

test("the backups of a removed volume belong to its successor", async (t) => {
  const volume = (owner, createdAt = 100) => ({
    owner,
    name: "data",
    instance: 1,
    services: [owner],
    createdAt,
  });
  const old = backup("db.shop/data", 50);
  const renamed = backup("db/data", 50, { writers: ["pg"] });
  for (const [what, backups, volumes, expected] of [
    ["another service", [old], [volume("pg.shop")], "pg.shop/data"],
    [
      "two renames",
      [backup("sql.shop/data", 70, { createdAt: 60 }), old],
      [volume("pg.shop")],
      "pg.shop/data",
    ],
    ["another project", [old], [volume("db.blog")]],
    ["another replica", [backup("db.shop/data@2", 50)], [volume("pg.shop")]],
    ["it still exists", [old], [volume("db.shop"), volume("pg.shop")]],
    ["two candidates", [old], [volume("a.shop"), volume("b.shop")]],
    ["a volume that existed beside it", [old], [volume("cache.shop", 10)]],
    ["the same, created again", [old, backup("cache.shop/data", 40)], [volume("cache.shop")]],
    ["the default project", [renamed], [volume("wiki")]],
    ["its writer in the default project", [renamed], [volume("wiki"), volume("pg")], "pg/data"],
  ])
    t.strictSame(
      underPresentIds(backups, volumes).map((each) => each.volume),
      backups.map((each) => expected ?? each.volume),
      what,
    );
  t.equal(listedId("db.shop/data", underPresentIds([old], [volume("pg.shop")])), "pg.shop/data");
  t.equal(listedId("pg/data", underPresentIds([renamed], [])), "db/data");
});
