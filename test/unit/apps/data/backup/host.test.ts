/** Backups and restores on one host, with real restic, real writers and the kernel's freezer. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { test } from "tap";
import { backupsOf } from "../../../../../src/apps/data/backup/core/snapshots.ts";
import { whileFrozen } from "../../../../../src/apps/data/backup/host/freezer.ts";
import { HostBackups } from "../../../../../src/apps/data/backup/host/host-backups.ts";
import { runRestic } from "../../../../../src/apps/data/backup/host/restic-process.ts";
import { pooledPath } from "../../../../../src/apps/replicas/driver/core/pool-layout.ts";
import { imageVolumeOf } from "../../../../../src/apps/replicas/driver/host/image-volumes.ts";
import { directoryOf } from "../../../../../src/host/processes/control-group-tree.ts";
import { poolSkipReason } from "../../../../support/pools.ts";
import { until } from "../../../../support/until.ts";
import { describeTree } from "../volumes/real-hosts.ts";
import { initializedRestic, realRestic, skip, transfer } from "./real-restic.ts";

const read = (path: string): string => readFileSync(path, "utf8");
const cgroups = directoryOf(read("/proc/self/mountinfo"), read("/proc/self/cgroup"), "cgroup2", "");
const needsFreezer = { skip: skip || (!cgroups && "needs cgroup v2"), timeout: 120_000 };
const unit = "db@1.service";

async function hostOf(t) {
  const real = await initializedRestic(t);
  const { access, host, restic, sh, base, running } = real;
  const repositoryId = await restic.repositoryId();
  const backups = await HostBackups.open(host);
  const perform = (request, more = {}) =>
    backups.perform({ access, repositoryId, ...request }, { ...transfer, ...more });
  const group = `${cgroups}/${host.groupName}/free/${unit}`;
  sh("mkdir -p volumes/db/{a,b}");
  return {
    ...{ ...real, perform, group },
    isFrozen: () => read(`${group}/cgroup.events`).includes("frozen 1"),
    backUp(names, { parent = null, freezeLimitMs = 60_000 } = {}) {
      const volumes = names.map((name) => ({ owner: "db", name, generation: 0, tags: [], parent }));
      return perform({ type: "files", volumes, freezeLimitMs });
    },
    /** Runs a Python program as the replica, until it has printed something. */
    async start(script) {
      mkdirSync(group, { recursive: true });
      const child = spawn("sh", ["-c", `echo $$ >${group}/cgroup.procs; exec python3 -uc "$0"`, script], {
        cwd: `${base}/volumes/db`,
      });
      t.teardown(async () => {
        child.kill("SIGKILL");
        await once(child, "exit");
        for (const path of [group, dirname(group), dirname(dirname(group))]) rmdirSync(path);
      });
      await once(child.stdout, "data");
      const settings = { service: "db", volumes: ["a", "b", `${base}/srv`].map((source) => ({ source })) };
      running.set(unit, { unit: { name: unit, settings }, mayRun: true, suspend: () => () => {} });
      return child;
    },
  };
}

test("a restore keeps owners, modes, attributes and links, and follows no link", { skip }, async (t) => {
  const { sh, base, backUp, perform, restic } = await hostOf(t);
  sh(`echo outside >outside; cd volumes/db/a; mkdir -m 1750 sub; echo x >sub/file; chown 70:71 . sub/file; chmod 4710 sub/file; chmod 700 .
    ln sub/file hard; ln -s ${base}/outside link; mkfifo fifo; echo y >"$(printf 'odd\\n\\xff')"
    python3 -c 'import os; os.setxattr("hard", "user.a", b"1")'`);
  const { snapshots, method } = await backUp(["a"]);
  t.equal(method, "idle");
  t.same(backupsOf(await restic.snapshots()), [], "nothing counts before the leader has tagged it");
  const restore = (name) =>
    perform({ type: "restore", staged: { owner: "db", name, generation: 7 }, snapshot: snapshots[0] });
  await restore("a");
  t.equal(describeTree(`${base}/volumes/db/.a.staged-7`), describeTree(`${base}/volumes/db/a`));
  await t.rejects(restore("b"), /does not contain db\/b/);
  await t.rejects(backUp(["c"]), /directory .*db\/c is missing/);
  sh("ln -s a volumes/db/c");
  await t.rejects(backUp(["c"]), /is a link/);
});

