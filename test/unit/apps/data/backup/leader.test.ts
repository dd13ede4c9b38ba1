/** Setup, runs and restores under the real controller, with a real repository. The hosts are fakes that save a volume's rows. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { test } from "tap";
import { planRestore } from "../../../../../src/apps/data/backup/core/restore.ts";
import { planServiceRestore } from "../../../../../src/apps/data/backup/core/service-restore.ts";
import { BackupOperations } from "../../../../../src/apps/data/backup/shell/operations.ts";
import { hostLossOf } from "../../../../../src/apps/deploy/projects/core/host-loss.ts";
import { Secrets } from "../../../../../src/apps/replicas/secrets/shell/store.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { sleep } from "../../../../../src/base/sleep.ts";
import { conflict } from "../../../../../src/cluster/records/core/service-error.ts";
import { newClusterKey } from "../../../../../src/cluster/trust/host/ca.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import { lookUpImage, service } from "../../../../support/deployer-world.ts";
import { useCheapKeys } from "../../../../support/restic-key.ts";
import { servicesWorld, spec } from "../../../../support/services-world.ts";
import { until } from "../../../../support/until.ts";
import { initializedRestic, password, realRestic, skip } from "./real-restic.ts";

const options = { skip, timeout: 240_000 };
const offer = {
  features: ["overlay", "systemd", "podman", "containers", "volumes", "operations"],
};
const mount = (source, more = {}) => ({ source, target: `/mnt/${source}`, readOnly: false, ...more });

async function clusterOf(t, real = realRestic(t)) {
  const world = await servicesWorld(t, { h1: { offer }, h2: { offer } }, { lookUpImage });
  // Later, a command would wait for this while no virtual time passes.
  await Promise.all([world.controller().migrate(), world.pass(100)]);
  const clusterKey = newClusterKey();
  const secrets = new Secrets(
    { clusterKeys: async () => [clusterKey] },
    { kv: world.kv, clock: systemClock },
  );
  const hooks = { beforeResult: async () => {}, restored: [] };
  const callHost = async (machine, call, { signal, progress }) => {
    if (call.type === "load") return hooks.load(machine, call, signal);
    if (call.type === "restore") {
      await hooks.beforeRestore?.(call, signal);
      let saved = "";
      await real.restic.dump(call.snapshot, "rows", async (output) => {
        saved = await text(output);
      });
      hooks.restored.push(`${saved} on ${machine}`);
      return world.volumeHosts.import(call.staged, Readable.from(["row"]), { signal, progress });
    }
    if (call.type === "dump") {
      await hooks.beforeDump?.(machine, call);
      const saving = { tags: call.tags, time: Date.now(), host: machine, progress };
      const snapshots = [await real.restic.saveStream([Buffer.from("dump")], "dump", saving)];
      return { time: saving.time, snapshots, method: "dump", pauseMs: 0 };
    }
    if (call.type.endsWith("-path")) {
      hooks.restored.push(`${call.type} ${call.location.path} on ${machine}`);
      return { isReplaced: true, kept: null };
    }
    if (call.type === "directories") {
      await hooks.beforeDirectories?.(call);
      const [time, snapshots] = [Date.now(), []];
      for (const { tags } of call.directories)
        snapshots.push(
          await real.restic.saveStream([Buffer.from("row")], "rows", { tags, time, host: machine, progress }),
        );
      return { time, snapshots, method: "freeze", pauseMs: 5 };
    }
    if (call.type !== "files") return null;
    for (const volume of call.volumes)
      if (world.disks.disk(machine, volume).staged.has(volume.generation))
        throw new Error("it is not renamed yet");
    const [time, snapshots] = [Date.now(), []];
    for (const { name, tags } of call.volumes)
      snapshots.push(
        await real.restic.saveStream([Buffer.from(name)], "rows", { tags, time, host: machine, progress }),
      );
    await hooks.beforeResult(call, signal);
    return { time, snapshots, method: "freeze", pauseMs: 5 };
  };
  const admin = { snapshot: () => [{ blob: Buffer.from("store") }] };
  let current: BackupOperations;
  const lead = (storeId = "first", clock = systemClock) => {
    current = new BackupOperations(world.volumes().leader, {
      ...{ clock, logger: silent },
      ...{ secrets, callHost, admin, storeId, host: real.host },
      isKeyMissing: async () => hooks.isKeyMissing === true,
    });
    return current;
  };
  /** Waits while the cluster's time passes. */
  const reach = (what, check) => until(what, () => world.pass(200).then(check));
  const started = async (starting) => (await Promise.all([starting, world.pass(50)]))[0];
  const done = async (starting) => {
    const { id } = await started(starting);
    await until("the job is done", () => world.pass(50).then(async () => (await current.job(id)).isDone));
    return current.job(id);
  };
  const ended = async (starting) => {
    const { operation } = await started(starting);
    const record = () => world.controller().operations.find(operation);
    await reach("the operation has ended", () => record().finishedAt !== null);
    return record();
  };
  const setup = { repository: real.access.repository, credentials: { password } };
  return { ...real, world, secrets, hooks, lead, done, setup, reach, started, ended };
}

