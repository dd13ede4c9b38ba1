/** Scenarios of a project with a standby, and the short form of standby/run.ts. Each also checks the rules of standby/project.ts. */
import { test } from "tap";
import { lossOutcomeText } from "../../src/apps/deploy/projects/core/status.ts";
import { standbyFindings } from "../../src/apps/monitoring/alerts/core/standby.ts";
import { ServiceError } from "../../src/cluster/records/core/service-error.ts";
import { repetitions } from "../support/repetitions.ts";
import { imagesWithVolumes } from "./edits/image-volumes.ts";
import { Project } from "./standby/project.ts";
import { runSequence } from "./standby/sequence.ts";

const line = "Standby: 1G";
const off = "Standby: off";
const grant = { projects: ["shop"] };

async function started(t, file = { line }) {
  const project = await Project.start(t.testdir());
  await project.deploy(file);
  await project.pass(15_000);
  return project;
}

function fault(project: Project, type: string, { name }, forMs = 3_000_000) {
  return project.world.run(project.world.inject({ type, host: name, afterMs: 0, forMs }));
}

const problemsOf = ({ world }: Project) => standbyFindings(world.controller.cluster, new Map());
const lossOf = async ({ world }: Project) => (await world.run(world.projects.project("shop"))).hostLoss;

test("a lost primary is replaced, another standby is made, and the loss is reported", async (t) => {
  for (const type of ["power loss", "partition"]) {
    const project = await started(t);
    const { primary, standby } = project;
    await fault(project, type, primary, 60_000);
    await project.pass(30_000);
    t.same([project.writingHosts, project.record.state], [[standby.name], "current"], type);
    t.match(problemsOf(project), [
      { kind: "standby-failover", message: `from ${primary.name} to ${standby.name}; any writes` },
    ]);
    await project.pass(60_000);
    project.assertAllKept();
  }
});

test("a project moves back to a former primary that cannot apply the difference to its own snapshot", async (t) => {
  const project = await started(t);
  const { world, primary } = project;
  await fault(project, "power loss", primary, 60_000);
  await project.pass(120_000);
  t.not(project.standby, primary, "a third host is the standby");
  world.pools.rejectsDifferences.add(primary.id);
  const { sendSnapshot } = world.volumes.leader.modules.hosts;
  world.volumes.leader.modules.hosts.sendSnapshot = async (request, transfer) => {
    await sendSnapshot(request, transfer);
    world.pools.rejectsDifferences.delete(request.to);
  };
  await project.command("move", () => world.volumes.move("db.shop/db", { to: primary.name }));
  await project.pass(30_000);
  t.same(project.writingHosts, [primary.name]);
  project.assertAllKept();
});

test("a drained standby runs the project after a failover, if no other host can", async (t) => {
  const project = await started(t);
  const { world, primary, standby } = project;
  for (const host of world.hosts) if (host !== primary) await project.drain(host);
  await fault(project, "power loss", primary);
  await project.pass(60_000);
  t.same(project.writingHosts, [standby.name]);
});

test("a second failover leaves the problem of the first", async (t) => {
  const project = await started(t);
  for (const count of [1, 2]) {
    await fault(project, "power loss", project.primary, 60_000);
    await project.pass(120_000);
    t.equal(problemsOf(project).filter(({ kind }) => kind === "standby-failover").length, count);
  }
});

test("after a failed move and a rollback, the replicas have the fence of their version", async (t) => {
  for (const [first, second, lost] of [
    [line, off, "stop"],
    ["", line, "wait"],
  ]) {
    const project = await started(t, { line: first });
    const { hosts } = project.world.volumes.leader.modules;
    const { copy } = hosts;
    hosts.copy = (from, to, options) =>
      options.isFinal ? Promise.reject(new Error("disk full")) : copy(from, to, options);
    await project.deploy({ line: second });
    await project.pass(30_000);
    await project.command("roll back", () => project.world.projects.rollbackProject("shop", false));
    await project.pass(60_000);
    const units = ["db.shop", "web.shop"].flatMap((name) => project.catalog.unitsOf(name));
    t.same(
      units.map(({ requirements }) => requirements.lost),
      [lost, lost],
    );
  }
});