test("volumes are saved at one instant, also if they are written through mmap", needsFreezer, async (t) => {
  const { sh, start, backUp, host, base } = await hostOf(t);
  // Like that of uutils, this chmod does nothing if the mode stays the same.
  sh("mkdir bin; ln -s /bin/true bin/chmod");
  const startProgram = host.commands.start.bind(host.commands);
  host.commands.start = (program, args, options) =>
    startProgram(program, args, { environment: { PATH: `${base}/bin:/usr/bin:/bin` }, ...options });
  // The pages stay dirty, so the timestamps of a/n rarely change.
  const child = await start(`
import mmap, os, select, sys
a, b = [os.open(path, os.O_RDWR | os.O_CREAT) for path in ("a/n", "b/n")]
os.write(a, b"0" * 12)
memory, n = mmap.mmap(a, 12), 0
print("ready")
while not select.select([sys.stdin], [], [], 0.001)[0]:
    n += 1
    memory[:] = b"%012d" % n
    os.pwrite(b, b"%012d" % n, 0)
memory.close()
print("closed")
select.select([], [], [])`);
  const { snapshots, pauseMs } = await backUp(["a", "b"]);
  const [a, b] = ["a", "b"].map((name, index) => Number(sh(`restic dump ${snapshots[index]} /${name}/n`)));
  t.ok(b > 0 && (a === b || a === b + 1), `${a} and ${b} are from one instant`);
  t.ok(pauseMs > 0);
  child.stdin.end();
  await once(child.stdout, "data");
  await until(
    "the last change is old",
    () => Date.now() / 1000 > Number(sh("stat -c %Z volumes/db/a/n")) + 4,
  );
  const next = await backUp(["a"], { parent: snapshots[0] });
  t.equal(
    sh(`restic dump ${next.snapshots[0]} /a/n`),
    sh("cat volumes/db/a/n"),
    "the next backup has the later writes",
  );
});

test("a pause that does not hold fails the backup", needsFreezer, async (t) => {
  const { start, backUp, group, isFrozen, sh, host } = await hostOf(t);
  await start("import time; print(1); time.sleep(1000)");
  // Interferes just before restic starts its pass over the frozen volume.
  let interfere: () => unknown;
  const startProgram = host.commands.start.bind(host.commands);
  host.commands.start = async (program, args, options) => {
    if (args.includes("backup") && isFrozen()) await interfere();
    return startProgram(program, args, options);
  };
  interfere = () => writeFileSync(`${group}/cgroup.freeze`, "0");
  await t.rejects(backUp(["a"]), /started, ended or resumed/);
  // File timestamps lag behind the clock by up to one kernel tick.
  interfere = () => sh("sleep 0.1; touch volumes/db/a/new");
  await t.rejects(backUp(["a"]), /db\/a changed during the pause/);
  interfere = () => until("the limit ends the pause", () => !isFrozen());
  await t.rejects(backUp(["a"], { freezeLimitMs: 100 }), /reached its limit of 0.1 s/);
  t.notOk(isFrozen());

  const stuck = whileFrozen([unit], { ...transfer, limitMs: 3000 }, host, async () => {
    t.ok(isFrozen());
    // Blocks the event loop, so that only the watchdog can act.
    sh(`timeout 20 sh -c 'until grep -q "frozen 0" ${group}/cgroup.events; do sleep 0.05; done'`);
    throw new Error("thawed by the watchdog");
  });
  await t.rejects(stuck, /thawed by the watchdog/);

  writeFileSync(`${group}/cgroup.freeze`, "1");
  writeFileSync(`${host.runDirectory}/frozen-1`, `${group}\n`);
  await HostBackups.open(host);
  t.equal(read(`${group}/cgroup.freeze`), "0\n", "the next agent thaws");
});

