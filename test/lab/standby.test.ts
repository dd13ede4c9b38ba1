/**
 * examples/wordpress with a standby, on three servers whose drives lose unsynced writes. Each kind of fault occurs once, and the posts
 * that WordPress has acknowledged are then compared with the database and the files. test/simulation/standby.test.ts has the variations.
 */
import { existsSync, readdirSync } from "node:fs";
import tap, { test } from "tap";
import {
  isSnapshotName,
  type Snapshot,
  sortedSnapshots,
} from "../../src/apps/replicas/driver/core/pool-layout.ts";
import { useCheapKeys } from "../support/restic-key.ts";
import { sharedPath } from "./host-script.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { hostsAre } from "./secured-hosts.ts";
import { StandbyCluster, slowly, standbySkipReason } from "./standby-cluster.ts";
import { Steps } from "./steps.ts";
import { checkPromoteRoute } from "./volume-routes.ts";

tap.setTimeout(2_400_000);

const databaseStart = (host: Host) =>
  host.must("systemctl show --value -p ExecMainStartTimestampMonotonic 'db.blog@*'");

/** The names in the host's pool, whether or not the leader reports them. */
const snapshotsOn = ({ root }: Host) =>
  readdirSync(`${root}/var/lib/argosy-volumes/.standby/blog/snapshots`).filter(isSnapshotName);

const endOfMinute = (time: number) => Math.ceil(time / 60_000) * 60_000;

/** The last snapshot of each minute that has ended. A pool keeps these for an hour. */
function lastOfEachMinute(names: readonly string[]): Snapshot[] {
  const minutes = Map.groupBy(sortedSnapshots(names), ({ time }) => endOfMinute(time));
  return [...minutes.values()].slice(0, -1).map((snapshots) => snapshots.at(-1)!);
}