test("adding a standby stops each service once, also with volumes on two hosts", async (t) => {
  const project = await started(t, { line: "" });
  t.equal(project.writingHosts.length, 2);
  await project.deploy({ line });
  await project.pass(60_000);
  const units = ["db.shop", "web.shop"].flatMap((name) => project.catalog.unitsOf(name));
  t.match(
    units,
    ["db.shop@2.service", "web.shop@2.service"].map((name) => ({ name, requirements: { lost: "stop" } })),
  );
  t.same([project.writingHosts, project.record.state], [[project.primary.name], "current"]);
  project.assertAllKept();
});

test("removing and adding the line keep the data", async (t) => {
  const project = await started(t);
  await project.deploy({ line: off });
  await project.pass(60_000);
  t.same(arePooled(project), [false, false]);
  const loss = (await lossOf(project)).find(({ host }) => host === project.writingHosts[0]);
  t.match(lossOutcomeText(loss), "down until the host returns");
  t.match(loss.advice, [/add x-argosy: \{ Standby/]);
  t.match(JSON.stringify(await project.deploy({ line })), "a failover can lose the last seconds of writes");
  await project.pass(60_000);
  t.same([arePooled(project), project.record.state], [[true, true], "current"]);
  for (const id of ["db.shop/db", "web.shop/web"])
    t.notOk(
      project.rowsOf(id).some(({ isGivenUp }) => isGivenUp),
      id,
    );
  project.assertAllKept();
});

const arePooled = ({ catalog }: Project) =>
  catalog.volumesIn("shop").map(({ subvolume }) => Boolean(subvolume));

test("only Standby: off removes a standby", async (t) => {
  const project = await started(t, { line: "" });
  const { world } = project;
  await project.deploy({ line, release: 2 });
  await project.pass(60_000);
  const withReplicaSet = '  db: { image: "box:2", volumes: ["db:/data"], x-argosy: { ReplicaSet: true } }\n';
  const pinned = `  app: { image: "box:1", volumes: ["db:/data:ro"], deploy: { placement: { constraints: ["node.hostname == ${project.primary.name}"] } } }\n`;
  const refusals = [
    [() => project.deploy({ line: "" }), /keep it with x-argosy: \{ Standby: 1G \}, or .* Standby: off/],
    [
      () => project.command("back", () => world.projects.rollbackProject("shop", false)),
      /would remove the standby/,
    ],
    [() => project.command("back", () => world.services.rollback("db.shop")), /would remove the standby/],
    [
      () => project.deploy({ line, services: ["web"], volumes: ["db"], more: withReplicaSet }),
      /out of the standby/,
    ],
    [() => project.deploy({ line, more: pinned }), /leave no host for the standby/],
  ] as const;
  for (const [send, refusal] of refusals) t.match(await send(), refusal);
  await project.deploy({ line: off, release: "broken" });
  await project.pass(120_000);
  t.same(
    [arePooled(project), project.record.isOff],
    [[true, true], undefined],
    "a failed deploy removes nothing",
  );
});

test("the standby outlasts the last service that uses it", async (t) => {
  const project = await started(t);
  project.isWriting = false;
  const more = '  kv: { image: "box:1", volumes: ["kv:/kv"], x-argosy: { ReplicaSet: true } }\n';
  const rest = { services: [], volumes: ["kv"], more };
  const pooled = () => arePooled(project).filter(Boolean).length;
  t.notMatch(JSON.stringify(await project.deploy({ line, ...rest })), "standby");
  await project.pass(60_000);
  t.same([project.catalog.inProject("shop"), pooled(), project.record.state], [["kv.shop"], 2, "current"]);
  t.match(await project.deploy({ line: "", ...rest }), "has no Standby line");
  const unset = `Standby: "\${STANDBY:-off}"`;
  t.match(await project.deploy({ line: unset, ...rest }), "its variable is not set");
  await project.deploy({ line: off, ...rest });
  await project.pass(60_000);
  t.same([pooled(), project.record.standby], [0, null]);
});

test("a standby of many volumes fails over, and a deploy of too many is refused", async (t) => {
  const fileWith = (serviceCount: number, each: number) => {
    const lists = Array.from({ length: serviceCount }, (_, service) =>
      Array.from({ length: each }, (_, index) => `v${service}-${index}`),
    );
    const blocks = lists.map(
      (list, index) =>
        `  s${index}: { image: "box:1", volumes: [${list.map((name) => `"${name}:/${name}"`)}] }\n`,
    );
    return { line, services: [], volumes: lists.flat(), more: blocks.join("") };
  };
  const project = await started(t, fileWith(2, 33));
  t.match(await project.deploy(fileWith(5, 60)), /failover of shop would be impossible: 300 volumes/);
  t.match(await project.deploy(fileWith(65, 1)), /the volumes of 65 services/);
  const { standby } = project;
  await fault(project, "power loss", project.primary);
  await project.pass(40_000);
  t.same(project.writingHosts, [standby.name]);
});

test("an imported path must fit the pool, and goes straight into it", async (t) => {
  const file = { services: [], more: '  db: { image: "box:1", volumes: ["/srv/shop/db:/data"] }\n' };
  const project = await Project.start(t.testdir());
  project.isWriting = false;
  await project.deploy({ ...file, line: "" });
  await project.pass(15_000);
  const { machine } = project.catalog.allVolumes()[0];
  const importing = { ...file, line: `${line}, ImportPaths: /srv/shop` };
  const { pathSizes } = project.world.disks;
  pathSizes.set(`${machine} /srv/shop/db`, 2 ** 30);
  t.match(await project.deploy(importing), "imported paths hold 1 GiB, which does not fit");
  t.equal(project.record, undefined);
  pathSizes.set(`${machine} /srv/shop/db`, 2 ** 20);
  await project.deploy(importing);
  await project.pass(60_000);
  const volume = project.catalog.allVolumes().find(({ imported }) => imported);
  t.match(volume, { machine, subvolume: project.record.subvolume, copies: { length: 0 } });
  t.match(
    [project.record.state, project.catalog.unitsOf("db.shop")],
    ["current", [{ name: "db.shop@2.service" }]],
  );
});

test("existing volumes follow an imported path into the pool", async (t) => {
  const more = '  db: { image: "box:1", volumes: ["/srv/shop/db:/data", "wal:/wal"] }\n';
  const file = { services: ["web"], volumes: ["wal"], more };
  const project = await Project.start(t.testdir());
  project.isWriting = false;
  await project.deploy({ ...file, line: "" });
  await project.pass(15_000);
  await project.deploy({ ...file, line: `${line}, ImportPaths: /srv/shop` });
  await project.pass(90_000);
  t.same(
    [arePooled(project).filter(Boolean).length, project.record.state, project.writingHosts],
    [3, "current", [project.primary.name]],
  );
});

test("an idle standby writes nothing to the store, and a drain leaves no copy", async (t) => {
  const project = await started(t);
  // The volumes' sizes are recorded once.
  await project.pass(60_000);
  const { revision } = project.catalog.registry;
  await project.pass(120_000);
  t.equal(project.catalog.registry.revision, revision);
  const { primary, standby } = project;
  await project.drain(primary);
  await project.pass(20_000);
  t.match(project.record, { primary: standby.id, standby: primary.id, state: "current", failover: null });
  t.same(
    project.catalog.allVolumes().flatMap(({ copies }) => copies),
    [],
  );
});

test("a new project of the same name cannot restore the data of a removed one", async (t) => {
  const project = await started(t);
  const { world } = project;
  await project.pass(60_000);
  const at = world.clock.wallMs();
  await fault(project, "power loss", project.standby);
  await project.pass(40_000);
  project.isWriting = false;
  await project.command("remove", () =>
    world.projects.removeProject("shop", { volumes: true, confirm: "shop" }),
  );
  await project.pass(15_000);
  await project.deploy({ line });
  await project.pass(15_000);
  t.match(
    await project.command("restore", () => world.backups.restore("db.shop/db", { at })),
    "has no snapshot",
  );
});

test("these cases wait for a promotion", async (t) => {
  const cases = {
    "Failover: manual": async () => {},
    "over 1m behind": async (project) => {
      project.world.pools.failing.add(project.standby.id);
      await project.pass(80_000);
      t.match(problemsOf(project), [
        { kind: "standby-stale", message: "over a minute behind: the transfer failed" },
      ]);
    },
    "age of the standby's copy is unknown": (project) => fault(project, "power loss", project.standby, 2000),
    "lacks the present data of db.shop/db": async (project) => {
      project.world.pools.failing.add(project.standby.id);
      project.rewinds.set("db.shop/db", 0);
      await project.command("reset", () => project.world.volumes.reset("db.shop/db", {}));
      await project.pass(5000);
    },
  };
  for (const [problem, prepare] of Object.entries(cases)) {
    const project = await started(t, {
      line: problem.includes("manual") ? `${line}, Failover: manual` : line,
    });
    const { primary, standby, world } = project;
    await prepare(project);
    await fault(project, "power loss", primary);
    await project.pass(30_000);
    t.match(problemsOf(project), [
      { kind: "standby-waiting", message: problem, command: "agent volume promote db.shop/db" },
    ]);
    t.same(project.writingHosts, []);
    t.match(
      await project.command("reset", () => world.volumes.reset("web.shop/web", {})),
      "first run agent volume promote",
    );
    project.isPromoting = true;
    t.match(await project.command("promote", () => world.volumes.promote("web.shop/web", {})), {
      warnings: [/the copy is from/],
    });
    await project.pass(10_000);
    t.same(project.writingHosts, [standby.name]);
  }
});

test("a paused rollout does not prevent a failover", async (t) => {
  const more = (release) =>
    `  app: { image: "box:${release}", volumes: ["db:/data:ro"], deploy: { update_config: { failure_action: pause } } }\n`;
  const project = await started(t, { line, more: more(1) });
  await project.deploy({ line, more: more("broken") });
  await project.pass(60_000);
  t.equal(project.catalog.state("app.shop").rollout.phase, "paused");
  const { standby } = project;
  await fault(project, "power loss", project.primary);
  await project.pass(40_000);
  t.equal(standby.writers.length, 3);
});

test("a standby is replaced for a constraint or after ten minutes, but not because of its primary", async (t) => {
  const project = await started(t, { line: `${line}, Failover: manual` });
  const first = project.standby;
  await fault(project, "power loss", project.primary, 650_000);
  await project.pass(680_000);
  t.equal(project.standby, first);
  const more = `  app: { image: "box:1", volumes: ["db:/data:ro"], deploy: { placement: { constraints: ["node.hostname != ${first.name}"] } } }\n`;
  await project.deploy({ line, more });
  await project.pass(30_000);
  const second = project.standby;
  t.not(second, first);
  await fault(project, "power loss", second);
  await project.pass(500_000);
  t.match(project.record, { standby: second.id, state: "stale" });
  await project.pass(130_000);
  t.match(project.record, { former: [second.id], state: "current" });
});

test("a deploy is refused without two suitable hosts, and low space is a problem", async (t) => {
  const project = await started(t, { line: "" });
  project.world.pools.spareBytes = 2 ** 29;
  t.match(
    await project.deploy({ line }),
    /needs 1 GiB of disk space, and has 512 MiB to spare.*nothing was changed/,
  );
  t.equal(project.record, undefined);
  project.world.pools.spareBytes = 2 ** 31;
  await project.deploy({ line });
  await project.pass(60_000);
  t.same(project.writingHosts, [project.primary.name], "the volumes have come together");
  t.match(await project.deploy({ line: "Standby: 9G" }), "needs 8 GiB");
  project.world.pools.free.set(project.primary.id, 0.05);
  await project.pass(10_000);
  t.match(problemsOf(project), [{ kind: "standby-history" }, { kind: "standby-space" }]);
  t.equal(
    project.world.pools.pools.get(`${project.primary.id} shop`).sizeBytes,
    2 ** 31,
    "it has grown first",
  );
  t.match(
    await project.command("scale", () => project.world.services.scale("db.shop", 2)),
    "only one can use the volume db",
  );
});

test("neither a deployer nor an earlier client changes a standby", async (t) => {
  const project = await started(t, { line: "" });
  const confined = (command, ...args) => project.world.services.within(grant)[command](...args);
  const services = () => ({ deploy: (...args) => confined("deploy", ...args) });
  t.match(await project.deploy({ line }, { services }), { notes: [/only an operator can change it/] });
  await project.pass(15_000);
  t.equal(project.record, undefined);
  await project.deploy({ line });
  await project.pass(60_000);
  t.match(
    await project.command("roll back", () =>
      project.world.projects.within(grant).rollbackProject("shop", false),
    ),
    "would remove the standby",
  );
  await project.deploy({ line, release: 2 }, { isOldClient: true });
  await project.pass(20_000);
  for (const name of ["db.shop", "web.shop"]) await project.command("remove", () => confined("remove", name));
  await project.pass(20_000);
  await project.deploy({ line: "" }, { services });
  await project.pass(30_000);
  t.match(project.catalog.allVolumes(), [{ subvolume: Number }, { subvolume: Number }]);
  t.equal(project.record.state, "current");
});

test("a snapshot is restored here and into another project", async (t) => {
  const project = await started(t);
  const { world } = project;
  const rowsOf = (owner) => {
    const volume = project.catalog.volumes(owner).volumes[0];
    return world.disks.disk(volume.machine, volume).active.rows;
  };
  const restore = async (id, request) => {
    const { operation } = await project.command("restore", () => world.backups.restore(id, request));
    await project.pass(10_000);
    return world.controller.operations.find(operation);
  };
  await project.deploy({ line, release: 2 });
  const [at, last] = [Math.floor(world.clock.wallMs()), project.rowsOf("db.shop/db").at(-1).text];
  await project.deploy({ line: "", project: "check" });
  await project.pass(30_000);
  t.match(
    await project.command("restore", () => world.backups.restore("db.shop/db", { at: at - 600_000 })),
    "has no snapshot that old",
  );
  t.match(
    await project.command("restore", () =>
      world.backups.restore("db.check/db", { from: "db.shop/db", backupOnly: true }),
    ),
    "backups are not set up",
    "--backup uses no snapshot",
  );
  t.match(await restore("db.check/db", { at, from: "db.shop/db" }), { state: "succeeded" });
  t.equal(
    rowsOf("db.check").findLast((row) => row.includes(" at ")),
    last,
    "the snapshot from before the deploy",
  );
  project.rewinds.set("db.shop/db", at);
  t.match(await restore("db.shop/db", { at }), {
    state: "succeeded",
    result: { backups: [{ snapshotOf: "db.shop/db" }] },
  });
  t.notOk(project.rowsOf("web.shop/web").some(({ isGivenUp }) => isGivenUp));
});

test("a listed snapshot is restored exactly, or not at all", async (t) => {
  const project = await started(t, { line, services: ["db"] });
  const { world } = project;
  await project.pass(60_000);
  const { points } = await world.run(world.volumes.restorePoints("db.shop/db"));
  const restore = ({ time }) =>
    project.command("restore", () => world.backups.restore("db.shop/db", { at: time, exact: true }));
  await project.pass(30_000);
  project.rewinds.set("db.shop/db", 0);
  const { operation } = await restore(points.at(-1));
  await project.pass(10_000);
  t.match(world.controller.operations.find(operation), {
    state: "succeeded",
    result: { backups: [{ time: points.at(-1).time }] },
  });
  t.match(await restore({ time: points.at(-1).time + 1 }), "has no restore point of");
});

test("only a restore of the whole pool replaces its subvolume, and the standby follows", async (t) => {
  for (const services of [["db"], ["db", "web"]]) {
    const project = await started(t, { line, services });
    const { world, primary, standby } = project;
    await project.pass(60_000);
    const at = Math.floor(world.clock.wallMs());
    await project.pass(10_000);
    const volume = () => project.catalog.volumes("db.shop").volumes[0];
    for (const restore of [
      () => world.backups.restore("db.shop/db", { at }),
      () => world.volumes.revert("db.shop/db", volume().copies[0].id, {}),
    ]) {
      const before = project.record;
      project.rewinds.set("db.shop/db", 0);
      const { operation } = await project.command("restore", restore);
      await project.pass(15_000);
      t.match(world.controller.operations.find(operation), { state: "succeeded" });
      t.equal(project.record.subvolume, services.length === 1 ? volume().generation : before.subvolume);
      t.equal(volume().copies.at(-1).subvolume, before.subvolume);
      t.same([project.primary, project.standby, project.record.state], [primary, standby, "current"]);
    }
    project.rewinds.clear();
    await fault(project, "power loss", primary);
    await project.pass(40_000);
    t.same(project.writingHosts, [standby.name]);
    project.assertAllKept();
  }
});

test("what would stop", async (t) => {
  const more = "  front: { image: box:1, scale: 2 }\n";
  const project = await started(t, { line: "", more });
  const { host } = project.catalog.volumes("db.shop").volumes[0];
  t.match(
    (await lossOf(project)).find((each) => each.host === host),
    {
      outcome: "stops",
      services: ["db.shop"],
      loses: ["all of db.shop/db, which has no backup"],
      advice: [/add x-argosy: \{ Standby: SIZE \}/],
    },
  );
  await project.deploy({ line, more });
  await project.pass(60_000);
  t.match(
    (await lossOf(project)).find((each) => each.host === "h1"),
    { outcome: "stops", advice: [/three or more servers/] },
  );
  project.world.serverNames.push("h2", "h3");
  const losses = await lossOf(project);
  t.same(
    losses.filter(({ outcome }) => outcome !== "continues"),
    [
      {
        host: project.primary.name,
        outcome: "restarts",
        services: ["db.shop", "web.shop"],
        loses: ["the last seconds of writes"],
        advice: [],
      },
    ],
  );
  await project.deploy({ line: `${line}, Failover: manual`, more });
  await project.pass(30_000);
  t.match(
    (await lossOf(project)).find((each) => each.host === project.primary.name),
    { outcome: "waits" },
  );
});

const operationsOf = ({ world }: Project) =>
  world.controller.operations
    .all()
    .map(({ kind, state }) => `${kind} ${state}`)
    .slice(1);

test("a standby that cannot run the services is reported and replaced", async (t) => {
  const project = await started(t);
  const { world, primary, standby } = project;
  world.serverNames.push("h2", "h3");
  const others = world.hosts.filter((host) => host !== primary);
  for (const { id } of others) world.lacksImages.add(id);
  await project.deploy({ line, release: 2 });
  await project.pass(15_000);
  t.match(problemsOf(project), [{ kind: "standby-unfit", message: "the image is missing" }]);
  t.match(await lossOf(project), [
    { host: primary.name, outcome: "stops", advice: [/cannot run the services/] },
  ]);
  const fit = others.find((host) => host !== standby)!;
  world.lacksImages.delete(fit.id);
  await project.pass(60_000);
  t.same([project.standby.name, problemsOf(project)], [fit.name, []]);
  t.match(await lossOf(project), [{ outcome: "restarts" }]);
});

test("a standby that fails its admission for a moment keeps its role", async (t) => {
  const project = await started(t);
  const { world, standby } = project;
  world.lacksImages.add(standby.id);
  await project.deploy({ line, release: 2 });
  await project.pass(5000);
  world.lacksImages.clear();
  await project.pass(60_000);
  t.same([project.standby.name, problemsOf(project)], [standby.name, []]);
});

test("nothing survives the loss of a second server of three", async (t) => {
  const project = await started(t);
  const { world, primary, standby } = project;
  const third = world.hosts.find((host) => host !== primary && host !== standby);
  world.serverNames.splice(0, 3, primary.name, standby.name, third.name);
  t.match(await lossOf(project), [{ host: primary.name, outcome: "restarts" }]);
  await fault(project, "power loss", third);
  await project.pass(60_000);
  const loss = (await lossOf(project)).find(({ host }) => host === primary.name);
  t.match(loss, { outcome: "stops", advice: [`bring ${third.name} back`] });
});

test("memory is reserved on the standby, and a failover uses it", async (t) => {
  const large = (name, rest = "") => `  ${name}: { image: box:1, mem_reservation: 600m${rest} }\n`;
  const project = await started(t, { line, more: large("app", ', volumes: ["db:/data:ro"]') });
  const { primary, standby } = project;
  await project.deploy({
    line: "",
    project: "other",
    services: ["x"],
    more: large("big", `, scale: ${project.world.hosts.length}`),
  });
  await project.pass(5000);
  t.notOk(project.catalog.replicasOf("big.other").some(({ target }) => target === standby.id));
  await fault(project, "power loss", primary);
  await project.pass(40_000);
  t.match(project.catalog.replicasOf("app.shop"), [{ target: standby.id }]);
});

test("a failover that cannot start returns to the old host's newer data", async (t) => {
  const project = await started(t);
  const { world, primary, standby } = project;
  world.lacksImages.add(standby.id);
  await fault(project, "power loss", primary, 60_000);
  await project.pass(50_000);
  t.same([project.primary, project.writingHosts], [standby, []]);
  await project.pass(60_000);
  t.same(
    [project.writingHosts, operationsOf(project)],
    [[primary.name], ["failover succeeded", "return succeeded"]],
  );
  const { rows } = world.disks.disk(primary.id, { owner: "db.shop", name: "db" }).active;
  t.same(
    project.rowsOf("db.shop/db").filter(({ text }) => !rows.includes(text)),
    [],
  );
  t.notMatch(JSON.stringify(problemsOf(project)), "standby-failover");
});

/** Without the rows that replicas write when they start. */
const rowsOn = ({ world }: Project, { id }) =>
  world.disks.disk(id, { owner: "db.shop", name: "db" }).active?.rows.filter((row) => row.includes(" at "));

test("a return after a failover starts no volume empty whose kept copy was deleted", async (t) => {
  const project = await started(t);
  const { world, primary, standby } = project;
  await project.pass(60_000);
  project.isWriting = false;
  world.lacksImages.add(standby.id);
  await fault(project, "power loss", primary, 60_000);
  await project.pass(40_000);
  await project.drain(primary);
  await project.pass(60_000);
  const rows = rowsOn(project, standby);
  await project.command("rm", () => world.volumes.remove("db.shop/db", { copy: 1, confirm: "db.shop/db" }));
  await project.drain(primary, false);
  await project.pass(90_000);
  t.same([rows.length > 0, project.primary, rowsOn(project, primary)], [true, primary, rows]);
});

test("a return after a failover keeps what a restore has brought back", async (t) => {
  const project = await started(t);
  const { world, primary, standby } = project;
  await project.pass(120_000);
  const at = Math.floor(world.clock.wallMs());
  await project.pass(120_000);
  project.isWriting = false;
  world.lacksImages.add(standby.id);
  await fault(project, "power loss", primary, 300_000);
  await project.pass(40_000);
  await project.command("restore", () => world.backups.restore("db.shop/db", { at }));
  await project.pass(30_000);
  const rows = rowsOn(project, standby);
  await project.pass(300_000);
  t.same([project.primary, rowsOn(project, primary)], [primary, rows]);
});

test("a new leader keeps the snapshots from before a step of the clock", async (t) => {
  const project = await started(t);
  const { world } = project;
  const wallMs = world.clock.wallMs.bind(world.clock);
  await project.pass(60_000);
  world.clock.wallMs = () => wallMs() + 7_200_000;
  await project.pass(600_000);
  world.electLeader();
  await project.pass(30_000);
  const { snapshots } = (await world.run(world.volumes.status("db.shop/db"))).standby;
  t.ok(snapshots.length >= 10, `${snapshots.length} snapshots`);
  t.ok(world.clock.wallMs() - snapshots.at(-1) < 60_000);
});

test("the reported period lasts until the old host is back", async (t) => {
  const project = await started(t);
  await fault(project, "partition", project.primary, 60_000);
  await project.pass(70_000);
  const { time, lostUntil, started: pending } = project.record.failover;
  t.ok(lostUntil > time + 20_000 && !pending);
});

test("a host hands over before its removal", async (t) => {
  const project = await started(t);
  const { world, primary, standby } = project;
  const ask = () => project.command("hand over", () => world.volumes.handOver(primary.name));
  t.match(await ask(), "still moving");
  primary.wake();
  await project.pass(15_000);
  t.same([await ask(), project.writingHosts, project.record.failover], [null, [standby.name], null]);
  t.same(operationsOf(project), ["handover succeeded"]);
});

test("snapshots go on during a long copy", async (t) => {
  const project = await started(t);
  const { pools } = project.world;
  pools.transfers = new Promise(() => {});
  const count = () => pools.pools.get(`${project.primary.id} shop`).snapshots.size;
  const before = count();
  await project.pass(300_000);
  t.ok(count() >= before + 4 && count() < before + 10, `${count()} snapshots`);
});

test("a pool that has turned read-only is mounted again", async (t) => {
  const project = await started(t);
  const { world, primary } = project;
  world.pools.readOnly.add(primary.id);
  await project.pass(20_000);
  t.same(
    [world.pools.readOnly.size, operationsOf(project), project.writingHosts],
    [0, ["remount succeeded"], [primary.name]],
  );
});

test("a drill runs on the standby, also after a change of leader, and leaves nothing", async (t) => {
  const project = await started(t);
  const { world } = project;
  const units = () => project.catalog.unitsOf("db.shop").map(({ name }) => name);
  const before = units();
  const drill = async (everyMs = null) => {
    const { operation } = await project.command("drill", () => world.projects.drillProject("shop", everyMs));
    const copies = () => project.catalog.unitsOf(`db.argosy-drill-${operation}`);
    for (let ms = 0; ms < 5000 && !copies()[0]?.target; ms++) await project.pass(1);
    t.match(copies(), [{ target: project.standby.id }]);
    t.match(await project.command("list", () => world.projects.within({ projects: ["a*"] }).projects()), {
      projects: { length: 0 },
    });
    world.electLeader();
    await project.pass(90_000);
    t.same([[...project.catalog.names].sort(), units()], [["db.shop", "web.shop"], before]);
    return world.controller.operations.find(operation);
  };
  t.match(await drill(), { state: "succeeded" });
  t.match(
    await project.command("drill", () => world.projects.within(grant).drillProject("shop", null)),
    "operator role",
  );
  const broken = { isBroken: (_image, { service }) => service.includes("drill") };
  world.images = broken;
  t.match(await drill(3_600_000), {
    state: "failed",
    problem: /; see agent logs (db|web).argosy-drill-\d+$/,
  });
  t.match(problemsOf(project), [{ kind: "standby-drill" }]);
  world.images = undefined;
  project.isWriting = false;
  for (let step = 0; step < 10; step++) await project.pass(370_000);
  t.same(problemsOf(project), [], "the scheduled drill has passed");
});

test("random edits and faults", async (t) => {
  const root = t.testdir();
  const seeds = Array.from({ length: repetitions(60) }, (_, index) => index + 1);
  for (const seed of [...seeds, 1015, 1032, 1220]) await t.resolves(runSequence(seed, root), `seed ${seed}`);
});

test("a project whose only data is in an image's VOLUME gets its standby, and keeps the data", async (t) => {
  const file = { line, services: [], more: "  db: { image: box:volume-2 }" };
  const project = await Project.start(t.testdir(), imagesWithVolumes);
  await project.deploy(file);
  await project.pass(15_000);
  await project.deploy(file);
  const { primary, standby } = project;
  t.match(project.catalog.volumesIn("shop"), [{ name: "db.b", subvolume: Number }]);
  await fault(project, "power loss", primary, 60_000);
  await project.pass(30_000);
  t.same(project.writingHosts, [standby.name]);
});

/** Deploys a second release while no snapshot reaches the standby, until its migration has exited. */
async function migratedWithoutCopy(t, setting = line) {
  const withMigration = (release: number) => ({
    line: setting,
    release,
    more: `  migrate: { image: "migrate:${release}", x-argosy: { Mode: job } }\n`,
  });
  const project = await started(t, withMigration(1));
  await project.pass(15_000);
  const run = () => project.catalog.state("migrate.shop").runs[0];
  t.match(run(), { version: 1, state: "succeeded" });
  const { hosts } = project.world.volumes.leader.modules;
  const { sendSnapshot } = hosts;
  hosts.sendSnapshot = () => Promise.reject(new ServiceError("services.unavailable", "the link is down"));
  await project.deploy(withMigration(2));
  await project.pass(15_000);
  t.match(run(), { version: 2, state: "running" }, "the run waits for the standby");
  return { project, run, repair: () => Object.assign(hosts, { sendSnapshot }) };
}

test("a job succeeds once the standby has its writes", async (t) => {
  const { project, run, repair } = await migratedWithoutCopy(t);
  repair();
  await project.pass(6000);
  t.match(run(), { version: 2, state: "succeeded" });
});

test("a job does not wait for a standby that is recorded as stale", async (t) => {
  const { project, run } = await migratedWithoutCopy(t);
  await project.pass(55_000);
  t.same([run().state, project.record.state], ["succeeded", "stale"]);
});

test("a release whose migration a failover has lost does not go live", async (t) => {
  const { project, run, repair } = await migratedWithoutCopy(t);
  const { primary, standby } = project;
  await fault(project, "power loss", primary);
  repair();
  await project.pass(90_000);
  t.same([run().state, project.writingHosts], ["lost", [standby.name]]);
  t.equal(project.catalog.state("web.shop").stable.version, 1);
});

test("a job on another host does not wait for ever for a manual failover", async (t) => {
  const { project, run } = await migratedWithoutCopy(t, `${line}, Failover: manual`);
  t.not(run().host, project.primary.name);
  await fault(project, "power loss", project.primary);
  await project.pass(45_000);
  t.match(run(), { state: "lost", problem: /before its standby had the job's writes/ });
});

test("the address of a replica that a failover has replaced is lost", async (t) => {
  const project = await started(t, { line, isRouted: true });
  const { addresses } = project.catalog.endpoints("db.shop").replicas[0];
  t.notOk(project.catalog.endpoints("db.shop").lost);
  await fault(project, "power loss", project.primary);
  await project.pass(40_000);
  t.same(project.catalog.endpoints("db.shop").lost, addresses);
});