test("setup", options, async (t) => {
  const first = await clusterOf(t);
  const { lead, done, setup, secrets, world } = first;
  const backups = lead();
  await t.rejects(backups.run(), /not set up/);
  await t.rejects(backups.setUp({ ...setup, schedule: "sometimes" }), /not a calendar expression/);
  first.hooks.isKeyMissing = true;
  await t.rejects(backups.setUp(setup), /agent recovery-key > recovery.key/);
  t.same(readdirSync(setup.repository), [], "the refusal comes before any change");
  first.hooks.isKeyMissing = false;
  t.same((await done(backups.setUp({ ...setup, keep: { daily: 1 } }))).problems, []);
  useCheapKeys(setup.repository, password);
  t.match((await done(backups.setUp({ ...setup, credentials: { password: "x" } }))).problems, [
    /wrong password/,
  ]);
  first.hooks.isKeyMissing = true;
  t.match(await done(backups.run()), { backups: [{ volume: "store" }], problems: [/recovery key/] });
  t.match((await backups.status()).problems, [/the backup of the store failed: .*recovery key/]);
  first.hooks.isKeyMissing = false;
  t.same((await done(backups.run())).problems, [], "a failed setup changes nothing");
  t.match(await backups.disable(), { schedule: null, nextRunAt: null, keep: { daily: 1, weekly: 4 } });

  t.same(await secrets.list(), []);
  for (const use of [
    () => secrets.read(".backup", 1),
    () => secrets.remove(".backup"),
    () => secrets.create(".backup", Buffer.of(1)),
  ])
    await t.rejects(use, /invalid secret name/);
  const { kvs } = await world.kv.range({ key: Buffer.of(0), range_end: Buffer.of(0) });
  t.notOk(kvs.some(({ value }) => Buffer.from(value).includes(password)));

  const second = await clusterOf(t, first);
  const other = second.lead();
  t.match((await second.done(other.setUp(setup))).problems, [/another cluster/]);
  t.same((await second.done(other.setUp({ ...setup, adopt: true }))).problems, []);
});

test(
  "a verification goes on under the next leader, and a setup fails without its credentials",
  options,
  async (t) => {
    const { world, lead, done, setup, hooks, started, reach } = await clusterOf(
      t,
      await initializedRestic(t),
    );
    await world.deploy(spec("db", "good", { volumes: [mount("a")] }));
    const backups = lead();
    await done(backups.setUp(setup));
    hooks.beforeResult = (_call, signal) => once(signal, "abort");
    await started(backups.backUp("db/a"));
    // Neither can finish before the leader changes, because a backup holds the repository.
    const verification = await started(backups.verify(true, "alice"));
    const second = await started(backups.setUp({ ...setup, keep: { daily: 1 } }));
    await world.replaceLeader();
    hooks.beforeResult = async () => {};
    const next = lead();
    await reach(
      "both have ended",
      () => world.controller().operations.active("verify", "set-up-backups").length === 0,
    );
    t.match(await next.job(verification.id), { problems: [], notes: [/Verified .* all data/] });
    t.match(world.controller().operations.find(verification.operation), {
      state: "succeeded",
      user: "alice",
    });
    t.match(await next.job(second.id), { problems: [/the leader changed/] });
    t.not((await next.status()).keep.daily, 1, "the settings are as they were");
  },
);

test("a deletion of backups can be cancelled while it waits", options, async (t) => {
  const { world, lead, done, setup, hooks, started, reach } = await clusterOf(t, await initializedRestic(t));
  await world.deploy(spec("db", "good", { volumes: [mount("a")] }));
  const backups = lead();
  await done(backups.setUp(setup));
  const release = Promise.withResolvers();
  hooks.beforeResult = () => release.promise;
  const backup = await started(backups.backUp("db/a"));
  const removal = await started(backups.remove("old", []));
  t.match(await backups.job(removal.id), { isDone: false, step: "waiting for another backup" });
  await started(world.controller().operations.cancel(removal.operation));
  await reach("it has ended", async () => (await backups.job(removal.id)).isDone);
  t.same((await backups.job(removal.id)).problems, ["the cleanup was cancelled"]);
  release.resolve();
  t.same((await done(backup)).problems, []);
});

