/** Members are replaced while clients write: one after the other, several at once, all restarted; nothing acknowledged is lost. */

import { type Test, test } from "tap";
import { MemberId } from "../../src/base/ids.ts";
import { startCluster, type TestAgent, type TestCluster } from "../support/agents.ts";
import { until, whenMembersAreReady } from "../support/until.ts";
import {
  add,
  isRunning,
  Load,
  lacking,
  leaderOf,
  loose,
  membersAt,
  put,
  serverOf,
} from "./membership-support.ts";

/** Asked again where a leader was lost between: a removal or an addition may have been done by then. */
async function insist(what: string, change: () => Promise<unknown>): Promise<void> {
  await until(what, async () => {
    try {
      await change();
      return true;
    } catch (error) {
      const code = error instanceof Error && "code" in error ? String(error.code) : "";
      return code === "kv.member-not-found" || code === "kv.peer-urls-exist";
    }
  });
}

async function remove(cluster: TestCluster, agent: TestAgent, id: MemberId): Promise<void> {
  await insist(`${agent.name} is removed`, async () =>
    serverOf(await leaderOf(cluster)).admin.call("MemberRemove", { ID: id }),
  );
}

async function bringIn(cluster: TestCluster, name: string): Promise<TestAgent> {
  const newcomer = await cluster.newcomer(name, cluster.agents.filter(isRunning));
  await insist(`${name} is let in`, async () => add(await leaderOf(cluster), newcomer.peerUrl));
  return newcomer;
}

async function voters(cluster: TestCluster, count: number): Promise<void> {
  await until(`${count} vote`, async () => serverOf(await leaderOf(cluster)).voters().length === count);
}

async function assertWhole(t: Test, cluster: TestCluster, acknowledged: readonly string[]): Promise<void> {
  for (const agent of cluster.agents.filter(isRunning)) {
    t.strictSame(await lacking(agent, acknowledged), [], `${agent.name} lacks nothing`);
  }
}

const flags = { ...loose, "snapshot-count": "200" };

test("every member of three is replaced by a fresh one, the leader among them", async (t) => {
  const cluster = await startCluster(3, flags);
  t.teardown(() => cluster.close());
  const load = new Load(cluster);
  for (const [i, old] of [...cluster.agents].entries()) {
    const { memberId } = serverOf(old).identity;
    await old.stop();
    await remove(cluster, old, memberId);
    const newcomer = await bringIn(cluster, `n${i}`);
    await newcomer.start();
    await serverOf(newcomer).published;
    await voters(cluster, 3);
  }
  const acknowledged = await load.end();
  t.ok(acknowledged.length > 100, `${acknowledged.length} puts`);
  t.equal(await membersAt(await leaderOf(cluster)), "n0,n1,n2");
  await assertWhole(t, cluster, acknowledged);
});

test("two of five are lost and replaced at once; then all restart at once", async (t) => {
  const cluster = await startCluster(5, flags);
  t.teardown(() => cluster.close());
  const load = new Load(cluster);
  await until("some load", () => load.acknowledged.length > 300);
  const lost = [
    await leaderOf(cluster),
    cluster.agents.find((agent) => serverOf(agent).shell.role !== "leader")!,
  ];
  const ids = lost.map((agent) => serverOf(agent).identity.memberId);
  await Promise.all(lost.map((agent) => agent.stop()));
  await Promise.all(lost.map((agent, i) => remove(cluster, agent, ids[i]!)));
  for (const name of ["n1", "n2"]) {
    const newcomer = await bringIn(cluster, name);
    await newcomer.start();
  }
  await voters(cluster, 5);
  const acknowledged = await load.end();
  await assertWhole(t, cluster, acknowledged);
  const running = cluster.agents.filter(isRunning);
  await Promise.all(running.map((agent) => agent.stop()));
  await Promise.all(running.map((agent) => agent.start()));
  await put(await leaderOf(cluster), "after");
  await assertWhole(t, cluster, acknowledged);
  t.equal((await membersAt(await leaderOf(cluster))).split(",").length, 5);
});

test("a learner that cannot catch up hurts nobody, and is not promoted", async (t) => {
  const cluster = await startCluster(1, flags);
  t.teardown(() => cluster.close());
  const first = cluster.agents[0]!;
  const newcomer = await cluster.newcomer("m2");
  const { ID } = await add(first, newcomer.peerUrl, true);
  const promote = () => serverOf(first).admin.call("MemberPromote", { ID });
  await t.rejects(promote(), { code: "kv.learner-not-ready" }, "never started");
  await newcomer.start();
  await serverOf(newcomer).published;
  await newcomer.stop();
  const load = new Load(cluster);
  await until(
    "the log was cut behind it",
    () => first.said.includes("compacted Raft log") && load.acknowledged.length > 500,
  );
  await t.rejects(promote(), { code: "kv.learner-not-ready" }, "far behind");
  await newcomer.start();
  await whenMembersAreReady(promote);
  const acknowledged = await load.end();
  await voters(cluster, 2);
  await assertWhole(t, cluster, acknowledged);
  t.equal(serverOf(newcomer).identity.memberId, MemberId(ID));
});
