/**
 * examples/wordpress with a standby, on three servers whose drives lose unsynced writes. A client outside the cluster uploads and posts
 * throughout, and every step checks what it was told against the database and the files.
 * Release 0.5.0 creates the cluster, the standby and a deployer's project, and the hosts are upgraded first.
 */

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { isDeepStrictEqual } from "node:util";
import tap, { type Test, test } from "tap";
import type { OperationSummary } from "../../src/apps/operations/core/records.ts";
import { isSnapshotName, type Snapshot, sortedSnapshots } from "../../src/apps/replicas/core/pool-layout.ts";
import { builtVersion, writeNextRelease } from "../support/next-release.ts";
import { poolSkipReason } from "../support/pools.ts";
import { useCheapKeys } from "../support/restic-key.ts";
import { release, releasedCommits } from "../upgrade/releases.ts";
import { executable, skipReason } from "./cluster.ts";
import { sharedPath } from "./host-script.ts";
import { type Host, Lab, until } from "./hosts.ts";
import { imagesSkipReason, installImages } from "./images.ts";
import { attempt, call, hostsAre, run } from "./secured-hosts.ts";
import { Steps } from "./steps.ts";
import { checkPromoteRoute } from "./volume-routes.ts";

tap.setTimeout(2_400_000);

const example = readFileSync(new URL("../../examples/wordpress/compose.yaml", import.meta.url), "utf8");
const client = fileURLToPath(new URL("./standby-client.ts", import.meta.url));
const log = `${sharedPath}/posts.log`;
const slowly = { withinMs: 300_000, everyMs: 1000 };

const noLab =
  (await skipReason()) ??
  (await imagesSkipReason()) ??
  poolSkipReason() ??
  (!["/usr/sbin/haproxy", "/usr/bin/restic"].every(existsSync) && "needs the packages haproxy and restic");
const released = noLab ? { executable: "", skip: noLab } : await release(releasedCommits.standby);

/** The deploy of `after.yaml` stays in progress until the volume has an index.php, as a snapshot of WordPress does. */
const previewFiles = {
  Dockerfile: "FROM scratch\nCOPY busybox /\n",
  "before.yaml": `services:
  idle:
    build: .
    command: /busybox sleep 1d
    init: true
    mem_limit: 64m
    x-argosy: { HealthyFor: 200ms, DrainFor: 0 }`,
  "after.yaml": `services:
  web:
    build: .
    command: /busybox httpd -f -p 8080 -h /site
    init: true
    mem_limit: 64m
    volumes: ["site:/site"]
    x-argosy: { Health: http 8080 /index.php, HealthStartPeriod: 1h, HealthyFor: 200ms, DrainFor: 0 }
volumes: { site: {} }`,
};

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

