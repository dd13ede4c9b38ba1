/**
 * PostgreSQL under Patroni keeps every acknowledged row through power losses, a partition and maintenance, with Argosy's default timings and
 * the commands of docs/guide/high-availability.md. The pauses are printed but not checked; test/bench/availability.ts measures them.
 * The cluster and the database are created by release 0.4.0 and its example, and are upgraded first.
 */
import tap, { type Test, test } from "tap";
import { builtVersion } from "../support/next-release.ts";
import { useCheapKeys } from "../support/restic-key.ts";
import { until } from "../support/until.ts";
import { release, releasedCommits } from "../upgrade/releases.ts";
import { executable } from "./cluster.ts";
import { commandsOf, FailoverCluster, failoverSkipReason } from "./failover-cluster.ts";
import { sharedPath } from "./host-script.ts";
import { Lab } from "./hosts.ts";
import { imagesSkipReason } from "./images.ts";
import { call, passesChecks } from "./secured-hosts.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(2_400_000);

const repository = `${sharedPath}/backups`;
const access = `${repository} --password-file ${sharedPath}/restic.txt`;

const noLab = (await failoverSkipReason()) ?? (await imagesSkipReason("debian-13"));
const released = noLab ? { executable: "", skip: noLab } : await release(releasedCommits.failover);

const deployerProject = `mkdir preview; cp /bin/busybox preview
printf 'FROM scratch\\nCOPY busybox /\\n' >preview/Dockerfile
echo 'services: { idle: { build: ., command: /busybox sleep 1d, init: true, x-argosy: { HealthyFor: 200ms, DrainFor: 0 } } }' >preview/compose.yaml`;
const asDeployer = "AGENT_CREDENTIALS=ci.credentials agent";