const legacy = directoryOf(read("/proc/self/mountinfo"), read("/proc/self/cgroup"), "cgroup", "pids");

test("without a freezer, processes get SIGSTOP", {
  skip: skip || (!legacy && "needs cgroup v1"),
}, async (t) => {
  const { host } = realRestic(t);
  const group = `${legacy}/${host.groupName}/free/${unit}`;
  mkdirSync(group, { recursive: true });
  const child = spawn("sleep", ["1000"]);
  writeFileSync(`${group}/cgroup.procs`, `${child.pid}`);
  const isStopped = () => read(`/proc/${child.pid}/stat`).includes(") T ");
  await whileFrozen([unit], { ...transfer, limitMs: 60_000 }, host, async ({ holds }) => {
    t.same([isStopped(), await holds([unit])], [true, true]);
  });
  t.notOk(isStopped());
  child.kill("SIGKILL");
  await once(child, "exit");
  for (const path of [group, dirname(group), dirname(dirname(group))]) rmdirSync(path);
});

test("a backup command", { skip }, async (t) => {
  const { perform, running, sh, restic } = await hostOf(t);
  const settings = { service: "db", volumes: [{ source: "a" }], secrets: [], network: "host" };
  const options = [{ section: "Service", name: "ExecStart", value: "/bin/true" }];
  running.set(unit, { unit: { name: unit, settings, options, files: { directory: "/" } }, mayRun: true });
  const dump = (script) =>
    perform({
      type: "dump",
      service: "db",
      command: ["sh", "-c", script],
      volume: { owner: "db", name: "a" },
      tags: [],
    });
  await t.rejects(
    dump("echo half; echo PRIVATE >&2; exit 3"),
    /exited with status 3; see the agent's log on that host$/,
  );
  await t.rejects(dump("true"), /printed nothing/);
  t.same(await restic.snapshots(), []);
  const { snapshots } = await dump("seq 300000");
  t.equal(sh(`restic dump ${snapshots[0]} /dump | md5sum`), sh("seq 300000 | md5sum"));
});

test("faults of the repository", { skip }, async (t) => {
  const { perform, access, host, base } = await hostOf(t);
  const check = (more) => perform({ type: "check", probe: null, ...more });
  await t.rejects(check({ access: { ...access, credentials: { password: "other" } } }), /wrong password/);
  await t.rejects(check({ access: { ...access, repository: `${base}/none` } }), {
    code: "services.not-found",
  });
  await t.rejects(check({ repositoryId: "other" }), /another repository/);
  await t.rejects(check({ probe: ".argosy-1" }), /not the directory that the leader has/);
  async function* silence() {
    yield await new Promise(() => {});
  }
  const stalled = {
    ...transfer,
    args: ["backup", "--stdin"],
    input: silence(),
    stallMs: 2000,
    read: (output) => output.toArray(),
  };
  await t.rejects(runRestic(access, stalled, host), /timed out after 2 s without progress/);
});

const at = (path: string, hasData = false) => ({ location: { path, hasData }, tags: [], parent: null });