test("a queued restore can be cancelled, and a stale one starts its services again", options, async (t) => {
  const { world, lead, done, setup, hooks, started, reach } = await clusterOf(t, await initializedRestic(t));
  await world.deploy(
    spec("db", "good", { volumes: [mount("a")] }),
    spec("web", "good", { dependsOn: ["db"] }),
  );
  await world.deploy(spec("files", "good", { volumes: [mount("a")] }));
  const backups = lead();
  await done(backups.setUp(setup));
  await done(backups.run());
  const find = (id) => world.controller().operations.find(id);
  let fills = 0;
  hooks.beforeRestore = (_call, signal) => {
    fills++;
    return once(signal, "abort").then(() => signal.throwIfAborted());
  };
  const first = await started(backups.restoreService({ service: "db" }));
  await reach("the host restores db", () => fills === 1);

  const to = world
    .cluster()
    .catalog.allVolumes()
    .find(({ owner }) => owner === "db").host;
  const second = await done(backups.restore("files/a", { to }));
  await started(world.controller().operations.cancel(second.operation));
  await reach("the second restore has ended", () => find(second.operation).finishedAt !== null);
  t.same([find(second.operation).state, fills], ["cancelled", 1]);

  const wallMs = world.clock.wallMs.bind(world.clock);
  world.clock.wallMs = () => wallMs() + 25 * 3_600_000;
  await world.replaceLeader();
  lead();
  await reach("the first restore has ended", () => find(first.operation).finishedAt !== null);
  t.match(find(first.operation), { state: "failed", problem: /more than a day/ });
  await world.pass(60_000);
  t.ok(world.hostsOf("db") && world.hostsOf("web"), "the services run on their untouched data");
});

test("runs and restores", options, async (t) => {
  const { world, lead, done, setup, hooks, restic, env, access } = await clusterOf(
    t,
    await initializedRestic(t),
  );
  await world.deploy(spec("db", "good", { volumes: [mount("a"), mount("b")] }));
  await world.deploy(spec("cache", "good", { volumes: [mount("c")], backup: "off" }));
  let backups = lead();
  const states = async () =>
    (await backups.status()).subjects.map(({ id, state }) => `${id} ${state}`).join();
  await done(backups.setUp(setup));
  const run = await done(backups.run());
  t.match(run, {
    problems: [],
    backups: [{ volume: "db/a" }, { volume: "db/b", time: run.backups[0].time }, { volume: "store" }],
  });
  t.equal(await states(), "cache/c off,db/a ok,db/b ok,store ok");

  hooks.beforeResult = () => world.volume("reset", "db/a", {});
  t.match((await done(backups.backUp("db/b"))).problems, [/reset of db\/a is running|db\/a was replaced/]);
  hooks.beforeResult = async () => {};
  t.equal(await states(), "cache/c off,db/a failed,db/b failed,store ok");
  t.equal(
    (await done(backups.list("db/a"))).backups.length,
    1,
    "a backup does not count if its volume was replaced",
  );

  const holder = spawn("restic", ["backup", "--stdin"], { env, stdio: ["pipe", "ignore", "ignore"] });
  await until("it has a lock", () =>
    readdirSync(`${access.repository}/locks`).some((name) => name.length === 64),
  );
  holder.kill("SIGKILL");
  await once(holder, "exit");
  t.same((await done(backups.backUp("db/a"))).problems, [], "a stale lock is removed");
  t.equal((await restic.snapshots()).length, 5, "so are pending snapshots");

  world.powerOff(world.hostsOf("db"));
  await world.replaceLeader();
  await world.pass(15_000);
  backups = lead("restored");
  t.match((await done(backups.run())).problems, [/h1 is down.*restore a backup/, /the cluster was restored/]);
  t.equal((await restic.snapshots()).length, 5, "a restored cluster leaves the repository alone");
  const restore = await done(backups.restoreAll({}));
  t.match(restore, { problems: [], tasks: [{ volumes: ["db/a", "db/b"], host: "h2" }] });
  await until("db runs", () => world.pass(200).then(() => world.hostsOf("db") === "h2"));
  t.same(hooks.restored, ["a on h2", "b on h2"]);

  await done(backups.setUp({ ...setup, schedule: "*:*:0/5" }));
  await until("the schedule has run", async () =>
    world
      .pass(50)
      .then(states)
      .then((all) => !all.includes("failed")),
  );
  await backups.disable().catch(() => backups.disable());
  t.same((await done(backups.run())).problems, []);
});

test("an imported volume is backed up although its host has not renamed it yet", options, async (t) => {
  const { world, lead, done, setup } = await clusterOf(t, await initializedRestic(t));
  const { task } = await world.volume("import", "db/a", { to: "h2" });
  world.disks.settle = () => {};
  void world.volumes().archives.upload(task, Readable.from(["row"]));
  await world.pass();
  delete world.disks.settle;
  const backups = lead();
  await done(backups.setUp(setup));
  const job = await done(backups.backUp("db/a"));
  t.strictSame([job.problems, job.backups.map(({ volume }) => volume)], [[], ["db/a"]]);
});

