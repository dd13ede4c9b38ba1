/** A data directory that a released build wrote opens whole in this one. */
import { globSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type Test, test } from "tap";
import { must } from "../lab/command.ts";
import { BuiltAgent, base64 } from "../support/built-agent.ts";
import { databaseOf, filesOf } from "../support/damage.ts";
import { until } from "../support/until.ts";
import { contents, fill, rootToken, storedContents } from "./contents.ts";
import { noRelease, releasedExecutable } from "./released.ts";
import { release, releasedCommits } from "./releases.ts";

const releases = [
  { version: "0.1.0", executable: releasedExecutable, skip: noRelease },
  { version: "0.3.0", ...(await release(releasedCommits.projects)) },
  { version: "0.4.0", ...(await release(releasedCommits.failover)) },
  { version: "0.5.0", ...(await release(releasedCommits.standby)) },
];

/** Without its manifest the database counts as damaged, and is rebuilt. */
function removeManifest({ dataDir }: BuiltAgent): void {
  const database = join(dataDir, "member/db/1");
  for (const file of readdirSync(database)) if (file.startsWith("MANIFEST")) rmSync(join(database, file));
}

async function checkOpens(
  t: Test,
  agent: BuiltAgent,
  before: Awaited<ReturnType<typeof contents>>,
  flags: Record<string, string> = {},
): Promise<void> {
  t.teardown(() => agent.stop("SIGKILL"));
  await agent.start(flags);
  t.strictSame(await contents(agent), before);
  await agent.v3("kv/put", { key: base64("new"), value: base64("value") }, await rootToken(agent));
  const after = await storedContents(agent);
  t.equal(after.kvs.length, before.kvs.length + 1, "it takes writes");
  await agent.stop("SIGKILL");
  await agent.start(flags);
  t.strictSame(await storedContents(agent), after, "and keeps them");
}

for (const { version, executable, skip } of releases) {
  test(version, { skip }, async (t) => {
    const agent = await BuiltAgent.create();
    t.teardown(() => agent.close());
    const killed = join(agent.directory, "killed");
    const restoreKilled = async (): Promise<void> => {
      rmSync(agent.dataDir, { recursive: true });
      await must(["cp", "-a", killed, agent.dataDir]);
    };
    await agent.start({}, executable);
    await fill(agent);
    const before = await contents(agent);
    await agent.stop("SIGKILL");
    await must(["cp", "-a", agent.dataDir, killed]);

    await t.test("after kill -9", (t) => checkOpens(t, agent, before));

    await restoreKilled();
    removeManifest(agent);
    await t.test("from the log alone", (t) => checkOpens(t, agent, before));

    await restoreKilled();
    await agent.start({}, executable);
    t.match(await agent.shell("etcdctl --user root:root-secret snapshot save backup.db"), { code: 0 });
    await agent.stop();
    await t.test("after a clean stop", (t) => checkOpens(t, agent, before));

    await t.test("from a backup", async (t) => {
      const restore = `agent snapshot restore backup.db --name a --data-dir data --initial-cluster a=${agent.peerUrl}`;
      t.match(await agent.shell(`rm -r data; ${restore}`), { code: 0 });
      await agent.start();
      // A backup is in etcd's format, which has no place for v2's directories (docs/reference/keyspace.md).
      t.strictSame({ ...(await contents(agent)), v2: null }, { ...before, v2: null });
    });
  });

  test(`${version}: from a snapshot file and the log`, { skip }, async (t) => {
    const agent = await BuiltAgent.create();
    t.teardown(() => agent.close());
    const flags = { "snapshot-bytes": "100000" };
    await agent.start(flags, executable);
    await fill(agent);
    const before = await contents(agent);
    await until("there is a snapshot file", () => globSync(`${agent.dataDir}/member/snap/*.snap`).length > 0);
    await agent.stop("SIGKILL");
    removeManifest(agent);
    await checkOpens(t, agent, before, flags);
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
