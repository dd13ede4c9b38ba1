/** Agents among themselves over TLS: members, what they ask each other, and workers. */

import { join } from "node:path";
import { test } from "tap";
import { startCluster, type TestAgent, testAgent } from "../support/agents.ts";
import { authority, loopback } from "../support/certificates.ts";
import { freePorts } from "../support/ports.ts";
import { until } from "../support/until.ts";
import { etcdctl } from "./etcdctl.ts";
import { clientPort, ctl, curl, needsCurl, needsEtcdctl, peerPort, shows, start } from "./tls-support.ts";

test("three members that know each other by certificates", async (t) => {
  const own = authority(t);
  const flags = peerPort(own.issue("peer", { hosts: loopback }), own);
  const cluster = await startCluster(
    3,
    { ...flags, "snapshot-count": "10", "peer-cert-allowed-cn": "peer" },
    { peer: "https" },
  );
  t.teardown(() => cluster.close());
  const put = (agent: TestAgent, value: string) =>
    agent.agent.kv.put({ key: Buffer.from("k"), value: Buffer.from(value) });
  const value = async (agent: TestAgent): Promise<string> =>
    String((await agent.agent.kv.range({ key: Buffer.from("k") })).kvs[0]?.value);
  for (const [i, agent] of cluster.agents.entries()) await put(agent, String(i));
  for (const agent of cluster.agents) t.equal(await value(agent), "2");
  const leaderId = cluster.agents[0]!.agent.server!.shell.leader;
  const leader = cluster.agents.find(({ agent }) => agent.server!.identity.memberId === leaderId)!;
  const others = cluster.agents.filter((agent) => agent !== leader) as [TestAgent, TestAgent];
  await leader.stop();
  await until("another leads", () => ![null, leaderId].includes(others[0].agent.server!.shell.leader));
  await put(others[0], "again");
  await leader.start();
  t.equal(await value(leader), "again");
});

test("a follower gets a snapshot over TLS", async (t) => {
  const own = authority(t);
  const flags = { ...peerPort(own.issue("peer", { hosts: loopback }), own), "snapshot-count": "100" };
  const cluster = await startCluster(1, flags, { peer: "https" });
  t.teardown(() => cluster.close());
  const [first] = cluster.agents as [TestAgent];
  // More entries than the log keeps behind a snapshot.
  for (let i = 0; i < 60; i++) {
    const puts = Array.from({ length: 100 }, (_, at) =>
      first.agent.kv.put({ key: Buffer.from(`k${at}`), value: Buffer.from(String(i)) }),
    );
    await Promise.all(puts);
  }
  const second = await cluster.newcomer("m2");
  await first.agent.server!.admin.call("MemberAdd", { peerURLs: [second.peerUrl], isLearner: false });
  await second.start();
  await second.agent.server!.published;
  t.ok(second.said.includes("snapshot installed"));
  const { kvs } = await second.agent.kv.range({ key: Buffer.from("k99") });
  t.equal(String(kvs[0]?.value), "59");
});

test("agents ask each other over TLS", { skip: needsCurl }, async (t) => {
  const own = authority(t);
  const server = own.issue("server", { hosts: loopback });
  const flags = { ...clientPort(server), "trusted-ca-file": own.ca, "client-cert-auth": "true" };
  const { agents } = await start(t, 3, { ...flags, ...peerPort(server, own) }, "https");
  const follower = agents.find(({ agent }) => agent.server!.shell.role !== "leader")!;
  const problems = async (): Promise<string[]> => {
    const as = ["--cacert", own.ca, "--cert", server.cert, "--key", server.key];
    return JSON.parse(await curl(...as, `https://${follower.endpoint}/argosy/v1/status`)).problems;
  };
  await until("the follower knows all", async () => (await problems()).length === 0);
  await follower.stop();
  await follower.start({ "servers-ca-file": authority(t).ca });
  await until("it does not know the leader", async () =>
    (await problems()).some((problem) => /units: .*certificate/.test(problem)),
  );
});

test("a worker's certificate speaks for the worker, not for its clients", {
  skip: needsEtcdctl,
}, async (t) => {
  const own = authority(t);
  const flags = {
    ...clientPort(own.issue("server", { hosts: loopback })),
    "trusted-ca-file": own.ca,
    "client-cert-auth": "true",
    "bcrypt-cost": "4",
  };
  const [server] = (await start(t, 1, flags)).agents as [TestAgent];
  const root = own.issue("root");
  for (const words of ["user add root:p", "user grant-role root root", "auth enable"])
    await ctl(server, shows(own, root), ...words.split(" "));
  const [port] = (await freePorts(1)) as [number];
  const worker = testAgent("w1", port, {
    name: "w1",
    role: "worker",
    servers: `https://${server.endpoint}`,
    "servers-ca-file": own.ca,
    "servers-cert-file": root.cert,
    "servers-key-file": root.key,
    "share-servers-cert": "true",
    "data-dir": join(own.directory, "w1"),
    "listen-client-urls": `http://127.0.0.1:${port}`,
    units: "off",
    network: "off",
  });
  await worker.start();
  t.teardown(() => worker.stop());
  const put = { key: Buffer.from("a"), value: Buffer.from("1") };
  t.ok((await worker.agent.kv.put(put)).header, "its own calls are those of root");
  const asNobody = await etcdctl(worker.endpoint, ["put", "a", "2"]);
  t.match(asNobody.stderr, /user name is empty/);
  t.equal((await etcdctl(worker.endpoint, ["--user=root:p", "put", "a", "3"])).stdout, "OK\n");
  const status = async (headers: Record<string, string>): Promise<number> =>
    (await fetch(`http://${worker.endpoint}/argosy/v1/status`, { headers })).status;
  t.equal(await status({}), 401, "nor for those who call its HTTP interfaces");
  const authorization = `Basic ${btoa("root:p")}`;
  t.equal(await status({ authorization }), 200);
  const machines = await fetch(`http://${worker.endpoint}/fleet/v1/machines`, { headers: { authorization } });
  t.equal(machines.status, 200, "the leader knows the worker for an agent, and tells it of the machines");
});