test("a backup waits for a host that is late for a new leader", options, async (t) => {
  const { world, lead, done, setup } = await clusterOf(t, await initializedRestic(t));
  await world.deploy(spec("db", "good", { volumes: [mount("a")] }));
  await done(lead().setUp(setup));
  world.muted.add("h1");
  await world.replaceLeader(2000);
  // restic takes real time, so the cluster's clock stands still until the backup has reached the host's turn.
  const controller = world.controller();
  const waits = t.capture(controller, "awaitLateHosts", controller.awaitLateHosts);
  const first = await lead().backUp("db/a");
  await until("the backup waits", () => waits().length > 0);
  world.muted.clear();
  const job = await done(first);
  t.strictSame([job.problems, job.backups.map(({ volume }) => volume)], [[], ["db/a"]]);
});

test("restoring all volumes leaves those of a host that returns", options, async (t) => {
  const { world, lead, done, setup } = await clusterOf(t, await initializedRestic(t));
  await world.deploy(spec("db", "good", { volumes: [mount("a")] }));
  await world.deploy(spec("other", "good", { volumes: [mount("a")] }));
  const backups = lead();
  await done(backups.setUp(setup));
  t.strictSame((await done(backups.run())).problems, []);

  world.muted.add("h1");
  await world.pass(8000);
  const { survey } = world.volumeHosts;
  world.volumeHosts.survey = async (...args) => {
    world.muted.clear();
    await sleep(world.clock, 3000);
    return survey(...args);
  };
  const { tasks, problems } = await done(backups.restoreAll({}));
  t.strictSame(tasks, [], "it returned while the other hosts were searched");
  t.match(problems, [/db\/a was not restored, because h1 responds again/]);
});

const statesOf = async (backups) => (await backups.status()).subjects.map(({ state }) => state).join();

test("what does not restore is not ok, until it is repaired", options, async (t) => {
  const { world, lead, done, setup, sh } = await clusterOf(t, await initializedRestic(t));
  await world.deploy(spec("db", "good", { volumes: [mount("a")] }));
  const backups = lead();
  await done(backups.setUp(setup));
  await done(backups.backUp("db/a"));
  t.equal((await backups.status()).verifiedAt, null);
  // The smaller of the two packs has the data, and the other the tree.
  const pack = sh("ls -Sr repository/data/*/* | head -1").trim();
  await done(backups.run());
  t.type((await backups.status()).verifiedAt, "number");
  await backups.disable();
  sh("cp -a repository intact");
  const corrupt = `echo wrong | dd of=${pack} bs=1 seek=17 conv=notrunc status=none`;
  for (const [fault, states] of [
    ["rm repository/snapshots/*", "missing,missing"],
    ["true", "ok,ok"],
    ["rm -r repository/*", "missing,missing"],
    [`rm ${pack}`, "damaged,damaged"],
    ["true", "ok,ok"],
    [corrupt, "damaged,damaged"],
  ]) {
    sh(`cp -a intact/. repository; ${fault}`);
    const { problems } = await done(backups.verify(false));
    t.equal(await statesOf(backups), states, fault);
    for (const { length } of [problems, (await backups.status()).problems])
      t.equal(length === 0, fault === "true");
  }
  t.match((await done(backups.run())).problems, [/repository is damaged/], "a new backup shares the data");
  sh(`rm ${pack}; restic rebuild-index 2>&1`);
  t.same((await done(backups.run())).problems, []);
  t.equal(await statesOf(backups), "ok,ok");
  t.equal(sh("restic dump --quiet --tag volume=db/a latest /rows"), "a");
});

test("a dump stands only for a service's single volume", options, async (t) => {
  const { world, lead, done, setup, hooks } = await clusterOf(t, await initializedRestic(t));
  await world.deploy(spec("app", "good", { volumes: [mount("a"), mount("b")], backupCommand: ["dump"] }));
  await world.deploy(spec("db", "good", { volumes: [mount("c")], backupCommand: ["dump"] }));
  const backups = lead();
  const kinds = async (job) =>
    (await done(job)).backups
      .map(({ volume, kind }) => `${volume} ${kind}`)
      .sort()
      .join();
  await done(backups.setUp({ ...setup, keep: { last: 1 } }));
  await done(backups.run());
  t.equal(
    await kinds(backups.list(null)),
    "app/a dump,app/a files,app/b dump,app/b files,db/c dump,store store",
  );
  hooks.beforeDump = () => Promise.reject(new Error("no dump"));
  t.equal(await kinds(backups.backUp("app/a")), "app/a files,app/b files");
  t.equal(await statesOf(backups), "failed,failed,ok,ok");
  t.equal(await kinds(backups.restore("app/b", {})), "app/a files,app/b files");
  await until("both are restored", () => world.pass(50).then(() => hooks.restored.length === 2));
});