test("a host path is saved with a named volume while its writer is paused", needsFreezer, async (t) => {
  const { sh, base, perform, start, running } = await hostOf(t);
  sh("mkdir -p srv .backup; echo one >srv/file; echo mine >.backup/file; chmod 710 srv");
  await start("import time; print(); time.sleep(600)");
  const path = at(`${base}/srv`, true);
  const volumes = [
    { owner: "db", name: `${base}/srv`, generation: 0, ...path },
    { owner: "db", name: "a", generation: 0, tags: [], parent: null },
  ];
  const { snapshots, method } = await perform({ type: "files", volumes, freezeLimitMs: 60_000 });
  t.match({ snapshots, method }, { snapshots: { length: 2 }, method: "freeze" });
  t.equal(read(`${base}/.backup/file`), "mine\n", "nothing beside the path is taken for a clone");

  const saved = describeTree(`${base}/srv`);
  sh("echo two >srv/file");
  await t.rejects(perform({ type: "stage-path", ...path, snapshot: snapshots[0] }), /db is writing to it/);
  await t.rejects(perform({ type: "replace-path", ...path }), /db is writing to it/);
  running.clear();
  sh("ln -s .backup .srv.argosy-restoring");
  await t.rejects(perform({ type: "replace-path", ...path }), /was replaced/);
  t.equal(read(`${base}/.backup/file`), "mine\n", "a planted link moves nothing");
  await perform({ type: "stage-path", ...path, snapshot: snapshots[0] });
  const { kept } = await perform({ type: "replace-path", ...path });
  t.equal(describeTree(`${base}/srv`), saved);
  t.equal(read(`${kept}/file`), "two\n");
});

test("files, links, mount points and an image's VOLUME are saved and restored", { skip }, async (t) => {
  const { sh, base, host, perform } = await hostOf(t);
  const image = imageVolumeOf(unit, "/data", { local: host.replicas, runDirectory: host.replicaDirectory });
  sh(`mkdir -p real disk ${image.source}; ln -s real link; mount -t tmpfs none disk; mkfifo fifo`);
  using unmount = new DisposableStack();
  unmount.defer(() => void sh("umount disk"));
  const files = ["file", "real/file", "disk/file", `${image.source}/file`].join(" ");
  sh(`echo saved | tee ${files}`);
  const directories = [
    ...["file", "absent", "link", "fifo", "disk"].map((name) => at(`${base}/${name}`)),
    { ...at(""), location: { units: ["db@2.service", unit], target: "/data", hasData: true } },
  ];
  const backUp = (wanted) => perform({ type: "directories", directories: wanted, isLive: true });
  const { snapshots } = await backUp(directories);
  sh(`echo later | tee ${files}`);
  const replaced = [];
  for (const [index, { location }] of directories.entries()) {
    await perform({ type: "stage-path", location, snapshot: snapshots[index] });
    replaced.push((await perform({ type: "replace-path", location })).isReplaced);
  }
  t.same(replaced, [true, false, true, false, true, true]);
  t.equal(sh(`cat ${files} link/file`), "saved\n".repeat(5));
  t.equal(sh("cat disk/.argosy-before-restore-*/file"), "later\n");

  sh("ln -s / root; mkdir agent");
  await t.rejects(backUp([at(`${base}/root`)]), /belongs to the host/);
  await t.rejects(backUp([at(base)]), /overlaps the backup repository/);
  await t.rejects(backUp([at(`${base}/agent`)]), /overlaps the agent's own files/);
  await t.rejects(backUp([at(`${base}/absent`, true)]), /is missing/);
});

test("a subvolume in a pool's volume is backed up", { skip: skip || poolSkipReason() }, async (t) => {
  const { sh, base, host, backUp, perform } = await hostOf(t);
  const { pools, root } = await host.replicas.directories();
  await pools.prepare("default", 2 ** 28);
  using unmount = new DisposableStack();
  unmount.defer(
    () => void sh("for pool in volumes/.standby/default{.last,}; do umount --lazy $pool || true; done"),
  );
  await pools.link(`${base}/volumes/db/c`, pooledPath(root, { owner: "db", name: "c" }, 1, 0));
  t.equal((await backUp(["c"])).method, "snapshot");
  sh("btrfs subvolume create volumes/db/c/inner; echo row >volumes/db/c/inner/file");
  const [snapshot] = (await backUp(["c"])).snapshots;
  const staged = { owner: "db", name: "c", generation: 7 };
  await perform({ type: "restore", staged, snapshot });
  t.equal(read(`${base}/volumes/db/.c.staged-7/inner/file`), "row\n");
});
