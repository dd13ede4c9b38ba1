/** A changed secret reaches whatever starts afterwards, and a rollback does not bring the old value back unnoticed. */

import { test } from "tap";
import { databaseWorld, db } from "../../../../support/database-world.ts";
import { deployerWorld, service } from "../../../../support/deployer-world.ts";
import { servicesWorld, spec } from "../../../../support/services-world.ts";

const secrets = [{ name: "key", target: "key" }];
const web = (command, more = {}) => spec("web", command, { secrets, ...more });

function deployed({ cluster }, name) {
  const { catalog } = cluster();
  const { spec, secretVersions } = catalog.goalVersion(catalog.state(name));
  return `${spec.unit[0].value} ${secretVersions.key}`;
}

async function update(world, value) {
  world.secrets.set("key", value);
  await world.call("rollSecret", "key");
  await world.pass();
}

test("a rollback names the old value, or keeps the current one", async (t) => {
  const world = await servicesWorld(t);
  world.secrets.set("key", 7);
  for (const command of ["good 1", "good 2"]) await world.deploy(web(command));
  t.same(await world.call("previewRollback", "web", 1), { oldSecrets: [] });
  await update(world, 9);
  t.same(await world.call("previewRollback", "web", 1), { oldSecrets: ["key"] });
  await t.rejects(
    world.call("rollbackWithSecrets", "web"),
    /differs from the deployed one only in its secrets/,
  );
  t.match(await world.call("rollbackWithSecrets", "web", 1), {
    changes: [{ version: 4, warnings: { length: 0 } }],
  });
  await world.pass();
  t.equal(deployed(world, "web"), "/good 1 9");
  t.match(await world.call("rollback", "web", 2), {
    changes: [{ warnings: [/key returns to an old value/] }],
  });
  await world.pass();
  t.equal(deployed(world, "web"), "/good 2 7");
  await world.deploy(web("good 3"));
  t.same(
    (await world.call("history", "web")).versions.map(({ replaces }) => replaces),
    [2, 3, 2, 1, undefined],
  );
});

test("a project's rollback can keep the current value", async (t) => {
  for (const [command, expected] of [
    ["rollbackProject", "/good 1 7"],
    ["rollbackProjectWithSecrets", "/good 1 9"],
  ]) {
    const world = await servicesWorld(t, {
      h1: { offer: { features: ["overlay", "systemd"] } },
    });
    world.secrets.set("key", 7);
    for (const each of ["good 1", "good 2"]) {
      await world.call("deploy", [web(each)], false, {}, { project: "shop" });
      await world.pass();
    }
    await update(world, 9);
    t.same(await world.call("previewProjectRollback", "shop"), { oldSecrets: ["key"] });
    await world.call(command, "shop", false);
    await world.pass();
    t.equal(deployed(world, "web.shop"), expected);
  }
});

test("a finished job gets the new value with its next run, and no run before that", async (t) => {
  const world = await servicesWorld(t);
  world.secrets.set("key", 7);
  await world.deploy(spec("migrate", "succeed", { mode: "job", secrets }));
  await update(world, 9);
  await world.call("runJob", "migrate");
  await world.pass();
  t.same(
    (await world.status("migrate")).runs.map(({ version, state }) => `${version} ${state}`),
    ["2 succeeded", "1 succeeded"],
  );
  t.equal(deployed(world, "migrate"), "/succeed 9");
});

test("a service in a rollout gets the new value afterwards, from any leader", async (t) => {
  const world = await servicesWorld(t);
  world.secrets.set("key", 7);
  await world.deploy(web("good 1"));
  await world.deploy(web("hang", { rollout: { deadlineMs: 20_000 } }));
  await t.rejects(update(world, 9), { code: "services.conflict", message: /^web gets it as soon as/ });
  await world.replaceLeader();
  await world.pass(90_000, 500);
  t.equal(deployed(world, "web"), "/good 1 9");
  t.equal(world.cluster().catalog.state("web").pendingSecret, undefined);
});

test("a rollback that keeps the secrets keeps the limits of the last deployer", async (t) => {
  const grant = { projects: ["shop"] };
  const { world, as, ci, deploy } = await deployerWorld(t, grant);
  const strict = as({ ...grant, blocksLinkLocal: true });
  const site = (word) =>
    service("web", {
      secrets: [{ name: "key.shop", target: "key" }],
      container: { image: "public", command: [word] },
    });
  world.secrets.set("key.shop", 7);
  await deploy(ci, "shop", [site("1")]);
  await deploy(strict, "shop", [site("2")]);
  world.secrets.set("key.shop", 9);
  await world.call("rollSecret", "key.shop");
  await world.pass();
  await strict("rollbackWithSecrets", "web.shop", 1);
  await world.pass();
  t.equal(world.cluster().catalog.membership("web.shop").replicas.at(-1).blocksLinkLocal, true);
});

test("a rollback that keeps the secrets does not put the members of a database in one directory", async (t) => {
  const world = await databaseWorld(t);
  world.secrets.set("key", 7);
  for (const [replicas, source, sharing] of [
    [1, "/srv/one", "shared"],
    [3, "/srv/three", "per-replica"],
  ]) {
    const volumes = [{ source, target: source, readOnly: false, sharing }];
    await world.call(
      "deploy",
      [db(`good ${replicas}`, { secrets, replicas, volumes })],
      false,
      {},
      { project: "default", startEmpty: true, replace: true },
    );
    await world.run(8000);
  }
  world.secrets.set("key", 9);
  await world.call("rollSecret", "key");
  await world.run(12_000);
  await t.rejects(world.call("rollbackWithSecrets", "db", 1, true), /one directory/);
});
