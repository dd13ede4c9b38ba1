/** How far the log reaches for followers that were away, and what a transfer does when it is cut. */

import fs from "node:fs";
import { join } from "node:path";
import { type Test, test } from "tap";
import { startCluster, type TestAgent, type TestCluster } from "../support/agents.ts";
import { databaseOf, filesOf } from "../support/damage.ts";
import { until } from "../support/until.ts";

const key = (name: string): Buffer => Buffer.from(name);

async function started(t: Test, flags: Record<string, string>): Promise<TestCluster> {
  const cluster = await startCluster(3, flags);
  t.teardown(() => cluster.close());
  return cluster;
}

/** A follower that is stopped, and one that is up. */
async function oneAway(cluster: TestCluster): Promise<{ away: TestAgent; up: TestAgent }> {
  const [away, up] = cluster.agents.filter(({ agent }) => agent.server?.shell.role !== "leader");
  await away!.stop();
  return { away: away!, up: up! };
}

/** Puts of `bytes` each to a hundred keys, in turn; half a megabyte at a time, so that a busy machine does not time out. */
async function write({ agent }: TestAgent, count: number, bytes: number, value: string): Promise<void> {
  const atOnce = Math.min(100, Math.ceil(500_000 / bytes));
  for (let at = 0; at < count; at += atOnce) {
    const puts = Array.from({ length: Math.min(atOnce, count - at) }, (_, i) =>
      agent.kv.put({ key: key(`k${(at + i) % 100}`), value: Buffer.alloc(bytes, `${value} ${at} `) }),
    );
    await Promise.all(puts);
  }
}

/** On a busy machine, catching up can take longer than the timeout of a linearizable read. */
async function same(t: Test, behind: TestAgent, current: TestAgent): Promise<void> {
  const all = { key: key("k"), range_end: key("l") };
  const mine = await until("the follower has caught up", () =>
    behind.agent.kv.range(all).catch((error) => {
      if (!error.detail?.code.startsWith("kv.timeout")) throw error;
    }),
  );
  t.strictSame(mine.kvs, (await current.agent.kv.range(all)).kvs);
}

for (const [what, flags, count, bytes, snapshot] of [
  ["few entries, beyond the cut", { "snapshot-count": "100" }, 2000, 10, false],
  ["more entries than are kept", { "snapshot-count": "20", "snapshot-catchup-entries": "10" }, 100, 10, true],
  ["few entries of many bytes, within what is kept", { "snapshot-bytes": "65536" }, 200, 50_000, false],
  ["few entries of more bytes than are kept", { "snapshot-bytes": "65536" }, 750, 50_000, true],
] as const) {
  test(`a follower that missed ${what} ${snapshot ? "gets a snapshot" : "is spared one"}`, async (t) => {
    const cluster = await started(t, flags);
    const { away, up } = await oneAway(cluster);
    await write(up, count, bytes, "missed");
    await until("the other members have compacted their logs", () =>
      cluster.agents.every((agent) => agent === away || agent.said.includes("compacted Raft log")),
    );
    await away.start();
    await same(t, away, up);
    t.equal(away.said.includes("snapshot installed"), snapshot);
  });
}

test("a follower creates a file of a streamed snapshot, and rebuilds its database from it", async (t) => {
  const cluster = await started(t, { "snapshot-count": "100" });
  const { away, up } = await oneAway(cluster);
  await write(up, 6000, 10, "missed");
  await away.start();
  await same(t, away, up);
  await until(
    "the file has its name",
    () => filesOf(join(away.dataDir, "member/snap"), ".snap").length === 1,
  );
  t.strictSame(filesOf(join(away.dataDir, "member/snap"), ".part"), []);
  t.notOk(
    cluster.agents.some((agent) => agent !== away && agent.said.includes("saved snapshot")),
    "the leader wrote no file",
  );
  await away.stop();
  const files = () => filesOf(join(away.dataDir, "member/snap"), ".snap");
  for (const file of files()) fs.rmSync(file);
  await away.start();
  await until("a start makes the file that is missing", () => files().length === 1);
  await write(up, 300, 10, "later");
  await same(t, away, up);
  await away.stop();
  fs.rmSync(databaseOf(away.dataDir), { recursive: true });
  await away.start();
  await same(t, away, up);
});

test("after a broken stream the leader sends a file, which a restarted receiver resumes", async (t) => {
  const cluster = await started(t, { "snapshot-count": "100" });
  const { away, up } = await oneAway(cluster);
  for (let i = 0; i < 30; i++) {
    await up.agent.kv.put({ key: key(`k${i}`), value: Buffer.alloc(1_000_000, i) });
  }
  await write(up, 5200, 10, "small");
  const snap = join(away.dataDir, "member/snap");
  const incoming = join(away.dataDir, "member/db/2");
  const bytesIn = (directory: string, suffix: string): number =>
    filesOf(directory, suffix).reduce((sum, file) => sum + fs.statSync(file).size, 0);
  const there = (): number => bytesIn(snap, ".part");
  const streamed = (): number => (fs.existsSync(incoming) ? bytesIn(incoming, ".values") : 0);
  for (const progress of [streamed, there]) {
    await away.start();
    // Looked at in every turn of the loop that all members share, so that no moment is missed.
    await until("4 MB are transferred", () => progress() >= 4_000_000, { everyMs: 0 });
    void away.agent.server!.transport.close();
    await away.stop();
    await until("the partial database is removed", () => !fs.existsSync(incoming));
  }
  const had = there();
  t.ok(had >= 4_000_000, `${had} bytes are kept`);
  t.notOk(away.said.includes("snapshot installed"));
  await away.start();
  await same(t, away, up);
  t.ok(away.said.includes("snapshot installed"));
  const received = away.agent.server!.transport.traffic().reduce((sum, peer) => sum + peer.receivedBytes, 0);
  t.ok(received < 30_000_000 - had / 2, `${had} bytes were there, ${received} came`);
});