test("failover", { skip: released.skip }, async (t) => {
  await using lab = await Lab.up(4, { drives: [1, 2, 3] });
  const cluster = new FailoverCluster(lab);
  const { servers } = cluster;
  const steps = new Steps();
  let backedUp: ReturnType<FailoverCluster["acknowledged"]> = [];

  const survives = async (t: Test, what: string, event: () => Promise<unknown>): Promise<void> => {
    const since = Date.now();
    await event();
    await cluster.recovered();
    await cluster.checkRows();
    t.pass(`${what}: no row is lost, and writes paused for ${cluster.writePause(since).ms} ms`);
  };

  steps.setup("0.4.0 runs its example behind one address, and a deployer's project", async () => {
    cluster.executable = released.executable;
    await cluster.create("debian", "debian-13");
    await cluster.deploy({ commit: releasedCommits.failover, writeEveryMs: 500 });
    await cluster.shell(`${deployerProject}
      agent credentials create ci --role deployer --project preview
      ${asDeployer} deploy --build preview/compose.yaml`);
  });

  steps.setup("the cluster is upgraded", async (t) => {
    const list = "pgrep -xa conmon | grep -v -e --exec | cut -d' ' -f1; pgrep -ox haproxy";
    const processes = () => Promise.all(servers.map((host) => host.must(list)));
    await until(
      "only the six replicas and the three proxies run",
      async () => (await processes()).join("").match(/\d+/g).length === 9,
      { everyMs: 500 },
    );
    const state = async () => ({
      processes: await processes(),
      members: (await cluster.replicas("db.shop")).map(({ slot, host }) => ({ slot, host })),
      primary: (await cluster.primary()).name,
    });
    const hosts = async () => (await call(cluster.server, "/argosy/v1/hosts")).hosts;
    const before = await state();
    t.match(await hosts(), Array(3).fill({ version: "0.4.0" }));
    await survives(t, "upgrade", () => cluster.shell(`agent upgrade ${executable} --timeout 5m`));
    // 0.4.0 did not sync its files and images.
    await cluster.flush();
    t.match(await hosts(), Array(3).fill({ version: builtVersion }));
    t.same(await state(), before, "nothing restarts, and the slots and the primary stay");

    await t.resolves(
      cluster.shell(`sed -i s/1d/2d/ preview/compose.yaml; ${asDeployer} deploy preview/compose.yaml`),
      "the deployer's client, credentials and image still work",
    );
    cluster.executable = executable;
    await t.rejects(cluster.shell(`${asDeployer} service restart db.shop`), /not found in preview/);
    await cluster.shell(`${asDeployer} service scale idle.preview 0`);
  });

  steps.setup("the current example takes over the volumes, one member at a time", async (t) => {
    // A member that copied the database again would lose this file, because pg_basebackup skips the prefix.
    const marker = "/var/lib/postgresql/data/pgsql_tmp.marker";
    const inMembers = (script: string): Promise<string[]> =>
      Promise.all(
        servers.map(async (host) =>
          (await host.must(`nsenter -m -r -t $(pgrep -ox postgres) /bin/sh -c '${script}'`)).trim(),
        ),
      );
    const versions = async (): Promise<string[] | null> =>
      (await cluster.shell("agent get --prefix /_argosy/store/db.shop/db/members/")).match(
        /(?<="version":")\d+/g,
      );
    await cluster.sql(
      "CREATE TABLE words AS SELECT chr(n) word FROM generate_series(1, 20000) n; CREATE INDEX ON words (word)",
    );
    await inMembers(`echo kept >${marker}`);
    t.same(await versions(), ["3", "3", "3"]);
    await cluster.writeExample();
    // A rollout takes over a minute, so this one carries the guide's change of the configuration too.
    await cluster.shell(commandsOf("Change the configuration").split("\n")[0]!);
    await survives(t, "Patroni 4", () => cluster.shell(commandsOf("Update the image")));
    t.same(await versions(), ["4", "4", "4"]);
    t.equal(await cluster.sql("SHOW shared_buffers"), "256MB");
    t.same(await inMembers(`cat ${marker}`), ["kept", "kept", "kept"]);
    t.equal(
      await cluster.sql("SELECT count(*) FROM pg_database WHERE datcollversion IS NOT NULL"),
      "0",
      "no database depends on a version of glibc's collations",
    );
    await passesChecks(...servers);
  });

  steps.add("another major version of PostgreSQL does not start on the volume", (t) =>
    t.rejects(
      cluster.shell("agent exec -n db.shop -- env POSTGRES_VERSION=17 entrypoint true"),
      /the volume has data of PostgreSQL 15, but the image has 17/,
    ),
  );

  steps.add("Patroni notices that a member has a new address", async (t) => {
    const script = `import socket, patroni.dcs.etcd3
resolver = patroni.dcs.etcd.DnsCachingResolver()
for address in "old", "new":
    socket.getaddrinfo = lambda *_: address
    print(resolver.resolve("db-1", 8008))`;
    t.equal(await cluster.shell(`agent exec -n db.shop -- python3 -c '${script}'`), "old\nnew");
  });

  steps.add("a member discards an interrupted copy of the database", async (t) => {
    const script = `mkdir -p /tmp/copy/data.partial/base; export PGPASSWORD=$(cat /run/secrets/db-admin-password)
      copy-database --datadir=/tmp/copy/data --connstring="host=localhost user=replicator"
      ls -d /tmp/copy/* /tmp/copy/*/global/pg_control; rm -r /tmp/copy`;
    t.equal(
      await cluster.shell(`agent exec -n db.shop -- sh -ec '${script}'`),
      "/tmp/copy/data\n/tmp/copy/data/global/pg_control",
    );
  });

  steps.add("a dump of another database loads", async (t) => {
    await cluster.shell(`agent exec -n db -- psql -c 'CREATE USER notes' -c 'CREATE DATABASE notes OWNER notes' \
      -c '\\c notes notes' -c 'CREATE TABLE notes AS SELECT 42'`);
    await cluster.shell(commandsOf("Move from a single PostgreSQL").replace("db.notes", "db.shop"));
    t.equal(await cluster.sql("TABLE notes"), "42");
  });

  steps.add("the host that is leader, holder and primary is drained", async (t) => {
    const { name } = await cluster.concentrate();
    await survives(t, name, async () => {
      const [drain, undrain] = commandsOf("Maintain a host").replaceAll("h2", name).split("\n");
      await cluster.shell(drain!);
      await cluster.writes();
      t.not((await cluster.primary()).name, name);
      t.not((await cluster.holder()).name, name);
      await cluster.shell(undrain!);
    });
  });

  steps.add("the host that is leader, holder and primary loses power", async (t) => {
    const host = await cluster.concentrate();
    await survives(t, host.name, async () => {
      await host.cutPower();
      await cluster.writes();
      await host.boot();
    });
  });

  steps.add("the primary returns from a snapshot while it still has the lock", async (t) => {
    const host = await cluster.primary();
    const copy = await host.drive.save();
    await cluster.writes();
    const key = btoa("/_argosy/store/db.shop/db/leader");
    const [{ value }] = (await call(cluster.server, "/v3/kv/range", { key })).kvs;
    await survives(t, "snapshot", async () => {
      // Without a lease, the lock outlasts a slow boot. A running Patroni would attach its lease again.
      await host.must("pkill -STOP -x patroni");
      await call(cluster.server, "/v3/kv/put", { key, value });
      await host.bootFrom(copy);
      await cluster.writes();
    });
    t.not((await cluster.primary()).name, host.name);
  });

  steps.add("the primary is cut off", (t) =>
    survives(t, "partition", async () => {
      const number = servers.indexOf(await cluster.primary()) + 1;
      // The client still reaches it, so a row that it acknowledged alone would be missed.
      for (const other of [1, 2, 3]) if (other !== number) await lab.cut(number, other);
      await cluster.writes();
      // The former primary is still trying to renew its lock, and Patroni 3.0.2 would overwrite its successor's.
      await lab.heal();
    }),
  );

  const backup = steps.add("a standby's host is lost for good, and its slot starts empty", async (t) => {
    const primary = await cluster.primary();
    const host = servers.findLast((each) => each !== primary)!;
    const { slot } = (await cluster.replicas("db.shop")).find((replica) => replica.host === host.name)!;
    await cluster.shell(`cd ${sharedPath}; mkdir backups; echo secret >restic.txt
      agent recovery-key >recovery.key; agent backup setup ${access}`);
    useCheapKeys(cluster.server.root + repository, "secret");
    await survives(t, host.name, async () => {
      await host.cutPower();
      await cluster.writes();
      backedUp = cluster.acknowledged();
      await cluster.shell(commandsOf("Back up"));
      const backups = JSON.parse(await cluster.shell("agent backup list -o json"));
      const dumps = backups.filter(({ kind }) => kind === "dump").map(({ snapshot }) => snapshot);
      t.same(dumps, Array(3).fill(dumps[0]), "one dump stands for all slots");
      await cluster.shell(`agent machine remove ${host.name}`);
      await host.replace();
      await cluster.prepare(host);
      await cluster.join(host);
      await cluster.shell(commandsOf("Replace a lost host").replace("@3", `@${slot}`));
    });
  });

  steps.add("the backup restores on a new cluster", { needs: [backup] }, async (t) => {
    await Promise.all(servers.map((host) => host.replace()));
    for (const host of servers) await cluster.prepare(host);
    await cluster.shell(`agent init --from-backup ${access} --recovery-key-file ${sharedPath}/recovery.key`);
    for (const host of servers.slice(1)) await cluster.join(host);
    const output = await cluster.shell(`exec 2>&1\n${commandsOf("Restore a backup")}`);
    t.match(output, /ERROR: .*already exists/, "the errors of psql are shown");
    t.notMatch(output, /ERROR: (?!.*already exists)/);
    await cluster.recovered();
    await cluster.checkRows(backedUp);
  });

  await steps.run(t);
  if (!t.passing()) console.error(await cluster.describe());
});