test("the restore of a removed volume says how to create it again", async (t) => {
  const world = await servicesWorld(t, { h1: { offer }, h2: { offer } });
  await world.deploy(spec("db", "good", { volumes: [mount("a")] }));
  const backups = ["db/a@2", "db/b", "old.shop/a"].map((volume) => ({ volume, writers: [] }));
  for (const [text, message] of [
    ["db/a@2", /run agent service scale db 2, .* agent volume restore db\/a@2$/],
    ["db/b", /deploy a file in which db mounts b/],
    ["old/a", /deploy a file in which old.shop mounts a, .* agent volume restore old.shop\/a$/],
    ["other/a", /not found/],
  ])
    t.throws(() => planRestore(text, {}, backups, world.cluster()), { message });
});

test("a backup command runs once, on the primary", options, async (t) => {
  const { world, lead, done, setup, hooks } = await clusterOf(t, await initializedRestic(t));
  const dumped = { replicas: 2, volumes: [mount("data")], backupCommand: ["dump"] };
  await world.deploy(spec("db", "good", { ...dumped, primary: { type: "tcp", port: 8008 } }));
  await world.deploy(spec("shards", "good", dumped));
  const backups = lead();
  const dumps = [];
  hooks.beforeDump = (machine, { service }) => dumps.push(`${service} on ${machine}`);
  const promote = (name) => {
    for (const [unit, { host, setPrimary }] of world.running)
      if (unit.startsWith("db")) setPrimary(host === name);
    return world.pass(15_000);
  };
  const states = async () => (await backups.status()).subjects.slice(0, 2).map(({ state }) => state);
  await done(backups.setUp({ ...setup, keep: { last: 1, daily: 0, weekly: 0, monthly: 0 } }));
  t.match((await done(backups.backUp("db/data"))).problems, [/db has no primary/]);

  await promote("h2");
  t.same((await done(backups.run())).problems, []);
  t.same(dumps.splice(0).sort(), ["db on h2", "shards on h1", "shards on h2"]);
  t.same(await states(), ["ok", "ok"]);

  world.powerOff("h2");
  await promote("h1");
  t.match((await done(backups.run())).problems, { length: 1, 0: /shards.*h2 is down/ });
  t.same(dumps, ["db on h1", "shards on h1"]);
  t.same(await states(), ["ok", "ok"]);
  for (const id of ["db/data", "db/data@2"])
    t.match(
      (await done(backups.list(id))).backups,
      { length: 1, 0: { host: "h1" } },
      "the older dump expired",
    );
  t.match((await done(backups.restore("db/data@2", {}))).problems, [
    /--empty, and the other members fill it/,
  ]);
});

async function hang(signal) {
  await once(signal, "abort");
  throw signal.reason;
}

test("backups and restores outlast their leader, and can be cancelled", options, async (t) => {
  const { world, lead, done, setup, hooks, reach, started, ended } = await clusterOf(
    t,
    await initializedRestic(t),
  );
  await world.deploy(spec("db", "good", { volumes: [mount("a")] }));
  let backups = lead();
  await done(backups.setUp(setup));
  const calls = [];
  const hanging = async (hook, start) => {
    hooks[hook] = (...args) => {
      calls.push(args[0]);
      hooks[hook] = (call) => calls.push(call);
      return hang(args.at(-1));
    };
    calls.length = 0;
    const job = await started(start());
    await reach("the host is at work", () => calls.length > 0);
    return job;
  };
  const replaceLeader = async () => {
    await world.replaceLeader();
    backups = lead();
  };
  const cancel = (job) =>
    ended(
      world
        .controller()
        .operations.cancel(job.operation)
        .then(() => job),
    );
  const copies = async () => (await world.volume("status", "db/a", false)).copies.length;

  let job = await hanging("beforeResult", () => backups.backUp("db/a"));
  t.match(await cancel(await started(backups.run())), { state: "cancelled" }, "while it waits for its turn");
  await replaceLeader();
  t.match(await done(job), { problems: { length: 0 }, backups: [{ volume: "db/a" }] });
  t.match(await cancel(await hanging("beforeResult", () => backups.backUp("db/a"))), { state: "cancelled" });
  t.equal(await statesOf(backups), "ok,waiting");

  t.match(await cancel(await hanging("beforeRestore", () => backups.restore("db/a", {}))), {
    state: "cancelled",
  });
  t.equal(await copies(), 0);

  job = await done(await hanging("beforeRestore", () => backups.restore("db/a", {})));
  await replaceLeader();
  t.match(await ended(job), { state: "succeeded" });
  t.strictSame(
    calls.map(({ snapshot }) => snapshot),
    Array(2).fill(job.backups[0].snapshot),
  );
  t.match((await world.volume("status", "db/a", false)).task, { phase: "done" });

  // This leader never learns that the task has committed.
  world.controller().operations.changes.until = () => new Promise(() => {});
  job = await started(backups.restore("db/a", {}));
  await reach("it has committed", async () => (await copies()) === 2);
  await replaceLeader();
  t.match(await ended(job), { state: "succeeded" });
  t.equal(await copies(), 2, "it does not run again");

  job = await hanging("beforeRestore", () => backups.restore("db/a", {}));
  await world.replaceLeader();
  await world.volume("reset", "db/a", {});
  backups = lead();
  t.match(await ended(job), { state: "failed" }, "it does not undo a later command");

  // This leader ends before it has looked for lost volumes.
  world.controller().operations.handle("restore", ({ signal }) => hang(signal));
  job = await started(backups.restoreAll({}));
  world.powerOff("h1");
  await replaceLeader();
  t.match(
    await ended(job),
    { problem: /h1 stopped responding/ },
    "the host was up at the time of the request",
  );
});

