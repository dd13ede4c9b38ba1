/**
 * PostgreSQL under Patroni keeps every acknowledged row through a power loss, a partition, partial failures and a rollout, with Argosy's
 * default timings and the commands of docs/guide/high-availability.md. The pauses are printed but not checked;
 * test/bench/availability.ts measures them.
 */
import tap, { type Test, test } from "tap";
import { onlyInLongRuns } from "../support/repetitions.ts";
import { useCheapKeys } from "../support/restic-key.ts";
import { commandsOf, FailoverCluster, failoverSkipReason } from "./failover-cluster.ts";
import { sharedPath } from "./host-script.ts";
import { Lab } from "./hosts.ts";
import { imagesSkipReason } from "./images.ts";
import { addPartialFailureSteps } from "./partial-failure-steps.ts";
import { call, passesChecks } from "./secured-hosts.ts";
import { Steps } from "./steps.ts";

tap.setTimeout(2_400_000);

const repository = `${sharedPath}/backups`;
const access = `${repository} --password-file ${sharedPath}/restic.txt`;

const skip = (await failoverSkipReason()) ?? (await imagesSkipReason("debian-13")) ?? false;

test("failover", { skip }, async (t) => {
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

  steps.setup("the example runs behind one address", async (t) => {
    await cluster.create("debian-13");
    await cluster.deploy({ writeEveryMs: 500 });
    await cluster.recovered();
    t.equal(
      await cluster.sql("SELECT count(*) FROM pg_database WHERE datcollversion IS NOT NULL"),
      "0",
      "no database depends on a version of glibc's collations",
    );
    await passesChecks(...servers);
  });

  steps.add(
    "a new configuration takes over the volumes, one member at a time",
    { skip: onlyInLongRuns },
    async (t) => {
      // A member that copied the database again would lose this file, because pg_basebackup skips the prefix.
      const marker = "/var/lib/postgresql/data/pgsql_tmp.marker";
      const inMembers = (script: string): Promise<string[]> =>
        Promise.all(
          servers.map(async (host) =>
            (await host.must(`nsenter -m -r -t $(pgrep -ox postgres) /bin/sh -c '${script}'`)).trim(),
          ),
        );
      await inMembers(`echo kept >${marker}`);
      await survives(t, "rollout", () => cluster.shell(commandsOf("Change the configuration")));
      t.equal(await cluster.sql("SHOW shared_buffers"), "256MB");
      t.same(await inMembers(`cat ${marker}`), ["kept", "kept", "kept"]);
    },
  );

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

  addPartialFailureSteps(steps, lab, cluster);

  const backup = steps.add(
    "the leader, holder and primary is lost for good, and its slot starts empty",
    async (t) => {
      const host = await cluster.concentrate();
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
    },
  );

  steps.add("the backup restores on a new cluster", { skip: onlyInLongRuns, needs: [backup] }, async (t) => {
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
