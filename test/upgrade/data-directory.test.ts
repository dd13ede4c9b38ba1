/** A data directory that a released build wrote opens whole in this one. */
import { globSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { BuiltAgent, base64 } from "../support/built-agent.ts";
import { databaseOf, filesOf } from "../support/damage.ts";
import { until } from "../support/until.ts";
import { contents, fill, rootToken } from "./contents.ts";
import { noRelease, releasedExecutable } from "./released.ts";
import { release, releasedCommits } from "./releases.ts";

const releases = [
  { version: "0.1.0", executable: releasedExecutable, skip: noRelease },
  { version: "0.3.0", ...(await release(releasedCommits.projects)) },
  { version: "0.4.0", ...(await release(releasedCommits.failover)) },
];

const cases = [
  { name: "after a clean stop", signal: "SIGTERM" },
  { name: "after kill -9", signal: "SIGKILL" },
  { name: "from the log alone", signal: "SIGKILL", withoutDatabase: true },
  { name: "from a snapshot file and the log", signal: "SIGKILL", withoutDatabase: true, snapshots: true },
];

for (const { version, executable, skip } of releases)
  for (const { name, signal, withoutDatabase, snapshots } of cases) {
    test(`${version}: ${name}`, { skip }, async (t) => {
      const agent = await BuiltAgent.create();
      t.teardown(() => agent.close());
      const flags = snapshots ? { "snapshot-bytes": "100000" } : {};
      await agent.start(flags, executable);
      await fill(agent);
      const before = await contents(agent);
      if (snapshots)
        await until(
          "there is a snapshot file",
          () => globSync(`${agent.dataDir}/member/snap/*.snap`).length > 0,
        );
      await agent.stop(signal);
      if (withoutDatabase) {
        // Without its manifest the database counts as damaged, and is rebuilt.
        const database = join(agent.dataDir, "member/db/1");
        for (const file of readdirSync(database))
          if (file.startsWith("MANIFEST")) rmSync(join(database, file));
      }

      await agent.start(flags);
      t.strictSame(await contents(agent), before);
      await agent.v3("kv/put", { key: base64("new"), value: base64("value") }, await rootToken(agent));
      const after = await contents(agent);
      t.equal(after.kvs.length, before.kvs.length + 1, "it takes writes");
      await agent.stop("SIGKILL");
      await agent.start(flags);
      t.strictSame(await contents(agent), after, "and keeps them");
    });
  }

test("large values of both releases are kept, and the released build refuses the new format", {
  skip: noRelease,
}, async (t) => {
  const agent = await BuiltAgent.create();
  t.teardown(() => agent.close());
  const values = ["old", "new"].map((name) => ({
    key: base64(`large/${name}`),
    value: base64(name.repeat(5000)),
  }));
  const valueFiles = (): string[] => filesOf(databaseOf(agent.dataDir), ".values");
  await agent.start({}, releasedExecutable);
  await agent.v3("kv/put", values[0]);
  await agent.stop();
  await agent.start();
  await agent.stop();
  await t.resolves(agent.start({}, releasedExecutable), "opening alone does not change the format");
  await agent.stop();

  await agent.start();
  await agent.v3("kv/put", values[1]);
  await agent.stop();
  t.equal(valueFiles().length, 1);
  await t.rejects(agent.start({}, releasedExecutable), /did not start/);
  await until("the error is logged", () => agent.log.includes("is in format 2"));
  await agent.start();
  await agent.v3("maintenance/defragment");
  for (const { key, value } of values) t.equal((await agent.v3("kv/range", { key })).kvs[0].value, value);
  t.same(readdirSync(join(agent.dataDir, "member/db")).sort(), ["1", "CURRENT"], "nothing was rebuilt");
});

for (const { version, executable, skip } of releases)
  test(`a backup of ${version} is restored`, { skip }, async (t) => {
    const agent = await BuiltAgent.create();
    t.teardown(() => agent.close());
    await agent.start({}, executable);
    await fill(agent);
    const before = await contents(agent);
    t.match(await agent.shell("etcdctl --user root:root-secret snapshot save backup.db"), { code: 0 });
    await agent.stop();
    agent.link();
    const restore = `agent snapshot restore backup.db --name a --data-dir data --initial-cluster a=${agent.peerUrl}`;
    t.match(await agent.shell(`rm -r data; ${restore}`), { code: 0 });
    await agent.start();
    // A backup is in etcd's format, which has no place for v2's directories (docs/reference/keyspace.md).
    t.strictSame({ ...(await contents(agent)), v2: null }, { ...before, v2: null });
  });