test("a standby", { skip: await standbySkipReason() }, async (t) => {
  await using lab = await Lab.up(4, { drives: [1, 2, 3] });
  const cluster = new StandbyCluster(lab);
  const { servers } = cluster;
  const steps = new Steps();

  steps.setup("one line gives WordPress a standby", async (t) => {
    await cluster.create();
    t.match(await cluster.deploy("1G"), { code: 0 });
    await cluster.startPosting();
    const { name } = await cluster.settled();
    const survives = new RegExp(
      `${name} +survives; restarts db.blog, wordpress.blog elsewhere +the last seconds`,
    );
    await until("the project survives", async () =>
      survives.test(await cluster.agent("project status blog")),
    );
  });

  steps.add("the route of promote matches the OpenAPI document", async (t) => {
    await checkPromoteRoute(t, cluster.server, "db.blog/data");
  });

  steps.add("a drill proves the standby, and the site notices nothing", async (t) => {
    const primary = await cluster.settled();
    const startedAt = await databaseStart(primary);
    t.match(
      await cluster.agent("project drill blog"),
      /db.blog is healthy on h\d\n(.*\n)*The drill of blog has passed/,
    );
    t.match(await cluster.agent("project status blog"), "Last drill: passed in ");
    t.same(
      [(await cluster.json("project list")).projects.map(({ name }) => name), await databaseStart(primary)],
      [["blog"], startedAt],
    );
    t.same(await cluster.check(t), []);
  });

  steps.add("a power cut", async (t) => {
    const primary = await cluster.settled();
    const standbyName = (await cluster.volume()).standby.host;
    const standby = servers.find(({ name }) => name === standbyName)!;
    const kept = await until(
      "the standby keeps a snapshot",
      () => {
        const snapshots = lastOfEachMinute(snapshotsOn(standby));
        return snapshots.length > 0 && snapshots;
      },
      slowly,
    );
    await until("every answered write is on both hosts", async () =>
      /^Answered writes: every POST/m.test(await cluster.agent("project status blog")),
    );
    await primary.cutPower();
    t.not(await cluster.settled(), primary);
    const lost = await cluster.check(t);
    // On a busy machine, the standby may have fallen behind since.
    const { hasAnsweredWrites, lostSince } = (await cluster.volume()).standby.lastFailover;
    t.same(
      lost.filter(({ endedAt }) => hasAnsweredWrites || endedAt < lostSince),
      [],
      `no post is lost that the failover has promised (answered writes: ${hasAnsweredWrites})`,
    );
    t.match(await cluster.agent("volume status db.blog/data"), `failed over from ${primary.name} to `);
    const { snapshots } = (await cluster.volume()).standby;
    t.same(
      kept.filter(({ time }) => !snapshots.includes(time)),
      [],
      "the new primary has the earlier snapshots",
    );
    await primary.boot();
    await hostsAre(cluster.server, { h1: "up", h2: "up", h3: "up" });
    const [copy] = (await cluster.volume("wordpress.blog/site")).copies;
    t.match(copy, { host: primary.name, cause: "failover" });
    t.match(
      await cluster.agent("volume export wordpress.blog/site - --copy 1 | tar -t"),
      "post1",
      "the old data is kept",
    );
    t.match(await cluster.agent("volume export wordpress.blog/site - --at 0s | tar -t"), "wp-config.php");
  });

  steps.add("a partition", async (t) => {
    const primary = await cluster.settled();
    await primary.cableOff();
    t.not(await cluster.settled(), primary);
    const group = "$(systemctl show --value -p ControlGroup 'db.blog@*')";
    t.match(
      await primary.must(`cat "/sys/fs/cgroup${group}/cgroup.events"`),
      "frozen 1",
      "the old database is frozen",
    );
    await primary.cableOn();
    await until("it has been killed", async () => !(await primary.must("podman ps")).includes("argosy-db"));
    await hostsAre(cluster.server, { h1: "up", h2: "up", h3: "up" });
    await cluster.check(t);
  });

  steps.add("a disk that hangs", async (t) => {
    const primary = await cluster.settled();
    cluster.hung = primary;
    await primary.drive.hang();
    await cluster.volumesLeave(primary);
    t.not(await cluster.settled(), primary);
    await cluster.check(t);
    await primary.cutPower();
    await primary.boot();
    await hostsAre(cluster.server, { h1: "up", h2: "up", h3: "up" });
    cluster.hung = undefined;
    await cluster.agent(`machine undrain ${primary.name}`);
    await until(
      "the period of lost writes has ended",
      async () => (await cluster.volume()).standby.lastFailover.lostUntil,
      slowly,
    );
  });

  steps.add("a shutdown loses nothing", async (t) => {
    const primary = await cluster.settled();
    const { lastFailover } = (await cluster.volume()).standby;
    await primary.exec("systemctl poweroff --no-block");
    await cluster.volumesLeave(primary);
    await primary.powerOff();
    await primary.boot();
    await cluster.settled();
    t.same((await cluster.volume()).standby.lastFailover, lastFailover);
    await cluster.check(t);
  });

  steps.add("a full volume recovers, and grows without a restart", async (t) => {
    const primary = await cluster.settled();
    const isLow = async () =>
      (await cluster.volume()).problems.some((text) => text.includes("over 90% full"));
    const isFull = async () => {
      await cluster.inWordPress("cat /dev/zero >>wp-content/uploads/filler; sync; true");
      return (await cluster.volume()).standby.sizeBytes > 2 ** 30 && isLow();
    };
    await until("the pool has grown, and the space is a problem", isFull, { ...slowly, everyMs: 3000 });
    await cluster.inWordPress("rm wp-content/uploads/filler");
    await until("the space has returned", async () => !(await isLow()), slowly);
    t.equal(await cluster.settled(), primary, "a full pool is no fault of its host");
    const units = async () => (await cluster.json("service status db.blog")).replicas.map(({ unit }) => unit);
    const before = await units();
    const larger = Math.ceil((await cluster.volume()).standby.sizeBytes / 2 ** 20) + 100;
    t.match(await cluster.deploy(`${larger}M`), { code: 0 });
    await until(
      "the pool has grown",
      async () => (await cluster.volume()).standby.sizeBytes === larger * 2 ** 20,
      slowly,
    );
    t.same(await units(), before);
    await cluster.check(t);
  });

  steps.add("a snapshot undoes a DELETE", async (t) => {
    await cluster.settled();
    // A deploy takes a snapshot, so the test need not wait for the next minute.
    t.match(await cluster.deploy(`${(await cluster.volume()).standby.sizeBytes / 2 ** 20 + 10}M`), {
      code: 0,
    });
    const at = new Date().toISOString();
    const before = Date.now() - 60_000;
    await until("that second has ended", () => Date.now() > Date.parse(at) + 1000);
    await cluster.sql("delete from wp_posts where post_type = 'post'");
    const output = await cluster.agent(`volume restore db.blog/data --at ${at}`);
    const time = Date.parse(/using the snapshot of (\S+)/.exec(output)![1]);
    t.ok(time > before, output);
    cluster.gaps.push([time, Date.now()]);
    const { points } = await cluster.json("volume restore-points db.blog/data");
    t.match(
      points.findLast(({ kind }) => kind === "kept copy"),
      { sizeBytes: Number, ownBytes: Number, flags: /^--copy/ },
    );
    await cluster.settled();
    await cluster.check(t);
  });

  steps.add("a backup reads a snapshot, and is restored into the pool", async (t) => {
    await cluster.settled();
    cluster.server.write("/root/password", "secret");
    await cluster.server.must(`mkdir ${sharedPath}/backups`);
    await cluster.agent("recovery-key");
    await cluster.agent(`backup setup ${sharedPath}/backups --password-file password`);
    useCheapKeys(`${cluster.server.root}${sharedPath}/backups`, "secret");
    const startedAt = Date.now();
    await cluster.agent("volume backup db.blog/data");
    t.match(
      (await cluster.json("backup status")).subjects.find(({ id }) => id === "db.blog/data"),
      { method: "snapshot", pauseMs: 0 },
    );
    await cluster.agent("volume restore db.blog/data");
    cluster.gaps.push([startedAt, Date.now()]);
    await cluster.settled();
    await cluster.check(t);
  });

  steps.add("removing the project deletes its pools", async () => {
    await cluster.agent("project remove blog --volumes --confirm blog");
    await until(
      "no pool is left",
      () => servers.every(({ root }) => !existsSync(`${root}/var/lib/argosy-volumes/.standby/blog.img`)),
      slowly,
    );
  });

  steps.add("a standby that fits on no host is refused", async (t) => {
    t.match(await cluster.deploy("1T", "shop"), {
      code: 1,
      stderr: /needs 1.* TiB of disk space.*nothing was changed/,
    });
  });

  await steps.run(t);
});
