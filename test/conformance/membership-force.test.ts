/** A majority is lost for good: one member goes on alone with `--force-new-cluster`, and grows again (etcd.md 17.7). */
import { test } from "tap";
import { startCluster, type TestAgent } from "../support/agents.ts";
import { until } from "../support/until.ts";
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

const force = { "force-new-cluster": "true" };

test("one of three goes on alone with all it had, and grows to three again", async (t) => {
  const cluster = await startCluster(3, loose);
  t.teardown(() => cluster.close());
  const [m1, m2, m3] = cluster.agents as [TestAgent, TestAgent, TestAgent];
  const load = new Load(cluster);
  await until("some load", () => load.acknowledged.length > 100);
  const acknowledged = await load.end();
  await until("m1 has it", async () => (await lacking(m1, acknowledged)).length === 0);
  const before = serverOf(m1).identity;

  await m2.stop();
  await m1.stop();
  await t.rejects(m1.start(force), { code: "force.not-alone" }, "m3 still answers");
  await m3.stop();
  await m1.start(force);
  await serverOf(m1).published;
  t.equal(await membersAt(m1), "m1");
  t.strictSame(await lacking(m1, acknowledged), []);
  t.equal(serverOf(m1).identity.memberId, before.memberId, "the ids stay");
  t.equal(serverOf(m1).identity.clusterId, before.clusterId);

  // Who was thrown out hears of it from the survivor, and ends.
  await m2.start();
  await until("m2 is told", () => m2.said.includes("this member was removed from the cluster; stopping"));
  await m2.stop();

  for (const name of ["m4", "m5"]) {
    const newcomer = await cluster.newcomer(name, cluster.agents.filter(isRunning));
    await add(m1, newcomer.peerUrl);
    await newcomer.start();
    await serverOf(newcomer).published;
  }
  await until("three vote", () => serverOf(m1).voters().length === 3);
  t.equal(await membersAt(m1), "m1,m4,m5");
  const running = cluster.agents.filter(isRunning);
  await Promise.all(running.map((agent) => agent.stop()));
  await t.rejects(m1.start(force), { code: "force.repeated" }, "a flag that was left behind does no harm");
  await Promise.all(running.map((agent) => agent.start()));
  await put(await leaderOf(cluster), "after");
  for (const agent of running) t.strictSame(await lacking(agent, acknowledged), [], agent.name);
});

test("a member alone already is not harmed by the flag", async (t) => {
  const cluster = await startCluster(1, loose);
  t.teardown(() => cluster.close());
  const m1 = cluster.agents[0]!;
  await put(m1, "key");
  for (let i = 0; i < 2; i++) {
    await m1.stop();
    await m1.start(force);
    t.strictSame(await lacking(m1, ["key"], "key"), []);
  }
});