test("a standby", { skip: released.skip }, async (t) => {
  await using lab = await Lab.up(4, { drives: [1, 2, 3] });
  const [h1, h2, h3, outside] = lab.hosts;
  const servers = [h1, h2, h3];
  const steps = new Steps();
  /** The host that commands run on. */
  let desk = h1;
  /** The executable that runs them. */
  let cli = released.executable;
  const agent = (words: string) => run(desk, `${cli} ${words}`);
  /** A lab host has no cgroups to give to the containers of a build. */
  const asDeployer = (words: string) =>
    run(h1, `BUILDAH_ISOLATION=chroot AGENT_CREDENTIALS=ci.credentials ${cli} ${words}`);
  const json = async (words: string) => JSON.parse(await agent(`${words} -o json`));
  const named = (name: string) => servers.find((host) => host.name === name)!;
  const volume = async (id = "db.blog/data") => (await json("volume list")).find((each) => each.id === id);
  const inReplica = (service: string, script: string) => run(desk, `agent exec ${service} -- sh`, script);
  /** The last column of each row. */
  const sql = (...queries: string[]) =>
    run(
      desk,
      "agent exec wordpress.blog -- php",
      `<?php $db = new mysqli("db", "wordpress", rtrim(file_get_contents("/run/secrets/db-password")), "wordpress");
      foreach (${JSON.stringify(queries)} as $query)
        if (($rows = $db->query($query)) !== true) foreach ($rows->fetch_all() as $row) echo end($row), "\n";`,
    );
  const posts = () =>
    outside
      .read(log)
      .split("\n")
      .flatMap((line) => (line ? JSON.parse(line) : []));

  function deploy(line: string, project = "blog", flags = "") {
    desk.write("/root/compose.yaml", `${line}\n${example}`);
    return attempt(desk, `DOMAIN=${project}.internal ${cli} deploy -p ${project} ${flags} compose.yaml`);
  }

  const operations = async (): Promise<OperationSummary[]> => (await json("operation list")).operations;

  /** The events that the store keeps, without the routine ones. */
  async function timeline() {
    const lines = (await agent("events --since 1d -o json")).split("\n");
    return lines.map((line) => JSON.parse(line)).filter(({ kind }) => kind);
  }

  /** What 0.5.0 had stored when the upgrade began. */
  let old: { snapshots: Snapshot[]; operations: OperationSummary[]; events: object[] };

  let hung: Host | undefined;

  /** Waits until the client is served again, and the standby has what it wrote. Returns the volumes' host, which then runs no commands. */
  async function settled(): Promise<Host> {
    const since = Date.now();
    await until("the client posts", () => posts().at(-1)?.startedAt > since, slowly);
    const isCurrent = async () => {
      const { standby, state, host } = await volume();
      return standby?.state === "current" && state === "in use" && named(host);
    };
    const primary = await until("the standby is current", () => isCurrent().catch(() => false), slowly);
    desk = servers.find((host) => host !== primary && host !== hung && host.on)!;
    return primary;
  }

  const hasLeft = ({ name }: Host) =>
    until(
      `the volumes have left ${name}`,
      () =>
        volume().then(
          ({ host }) => host !== name,
          () => false,
        ),
      slowly,
    );

  /** The periods whose writes may be missing. */
  const gaps: [from: number, to: number][] = [];

  /** Returns the posts that are lost. */
  async function check(t: Test) {
    const acknowledged = posts();
    const { lastFailover } = (await volume()).standby ?? {};
    if (lastFailover) gaps.push([lastFailover.lostSince, lastFailover.lostUntil ?? lastFailover.time]);
    const result = await sql(
      "check table wp_posts, wp_postmeta",
      "select post_title from wp_posts where post_type = 'post'",
    );
    const files = await inReplica(
      "wordpress.blog",
      "for file in wp-content/uploads/*/*/post*.txt; do read -r title <$file; echo $title; done",
    );
    const [titles, contents] = [result.split("\n").filter((line) => /^post\d/.test(line)), files.split("\n")];
    t.equal(result.match(/^OK$/gm)?.length, 2, "the tables pass their check");
    t.same(
      titles.filter((title) => !contents.includes(title)),
      [],
      `each of ${titles.length} posts has its file`,
    );
    const lost = acknowledged.filter(({ title }) => !titles.includes(title));
    t.same(
      lost.filter(({ startedAt, endedAt }) => !gaps.some(([from, to]) => endedAt >= from && startedAt <= to)),
      [],
      `${lost.length} of ${acknowledged.length} posts are lost, all in a period that the status has named`,
    );
    return lost;
  }

  steps.setup("0.5.0 forms the cluster", async () => {
    await installImages(servers, ["mariadb", "wordpress"]);
    for (const host of servers) {
      await host.must("rm -f /etc/resolv.conf; echo nameserver 127.0.0.53 >/etc/resolv.conf");
      host.write(
        "/etc/containers/registries.conf.d/lab.conf",
        '[[registry]]\nlocation = "docker.io"\nblocked = true\n',
      );
      await host.drive.flush();
    }
    await agent("init");
    for (const host of [h2, h3]) await run(host, `${cli} join ${await agent("token create --role server")}`);
    for (const name of ["db-password", "db-root-password"])
      await run(desk, `${cli} secret create ${name}`, "secret");
  });

  steps.setup("one line gives WordPress a standby", async (t) => {
    t.match(await deploy("x-argosy: { Standby: 1G }"), { code: 0 });
    const form = "weblog_title=Harbour&user_name=a&admin_password=b&admin_password2=b&admin_email=a@b.test";
    const install = `curl -sSk --noproxy '*' --resolve blog.internal:443:${h1.ip} 'https://blog.internal/wp-admin/install.php?step=2' -d '${form}'`;
    await until(
      "WordPress installs",
      async () => /Success!|Already Installed/.test((await attempt(outside, install)).stdout),
      slowly,
    );
    outside.write(log, "");
    outside.spawn(
      [process.execPath, client, log, "1500", ...servers.map(({ ip }) => ip)],
      outside.consolePath,
    );
  });

  steps.setup("a deployer with a budget starts a deploy", async () => {
    await run(h1, "mkdir preview; cp /bin/busybox preview");
    for (const [name, text] of Object.entries(previewFiles)) h1.write(`/root/preview/${name}`, text);
    await run(
      h1,
      `${cli} credentials create ci --role deployer --project preview --max-replicas 2 --max-memory 256M`,
    );
    await asDeployer("deploy --build preview/before.yaml");
    await asDeployer("deploy --build --prune --detach preview/after.yaml");
    await until(
      "the replica responds to its check",
      async () => (await agent("service status web.preview")).includes("returned 404"),
      slowly,
    );
    await until(
      "the timeline has the deploy",
      async () => (await timeline()).some(({ service }) => service === "web.preview"),
      slowly,
    );
  });

  steps.setup("the upgrade from 0.5.0 keeps the database running, and the standby's snapshots", async (t) => {
    const primary = await settled();
    const standby = named((await volume()).standby.host);
    await until(
      "the standby keeps a snapshot with a post",
      () => lastOfEachMinute(snapshotsOn(standby)).some(({ time }) => time > posts()[0].endedAt),
      slowly,
    );
    old = {
      snapshots: lastOfEachMinute(snapshotsOn(standby)),
      operations: await operations(),
      events: await timeline(),
    };
    const hosts = async () => (await call(desk, "/argosy/v1/hosts")).hosts;
    const startedAt = await databaseStart(primary);
    t.match(await hosts(), Array(3).fill({ version: "0.5.0" }));

    await agent(`upgrade ${executable} --timeout 5m`);
    cli = executable;

    t.match(await hosts(), Array(3).fill({ version: builtVersion }));
    t.equal(await settled(), primary);
    t.equal((await volume()).standby.host, standby.name);
    t.equal(await databaseStart(primary), startedAt, "the database has not stopped");
    t.same(lastOfEachMinute(snapshotsOn(standby)).slice(0, old.snapshots.length), old.snapshots);
    const survives = new RegExp(
      `${primary.name} +survives; restarts db.blog, wordpress.blog elsewhere +the last seconds`,
    );
    await until(
      "the project survives",
      async () => survives.test(await agent("project status blog")),
      slowly,
    );
    await check(t);
  });

  steps.setup("the operations of 0.5.0 stay listed, and its deploy ends", async (t) => {
    const [running, ...finished] = old.operations;
    const services = async () => (await json("service list -p preview")).services.map(({ name }) => name);
    t.match(running, { kind: "deploy", project: "preview", state: "running" });
    t.same(
      finished.map(({ project, state }) => `${project} ${state}`),
      ["preview succeeded", "blog succeeded"],
    );
    const [continued, ...listed] = await operations();
    t.same(listed, finished);
    t.match(continued, { id: running.id, user: running.user, state: "running" });
    t.same(await services(), ["idle.preview", "web.preview"]);

    await asDeployer("exec -n web -- /busybox touch /site/index.php");
    await asDeployer(`operation follow ${running.id}`);
    t.match(await json(`operation status ${running.id}`), { state: "succeeded" });
    await until("the deploy has pruned", async () => (await services()).join() === "web.preview", slowly);
  });

  steps.setup("the budget of 0.5.0 is enforced", async (t) => {
    await t.rejects(
      asDeployer("service scale web 3"),
      /budget of these credentials is 2 replicas for preview/,
    );
    await run(h1, "sed -i s/64m/1g/ preview/after.yaml");
    await t.rejects(
      asDeployer("deploy preview/after.yaml"),
      /budget of these credentials is 256 MiB of memory/,
    );
  });

  steps.setup("the timeline of 0.5.0 is read", async (t) => {
    const events = await timeline();
    t.same(
      old.events.filter((event) => !events.some((each) => isDeepStrictEqual(each, event))),
      [],
      `none of ${old.events.length} events is missing or changed`,
    );
  });

  steps.setup("a snapshot of 0.5.0 fills the volume of another project", async (t) => {
    const { time } = old.snapshots.at(-1)!;
    const at = new Date(endOfMinute(time)).toISOString();
    await agent(`volume restore web.preview/site --from wordpress.blog/site --at ${at}`);
    const files = await agent("volume export web.preview/site - | tar -t");
    const earlier = posts().filter(({ endedAt }) => endedAt < time);
    t.same(
      earlier.filter(({ title }) => !files.includes(`/${title}.txt`)),
      [],
      `it has the files of ${earlier.length} earlier posts`,
    );
    t.notMatch(files, `/${posts().at(-1).title}.txt`);
    await agent("project remove preview --volumes --confirm preview");
  });

  steps.add("the route of promote matches the OpenAPI document", async (t) => {
    await settled();
    await checkPromoteRoute(t, desk, "db.blog/data");
  });

  steps.add("a drill proves the standby, and the site notices nothing", async (t) => {
    const primary = await settled();
    const startedAt = await databaseStart(primary);
    t.match(
      await agent("project drill blog"),
      /db.blog is healthy on h\d\n(.*\n)*The drill of blog has passed/,
    );
    t.match(await agent("project status blog"), "Last drill: passed in ");
    t.same(
      [(await json("project list")).projects.map(({ name }) => name), await databaseStart(primary)],
      [["blog"], startedAt],
    );
    t.same(await check(t), []);
  });

  steps.add("a power cut", async (t) => {
    const primary = await settled();
    await primary.cutPower();
    const cutAt = Date.now();
    t.not(await settled(), primary);
    const lost = await check(t);
    t.same(
      lost.filter(({ endedAt }) => endedAt < cutAt - 10_000),
      [],
      "only the last 10 s may be lost",
    );
    t.match(await agent("volume status db.blog/data"), `failed over from ${primary.name} to `);
    const { snapshots } = (await volume()).standby;
    t.same(
      old.snapshots.filter(({ time }) => !snapshots.includes(time)),
      [],
      "the new primary has the snapshots of 0.5.0",
    );
    await primary.boot();
    await hostsAre(desk, { h1: "up", h2: "up", h3: "up" });
    const [copy] = (await volume("wordpress.blog/site")).copies;
    t.match(copy, { host: primary.name, cause: "failover" });
    t.match(
      await agent("volume export wordpress.blog/site - --copy 1 | tar -t"),
      "post1",
      "the old data is kept",
    );
  });

  steps.add("a partition", async (t) => {
    const primary = await settled();
    await primary.cableOff();
    t.not(await settled(), primary);
    t.notMatch(await primary.must("podman ps"), "argosy-db", "the fence has stopped the old database");
    await primary.cableOn();
    await hostsAre(desk, { h1: "up", h2: "up", h3: "up" });
    await check(t);
  });

  steps.add("a disk that hangs", async (t) => {
    const primary = await settled();
    hung = primary;
    await primary.drive.hang();
    await hasLeft(primary);
    t.not(await settled(), primary);
    await check(t);
    await primary.cutPower();
    await primary.boot();
    await hostsAre(desk, { h1: "up", h2: "up", h3: "up" });
    hung = undefined;
    await agent(`machine undrain ${primary.name}`);
  });

  steps.add("a drain and a shutdown lose nothing", async (t) => {
    const first = await settled();
    await agent(`machine drain ${first.name} --wait`);
    await hasLeft(first);
    await agent(`machine undrain ${first.name}`);
    const second = await settled();
    const { lastFailover } = (await volume()).standby;
    await second.exec("systemctl poweroff --no-block");
    await hasLeft(second);
    await second.powerOff();
    await second.boot();
    await settled();
    t.same((await volume()).standby.lastFailover, lastFailover);
    await check(t);
  });

  steps.add("a full volume recovers, and grows without a restart", async (t) => {
    const primary = await settled();
    const isLow = async () => (await volume()).problems.some((text) => text.includes("over 90% full"));
    const isFull = async () => {
      await inReplica("wordpress.blog", "cat /dev/zero >>wp-content/uploads/filler; sync; true");
      return (await volume()).standby.sizeBytes > 2 ** 30 && isLow();
    };
    await until("the pool has grown, and the space is a problem", isFull, slowly);
    await inReplica("wordpress.blog", "rm wp-content/uploads/filler");
    await until("the space has returned", async () => !(await isLow()), slowly);
    t.equal(await settled(), primary, "a full pool is no fault of its host");
    const units = async () => (await json("service status db.blog")).replicas.map(({ unit }) => unit);
    const before = await units();
    const larger = Math.ceil((await volume()).standby.sizeBytes / 2 ** 20) + 100;
    t.match(await deploy(`x-argosy: { Standby: ${larger}M }`), { code: 0 });
    await until(
      "the pool has grown",
      async () => (await volume()).standby.sizeBytes === larger * 2 ** 20,
      slowly,
    );
    t.same(await units(), before);
    await check(t);
  });

  steps.add("an upgrade to the next release", async (t) => {
    const primary = await settled();
    const before = await databaseStart(primary);
    writeNextRelease(`${desk.root}/tmp/next`);
    await agent("upgrade /tmp/next");
    t.equal(await settled(), primary);
    t.equal(await databaseStart(primary), before, "the database has not stopped");
    await check(t);
  });

  steps.add("a snapshot undoes a DELETE", async (t) => {
    await settled();
    // A deploy takes a snapshot, so the test need not wait for the next minute.
    t.match(await deploy(`x-argosy: { Standby: ${(await volume()).standby.sizeBytes / 2 ** 20 + 10}M }`), {
      code: 0,
    });
    const at = new Date().toISOString();
    const before = Date.now() - 60_000;
    await until("that second has ended", () => Date.now() > Date.parse(at) + 1000);
    await sql("delete from wp_posts where post_type = 'post'");
    const output = await agent(`volume restore db.blog/data --at ${at}`);
    const time = Date.parse(/using the snapshot of (\S+)/.exec(output)![1]);
    t.ok(time > before, output);
    gaps.push([time, Date.now()]);
    const { points } = await json("volume restore-points db.blog/data");
    t.match(
      points.findLast(({ kind }) => kind === "kept copy"),
      { sizeBytes: Number, ownBytes: Number, flags: /^--copy/ },
    );
    await settled();
    await check(t);
  });

  steps.add("a backup reads a snapshot, and is restored into the pool", async (t) => {
    await settled();
    desk.write("/root/password", "secret");
    await desk.must(`mkdir ${sharedPath}/backups`);
    await agent(`backup setup ${sharedPath}/backups --password-file password`);
    useCheapKeys(`${desk.root}${sharedPath}/backups`, "secret");
    const startedAt = Date.now();
    await agent("volume backup db.blog/data");
    t.match(
      (await json("backup status")).subjects.find(({ id }) => id === "db.blog/data"),
      { method: "snapshot", pauseMs: 0 },
    );
    await agent("volume restore db.blog/data");
    gaps.push([startedAt, Date.now()]);
    await settled();
    await check(t);
  });

  steps.add("removing and adding the line keep the data", async (t) => {
    await settled();
    const arePooled = (wanted: boolean) => async () =>
      (await json("volume list")).every(
        ({ standby, state }) => Boolean(standby) === wanted && state === "in use",
      );
    t.match(await deploy(""), { code: 0 });
    await until("the volumes have left the pool", arePooled(false), slowly);
    t.match(
      await agent("project status blog"),
      /down until the host returns.*\n(.*\n)*.*add x-argosy: \{ Standby/,
    );
    const { code, stdout, stderr } = await deploy("x-argosy: { Standby: 1G }");
    t.equal(code, 0, stderr);
    t.match(stdout + stderr, "a failover can lose the last seconds of writes");
    await until("the volumes are in the pool", arePooled(true), slowly);
    await settled();
    await check(t);
  });

  steps.add("removing the project deletes its pools", async () => {
    await agent("project remove blog --volumes --confirm blog");
    await until(
      "no pool is left",
      () => servers.every(({ root }) => !existsSync(`${root}/var/lib/argosy-volumes/.standby/blog.img`)),
      slowly,
    );
  });

  steps.add("a standby that fits on no host is refused", async (t) => {
    t.match(await deploy("x-argosy: { Standby: 1T }", "shop"), {
      code: 1,
      stderr: /needs 1.* TiB of disk space.*nothing was changed/,
    });
  });

  await steps.run(t);
});