test("one operation restores all members of a database", options, async (t) => {
  const { world, lead, done, setup, hooks, reach, started, ended } = await clusterOf(
    t,
    await initializedRestic(t),
  );
  const primary = { type: "tcp", port: 8008 };
  await world.deploy(
    spec("db", "good", { replicas: 2, volumes: [mount("data")], backupCommand: ["dump"], primary }),
    spec("web", "good", { dependsOn: ["db"] }),
  );
  const { pass } = world;
  world.pass = (ms) => {
    for (const [unit, { host, setPrimary }] of world.running)
      if (unit.startsWith("db")) setPrimary(host === "h2");
    return pass(ms);
  };
  await world.pass(15_000);
  const keys = ["db", "db2"].map((name) => Buffer.from(`/_argosy/store/${name}/leader`));
  for (const key of keys) await started(world.kv.put({ key, value: key }));
  let backups = lead();
  await done(backups.setUp(setup));
  await done(backups.backUp("db/data"));
  const restore = (more) => backups.restoreService({ service: "db", ...more });
  const load = { command: ["load"] };
  const running = () =>
    [...world.running.keys()]
      .map((unit) => unit.split("@")[0])
      .sort()
      .join();
  for (const rows of world.rowsOf("db")) rows.push("old");
  const hasOldRows = () => world.rowsOf("db").map((rows) => rows.includes("old"));

  t.match(await ended(restore({})), { problem: /is a dump; add the command/ });
  t.equal(running(), "db,db,web");

  hooks.load = () => ({ problem: "exited with status 1", errors: "a secret row" });
  const failed = await ended(restore(load));
  t.match(failed.problem, /exited with status 1.*again with --at/);
  t.equal(running(), "db,db", "the client does not get half a database");
  t.notMatch(JSON.stringify(failed), "secret");
  t.strictSame(await backups.loadErrors(failed.id), { errors: "a secret row" });
  t.strictSame(
    await Promise.all(keys.map(async (key) => (await world.kv.range({ key })).kvs.length)),
    [0, 1],
  );

  const loads = [];
  hooks.load = (machine, { volume }, signal) => {
    loads.push({ machine, generation: volume.generation, running: running() });
    return loads.length === 1 ? hang(signal) : { problem: null, errors: "" };
  };
  await t.rejects(restore(load), /did not finish.*--at/, "a later backup may hold half a database");
  const second = await started(restore({ ...load, at: failed.request.at }));
  await reach("the dump is being loaded", () => loads.length > 0);
  await t.rejects(restore(load), /already being restored/);
  await t.rejects(world.call("scale", "web", 1), /restore of db is in progress/);
  await world.replaceLeader();
  backups = lead();
  t.match(await ended(second), { state: "succeeded", problem: null });
  t.match(
    world.controller().operations.find(second.operation).log.join(),
    `--copies --at ${new Date(failed.startedAt).toISOString()}`,
  );
  t.match(loads, Array(2).fill({ machine: "h2", running: /^db,db$/ }));
  t.not(loads[1].generation, loads[0].generation, "the second attempt starts empty");
  t.equal(running(), "db,db,web");
  t.strictSame(hasOldRows(), [false, false]);

  const { copy } = world.volumeHosts;
  const runningDuringCopies = new Set();
  world.volumeHosts.copy = (...args) => {
    runningDuringCopies.add(running());
    return copy(...args);
  };
  t.match(await ended(restore({ copies: true, at: failed.startedAt })), { problem: null });
  t.strictSame(hasOldRows(), [true, true]);
  t.strictSame([...runningDuringCopies], [""]);

  await world.call("scale", "db", 0);
  await world.pass(30_000);
  for (const id of ["db/data", "db/data@2"]) await done(backups.backUp(id));
  t.match(await ended(restore({})), { problem: null }, "the backup of a stopped database");
  t.strictSame(hooks.restored, ["data on h1", "data on h2"]);
  t.equal(running(), "db,db,web");
});

