/** A member whose level files are damaged rebuilds its state from its newest snapshot file and its log, or refuses to start. */
import fs from "node:fs";
import { join } from "node:path";
import { type Test, test } from "tap";
import { startCluster, type TestAgent, type TestCluster } from "../support/agents.ts";
import { databaseOf, filesOf, flipBit, levelDamage } from "../support/damage.ts";
import { until } from "../support/until.ts";

const key = (name: string): Buffer => Buffer.from(name);
const keys = 200;

/** Small limits, so that a few hundred writes make tables, cuts of the log and snapshot files. */
const small = { "snapshot-bytes": "65536", "snapshot-count": "300" };

async function started(t: Test, flags: Record<string, string> = small): Promise<TestCluster> {
  const cluster = await startCluster(1, flags);
  t.teardown(() => cluster.close());
  return cluster;
}

async function write(agent: TestAgent, rounds: number, value: string): Promise<number> {
  let revision = 0;
  for (let round = 0; round < rounds; round++) {
    const puts = Array.from({ length: keys }, (_, i) =>
      agent.agent.kv.put({ key: key(`k${i}`), value: Buffer.alloc(300, `${value} ${round} ${i} `) }),
    );
    for (const { header } of await Promise.all(puts)) revision = Math.max(revision, header!.revision);
  }
  return revision;
}

/** Everything a client can see of the keys, with revisions and versions; and one old revision. */
async function seen({ agent }: TestAgent): Promise<string> {
  const now = await agent.kv.range({ key: key("a"), range_end: key("z") });
  const old = await agent.kv.range({ key: key("a"), range_end: key("z"), revision: 150 });
  const rows = [...now.kvs, ...old.kvs].map(
    (kv) => `${kv.key} ${kv.value} ${kv.create_revision} ${kv.mod_revision} ${kv.version} ${kv.lease}`,
  );
  return [now.header!.revision, now.count, ...rows].join("\n");
}

/** A store with tables, a write log that holds the newest rows, and a snapshot file behind which the log is kept. */
async function filled(t: Test): Promise<{ agent: TestAgent; before: string }> {
  const cluster = await started(t);
  const agent = cluster.agents[0]!;
  await write(agent, 8, "first");
  await until(
    "a snapshot file is there",
    () => filesOf(join(agent.dataDir, "member/snap"), ".snap").length > 0,
  );
  await agent.stop();
  await agent.start();
  await write(agent, 1, "second");
  const before = await seen(agent);
  await agent.stop();
  return { agent, before };
}

for (const [what, damage] of Object.entries(levelDamage)) {
  test(`${what}: the state is what it was`, async (t) => {
    const { agent, before } = await filled(t);
    damage(agent.dataDir);
    await agent.start();
    t.equal(await seen(agent), before);
    const revision = await write(agent, 1, "third");
    t.ok(revision > 0, "and it takes writes");
    const after = await seen(agent);
    await agent.stop();
    await agent.start();
    t.equal(await seen(agent), after, "and is whole at the next start");
  });
}

test("a damaged or missing value file: the state is what it was", async (t) => {
  const { agent } = await filled(t);
  await agent.start();
  for (let i = 0; i < 20; i++)
    await agent.agent.kv.put({ key: key(`large${i}`), value: Buffer.alloc(4000, `${i} `) });
  const before = await seen(agent);
  for (const damage of [(file: string) => flipBit(file, 0.5), fs.rmSync]) {
    await agent.stop();
    const database = databaseOf(agent.dataDir);
    damage(filesOf(database, ".values")[0]!);
    await agent.start();
    t.equal(await seen(agent), before);
    t.ok(fs.existsSync(`${database}.damaged`));
  }
});

test("the damaged files are kept, those of the last time only", async (t) => {
  const { agent } = await filled(t);
  for (const kept of ["1.damaged", "2.damaged"]) {
    flipBit(filesOf(databaseOf(agent.dataDir), ".ldb")[0]!, 0.4);
    await agent.start();
    t.strictSame(
      fs.readdirSync(join(agent.dataDir, "member/db")).filter((name) => name.endsWith(".damaged")),
      [kept],
    );
    await write(agent, 1, "more");
    await agent.stop();
  }
});

test("a rebuild that is interrupted before its state has caught up goes on at the next start", async (t) => {
  const { agent, before } = await filled(t);
  flipBit(filesOf(databaseOf(agent.dataDir), ".ldb")[0]!, 0.5);
  await agent.start();
  // Level without what was replayed since: as after a power cut right behind the rebuild.
  await agent.stop();
  for (const log of filesOf(databaseOf(agent.dataDir), ".log")) fs.truncateSync(log, 0);
  await agent.start();
  t.equal(await seen(agent), before);
});

test("without a snapshot file the log from its beginning is enough", async (t) => {
  const cluster = await started(t, {});
  const agent = cluster.agents[0]!;
  await write(agent, 2, "only");
  const before = await seen(agent);
  await agent.stop();
  t.strictSame(filesOf(join(agent.dataDir, "member/snap"), ".snap"), []);
  fs.rmSync(databaseOf(agent.dataDir), { recursive: true });
  await agent.start();
  t.equal(await seen(agent), before);
});

test("a log that was compacted many times rebuilds the state, including compactions of history", async (t) => {
  const cluster = await started(t, { "snapshot-count": "100" });
  const agent = cluster.agents[0]!;
  await write(agent, 2, "first");
  await agent.agent.kv.compact({ revision: 150 });
  await write(agent, 4, "second");
  const before = await seen(agent);
  await agent.stop();
  t.ok(agent.said.includes("compacted Raft log"));
  t.strictSame(filesOf(join(agent.dataDir, "member/snap"), ".snap"), []);
  fs.rmSync(databaseOf(agent.dataDir), { recursive: true });
  await agent.start();
  t.equal(await seen(agent), before);
  await t.rejects(agent.agent.kv.range({ key: key("k1"), revision: 149 }), { code: "kv.compacted" });
});

test("state and snapshot file damaged: refused with what to do, and nothing changed", async (t) => {
  const { agent } = await filled(t);
  const snapshot = filesOf(join(agent.dataDir, "member/snap"), ".snap")[0]!;
  flipBit(snapshot, 0.5);
  flipBit(filesOf(databaseOf(agent.dataDir), ".ldb")[0]!, 0.5);
  // The log was cut and does not reach back to its beginning.
  const [oldest] = fs.readdirSync(join(agent.dataDir, "member/wal")).sort();
  fs.rmSync(join(agent.dataDir, "member/wal", oldest!));
  const files = (): string[] => fs.readdirSync(join(agent.dataDir, "member/db")).sort();
  const before = files();
  await t.rejects(agent.start(), /is damaged at byte \d+.*(Cannot rebuild the database|add it again)/);
  t.strictSame(files(), before);
});

test("a member of three that lost its state rebuilds it and catches up", async (t) => {
  const cluster = await startCluster(3, small);
  t.teardown(() => cluster.close());
  const [victim, other] = cluster.agents.filter(({ agent }) => agent.server?.shell.role !== "leader");
  await write(other!, 6, "first");
  await victim!.stop();
  fs.rmSync(databaseOf(victim!.dataDir), { recursive: true });
  await write(other!, 1, "second");
  await victim!.start();
  t.equal(await seen(victim!), await seen(other!));
});
