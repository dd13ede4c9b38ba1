/** `--voters`: servers beyond that number stand by, and take the place of a voter that dies (src/store/server/membership/voters.ts). */
import { test } from "tap";
import { startCluster } from "../support/agents.ts";
import { until } from "../support/until.ts";
import {
  add,
  fast,
  isRunning,
  Load,
  lacking,
  leaderOf,
  membersAt,
  put,
  serverOf,
} from "./membership-support.ts";

const flags = { ...fast, voters: "3", "voter-replace-after": "1s", "strict-reconfig-check": "false" };

test("a voter dies, a standby takes its place, and the cluster survives the next death", async (t) => {
  const cluster = await startCluster(4, flags);
  t.teardown(() => cluster.close());
  const standbys = async (): Promise<string[]> => {
    const list = await membersAt(await leaderOf(cluster));
    return list.split(",").filter((name) => name.endsWith("?"));
  };
  await until("one of four stands by", async () => (await standbys()).length === 1);
  const standby = cluster.agents.find((agent) => serverOf(agent).shell.role !== "leader" && !votes(agent))!;
  const load = new Load(cluster);
  await put(standby, "at the standby");
  t.equal((await serverOf(standby).kv.range({ key: Buffer.from("at the standby") })).count, 1, "it serves");

  const first = cluster.agents.find((agent) => serverOf(agent).shell.role !== "leader" && votes(agent))!;
  await first.stop();
  await until("the standby votes in its place", async () => {
    const leader = await leaderOf(cluster);
    const list = (await membersAt(leader)).split(",");
    return (
      list.includes(standby.name) && list.includes(`${first.name}?`) && serverOf(leader).voters().length === 3
    );
  });
  const leader = await leaderOf(cluster);
  t.strictSame((await standbys()).sort(), [`${first.name}?`], "in one change");
  // With three of the first four voters gone a cluster of four would stand still; and so would three voters with two gone.
  await leader.stop();
  const successor = await leaderOf(cluster);
  await put(successor, "after the second death");

  await first.start();
  await until("who came back takes the place of the second", async () => {
    const list = (await membersAt(await leaderOf(cluster))).split(",");
    return list.includes(first.name) && list.includes(`${leader.name}?`);
  });
  const third = cluster.agents.find((agent) => isRunning(agent) && serverOf(agent).shell.role === "leader")!;
  await third.stop();
  await put(await leaderOf(cluster), "after the third death");
  const acknowledged = await load.end();
  t.ok(acknowledged.length > 50, `${acknowledged.length} puts`);
  t.strictSame(await lacking(await leaderOf(cluster), acknowledged), [], "nothing acknowledged is lost");

  function votes(agent: (typeof cluster.agents)[number]): boolean {
    return serverOf(agent).voters().includes(serverOf(agent).identity.memberId);
  }
});

test("servers that come: voters as long as there are too few, then standbys, any number", async (t) => {
  const cluster = await startCluster(1, flags);
  t.teardown(() => cluster.close());
  const first = cluster.agents[0]!;
  for (const [name, asLearner, expected] of [
    ["m2", false, "m1,m2"],
    ["m3", true, "m1,m2,m3"],
    ["m4", false, "m1,m2,m3,m4?"],
    ["m5", true, "m1,m2,m3,m4?,m5?"],
  ] as const) {
    const newcomer = await cluster.newcomer(name);
    await add(first, newcomer.peerUrl, asLearner);
    await newcomer.start();
    await until(`the list is ${expected}`, async () => (await membersAt(first)) === expected);
  }
  await until("three vote", () => serverOf(first).voters().length === 3);
});

test("a leader that is cut off judges nobody", async (t) => {
  const cluster = await startCluster(4, flags);
  t.teardown(() => cluster.close());
  await until("one of four stands by", async () => (await membersAt(await leaderOf(cluster))).includes("?"));
  const leader = await leaderOf(cluster);
  const before = await membersAt(leader);
  const others = cluster.agents.filter((agent) => agent !== leader);
  await Promise.all(others.map((agent) => agent.stop()));
  await until("it leads no more", () => serverOf(leader).shell.role !== "leader");
  await Promise.all(others.map((agent) => agent.start()));
  await Promise.all(others.map((agent) => serverOf(agent).published));
  t.equal(await membersAt(await leaderOf(cluster)), before);
});