/** A project whose database has a copy from a restore after `at`. Returning to kept copies needs no backup. */
async function shopWithCopies(t) {
  const cluster = await clusterOf(t, await initializedRestic(t));
  const { world, lead, done, setup } = cluster;
  const specs = [
    spec("db", "good", { replicas: 2, volumes: [{ ...mount("data"), sharing: "per-replica" }] }),
    spec("search", "good", { volumes: [mount("index")] }),
    spec("web", "good", { dependsOn: ["db", "search"] }),
  ];
  const application = { project: "shop", compose: true, source: "file", services: ["db", "search", "web"] };
  const deploy = (force = false) =>
    cluster.ended(world.call("deploy", specs, false, {}, application, undefined, force));
  await deploy();
  const backups = lead();
  await done(backups.setUp(setup));
  const at = world.clock.wallMs();
  const reset = (id) => cluster.ended(world.volume("reset", id, { force: true }));
  await reset("db.shop/data");
  const restore = (more = {}) => backups.restoreService({ service: "db.shop", copies: true, at, ...more });
  return { ...cluster, deploy, reset, restore };
}

test(
  "a return to kept copies covers all members, and no other command starts a client",
  options,
  async (t) => {
    const { world, ended, started, reset, restore } = await shopWithCopies(t);
    t.match(await ended(restore()), { problem: /db.shop.data@2 has no copy.*members would differ/ });
    await reset("db.shop/data@2");
    const first = await started(restore());
    await t.rejects(restore({ service: "search.shop" }), /the restore of db.shop is in progress/);
    t.match(await ended(first), { state: "succeeded" });
    await ended(world.call("switchProject", "shop", true));
    world.faults.set("h1", { health: "starting" });
    await world.call("switchProject", "shop", false);
    await t.rejects(restore(), /the start of shop is in progress/);
  },
);

test(
  "a failed restore keeps deploys from starting its clients, until the user goes on",
  options,
  async (t) => {
    const { world, ended, deploy, reset, restore } = await shopWithCopies(t);
    await reset("db.shop/data@2");
    world.faults.set("h1", { health: "starting" });
    const failed = await ended(restore());
    t.match(failed.log.join(), /left stopped: web.shop/);
    world.faults.clear();
    for (const each of world.running.values()) each.set({ health: "stable" });
    await world.pass();
    t.match(await world.call("project", "shop"), { status: "stopped by a restore" });
    await t.rejects(deploy(), /a restore has stopped web.shop.*--force/);
    const planLater = () => {
      const cluster = { ...world.cluster(), wallMs: failed.finishedAt + 2 * 86_400_000 };
      return planServiceRestore({ service: "db.shop", requestedAt: cluster.wallMs }, failed, cluster);
    };
    t.throws(planLater, /did not finish/);
    t.match(await deploy(true), { state: "succeeded" });
    await t.rejects(restore({ at: undefined }), /did not finish/);
    t.equal(planLater().request.firstAttemptAt, undefined);
  },
);

test(
  "a failed restore holds a client that was stopped before, until the next one succeeds",
  options,
  async (t) => {
    const { world, ended, reset, restore } = await shopWithCopies(t);
    await reset("db.shop/data@2");
    const switchProject = (stops) => ended(world.call("switchProject", "shop", stops));
    await switchProject(true);
    world.faults.set("h1", { health: "starting" });
    t.match(await ended(restore()), { state: "failed" });
    world.faults.clear();
    await t.rejects(switchProject(false), /a restore has stopped web.shop/);
    t.match(await ended(restore()), { state: "succeeded" });
    t.match(await switchProject(false), { state: "succeeded" });
    t.match(await world.call("project", "shop"), { status: "healthy" });
  },
);

test("a deployer's backups", options, async (t) => {
  const { world, lead, done, setup, hooks, reach, started } = await clusterOf(t, await initializedRestic(t));
  const grant = { projects: ["pr-*"], deleteData: true };
  const specs = [service("db", { volumes: [mount("a")] })];
  await world.callWithin(grant, "deploy", specs, false, {}, { project: "pr-1" });
  await world.call("deploy", specs, false, {}, { project: "shop" });
  await world.pass();
  let skippedMs = 0;
  const backups = lead("first", {
    now: () => systemClock.now() + skippedMs,
    wallMs: () => systemClock.wallMs(),
    at: (time, work) => systemClock.at(time - skippedMs, work),
  });
  const ci = (operation, ...args) => backups.within(grant)[operation](...args);
  const volumesOf = async (job) => [...new Set((await done(job)).backups.map(({ volume }) => volume))].sort();
  await done(backups.setUp(setup));

  let isHanging = false;
  hooks.beforeResult = async ({ volumes }, signal) => {
    if (volumes[0].owner !== "db.pr-1") return;
    isHanging = true;
    await once(signal, "abort");
    throw signal.reason;
  };
  const own = await started(ci("backUpProject", "pr-1"));
  await reach("its backup hangs", () => isHanging);
  skippedMs += 31_000;
  hooks.beforeResult = async () => {};
  t.same(await volumesOf(backups.backUp("db.shop/a")), ["db.shop/a"], "it is preempted after its time slice");
  t.same(await volumesOf(own), ["db.pr-1/a"], "and then starts again");

  isHanging = false;
  hooks.beforeResult = async ({ volumes }, signal) => {
    if (volumes[0].owner !== "db.pr-1" || isHanging) return;
    isHanging = true;
    skippedMs += 31_000;
    await once(signal, "abort");
    throw signal.reason;
  };
  const run = await done(backups.run());
  t.same(
    run.backups.map(({ volume }) => volume),
    ["db.shop/a", "store", "db.pr-1/a"],
    "a run goes on without it",
  );

  t.same(await volumesOf(ci("list", null)), ["db.pr-1/a"]);
  for (const command of [
    ["backUp", "db.shop/a"],
    ["backUpProject", "shop"],
    ["list", "db.shop/a"],
  ])
    await t.rejects(ci(...command), { code: "services.forbidden" }, command.join(" "));
  t.notOk("remove" in backups.within(grant));

  const snapshots = (await done(backups.list(null))).backups.map(({ snapshot }) => snapshot);
  t.same(await volumesOf(backups.remove("pr-*", snapshots)), [], "a present volume keeps its backups");
  await world.call("removeProject", "pr-1", { volumes: true, confirm: "pr-1" });
  await world.pass(10_000);
  t.same(await volumesOf(backups.remove("pr-*", snapshots)), ["db.pr-1/a"]);
  t.same(await volumesOf(backups.list(null)), ["db.shop/a", "store"]);
});

test("host paths are backed up, or the run names what is missing", options, async (t) => {
  const { world, lead, done, setup, hooks, ended } = await clusterOf(t, await initializedRestic(t));
  const path = (source, more = {}) => ({ source, target: source, readOnly: false, ...more });
  const others = [path("/"), path("/var/run/docker.sock"), path("/srv/config", { readOnly: true })];
  const web = (more = {}) =>
    spec("web", "good", { replicas: "all", volumes: [path("/srv/up"), ...others], ...more });
  await world.deploy(spec("db", "good", { volumes: [mount("a"), path("/srv/db")] }));
  await world.deploy(web());
  const backups = lead();
  const states = async () =>
    (await backups.status()).subjects.map(({ id, state }) => `${id} ${state}`).sort();
  const unprotected = () => {
    const cluster = { ...world.cluster(), failoverObstacle: null, unfit: new Map() };
    return hostLossOf(cluster.catalog.states(), [], cluster)
      .flatMap((loss) => loss.unprotected ?? [])
      .sort();
  };
  t.same(unprotected(), ["db/a", "db:/srv/db", "web:/srv/up@h1", "web:/srv/up@h2"]);
  await done(backups.setUp(setup));
  t.same((await done(backups.run())).problems, []);
  t.same(unprotected(), []);
  t.same(await states(), ["db/a ok", "db:/srv/db ok", "store ok", "web:/srv/up@h1 ok", "web:/srv/up@h2 ok"]);

  for (const [id, to] of [["db:/srv/db"], ["web:/srv/up@h1", "h2"]])
    t.equal((await ended(backups.restore(id, { to }))).state, "succeeded", id);
  const host = world.hostsOf("db");
  t.same(hooks.restored, [
    ...[`a on ${host}`, `stage-path /srv/db on ${host}`, `replace-path /srv/db on ${host}`],
    ...["stage-path /srv/up on h2", "replace-path /srv/up on h2"],
  ]);

  hooks.beforeDirectories = () => Promise.reject(conflict("unreadable"));
  hooks.beforeResult = async ({ volumes }) => volumes.length > 1 && hooks.beforeDirectories();
  t.match((await done(backups.backUpProject("default"))).problems, [
    /db:\/srv\/db failed: unreadable; .* give db the setting BackupExclude=\/srv\/db$/,
    /web:\/srv\/up@h. failed: unreadable; .* give web the setting BackupExclude=\/srv\/up$/,
  ]);
  await world.deploy(web({ backupExclude: ["/srv/up"] }));
  t.same(await states(), ["db/a ok", "db:/srv/db failed", "store ok", "web:/srv/up off"]);

  hooks.beforeResult = async () => {};
  const remoteVolumes = [
    { type: "tmpfs", device: "tmpfs", target: "/t" },
    { type: "nfs", device: "nas:/x", target: "/x" },
  ];
  await world.deploy(service("nas.lan", { project: "lan", container: { remoteVolumes } }));
  t.match((await done(backups.backUpProject("lan"))).problems, [
    /nas.lan:nfs:\/x failed: .*BackupExclude=\/x$/,
  ]);
});
