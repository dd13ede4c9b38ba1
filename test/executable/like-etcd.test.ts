/** Behaviour that tools written for etcd rely on, checked on the built executable. */

import { createHmac } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { BuiltAgent, base64, notBuilt } from "../support/built-agent.ts";
import { post } from "../support/gateway-client.ts";
import { freePorts } from "../support/ports.ts";
import { serve } from "../support/secured.ts";
import { until, whenMembersAreReady } from "../support/until.ts";

async function started(t, flags = {}) {
  const agent = await BuiltAgent.create();
  t.teardown(() => agent.close());
  await agent.start(flags);
  return agent;
}

const get = (endpoint: string, path: string) => post(endpoint, path, "", { method: "GET" });

test("the reported version", { skip: notBuilt }, async (t) => {
  const cases = [
    [{}, "3.5.36", "3.5"],
    [{ "reported-etcd-version": "3.6.5" }, "3.6.5", "3.6"],
  ];
  for (const [flags, version, cluster] of cases) {
    const agent = await started(t, flags);
    for (const endpoint of [agent.endpoint, new URL(agent.peerUrl).host])
      t.same(JSON.parse((await get(endpoint, "/version")).text), {
        etcdserver: version,
        etcdcluster: `${cluster}.0`,
      });
    t.match(await agent.v3("maintenance/status"), { version, storageVersion: "3.5.0" });
    const { text } = await get(agent.endpoint, "/metrics");
    t.match(text, `etcd_server_version{server_version="${version}"} 1`);
    t.match(text, `etcd_cluster_version{cluster_version="${cluster}"} 1`);
    const refused = await agent.shell("agent run --reported-etcd-version 3.6");
    t.match(refused, { code: 2, stderr: /--reported-etcd-version: "3.6" is not a version such as/ });
  }
});

test("a JWT signed before auth enable works after it, and after a restart", { skip: notBuilt }, async (t) => {
  const secret = "s".repeat(32);
  const file = join(t.testdir(), "key");
  writeFileSync(file, secret);
  const flags = { "auth-token": `jwt,priv-key=${file},sign-method=HS256` };
  const agent = await started(t, flags);
  await agent.shell("etcdctl user add root:p && etcdctl user grant-role root root");
  const { authRevision } = await agent.v3("auth/status");
  const claims = {
    username: "root",
    revision: Number(authRevision),
    exp: Math.floor(Date.now() / 1000) + 3600,
  };
  const signed = [{ alg: "HS256", typ: "JWT" }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
    .join(".");
  const token = `${signed}.${createHmac("sha256", secret).update(signed).digest("base64url")}`;
  await agent.v3("auth/enable");
  await t.resolves(agent.v3("kv/put", { key: base64("a") }, token));
  await agent.stop("SIGKILL");
  await agent.start(flags);
  t.match(await agent.v3("auth/status", {}, token), { enabled: true, authRevision });
  await agent.v3("auth/disable", {}, token);
  await agent.v3("auth/enable");
  await t.rejects(
    agent.v3("kv/put", { key: base64("a") }, token),
    /revision of auth store is old/,
    "disabling ends it",
  );
});

test("HashKV of a revision survives its compaction", { skip: notBuilt }, async (t) => {
  const agent = await started(t);
  for (let i = 0; i < 12; i++) {
    await agent.v3(i % 4 === 3 ? "kv/deleterange" : "kv/put", { key: base64(`k${i % 3}`) });
    await agent.v3("kv/put", { key: base64("same"), value: base64(String(i)) });
  }
  const hashes = new Map();
  for (const [revision, physical] of [
    [5, true],
    [9, false],
    [16, true],
  ]) {
    hashes.set(revision, await agent.v3("maintenance/hashkv", { revision }));
    await agent.v3("kv/compaction", { revision, physical });
    for (const [each, before] of hashes)
      t.strictSame(await agent.v3("maintenance/hashkv", { revision: each }), before);
  }
  await t.rejects(agent.v3("maintenance/hashkv", { revision: 6 }), /compacted/);
});

test("a learner is not ready until it is promoted", { skip: notBuilt }, async (t) => {
  const voter = await started(t);
  const learner = await BuiltAgent.create("b");
  t.teardown(() => learner.close());
  const { member } = await voter.v3("cluster/member/add", { peerURLs: [learner.peerUrl], isLearner: true });
  await learner.start({
    "initial-cluster": `a=${voter.peerUrl},b=${learner.peerUrl}`,
    "initial-cluster-state": "existing",
  });
  t.match(await get(learner.endpoint, "/readyz"), {
    status: 503,
    text: "[-]non_learner failed: not supported for learner",
  });
  t.match(await get(learner.endpoint, "/readyz?exclude=non_learner"), { status: 200 });
  t.match(await get(voter.endpoint, "/readyz/non_learner"), { status: 200 });
  await whenMembersAreReady(() => voter.v3("cluster/member/promote", { ID: member.ID }));
  await until("it is ready", async () => (await get(learner.endpoint, "/readyz")).status === 200);
});

test("grpc-proxy serves the metrics of a server", { skip: notBuilt }, async (t) => {
  const agent = await started(t);
  const [client, monitor, dead] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  await serve(t, [
    "grpc-proxy",
    "start",
    `--endpoints=${dead},${agent.endpoint}`,
    `--listen-addr=${client}`,
    `--metrics-addr=http://${monitor}`,
  ]);
  for (const endpoint of [client, monitor]) {
    const { text } = await get(endpoint, "/metrics");
    t.match(text, /^etcd_server_has_leader 1$/m);
    const types = text.match(/^# TYPE \w+/gm);
    t.equal(new Set(types).size, types.length, "each family once");
    const own = (await get(endpoint, "/proxy/metrics")).text;
    t.notMatch(own, "etcd_server_has_leader");
    t.strictSame(
      own.match(/^# TYPE \w+/gm).filter((type) => !types.includes(type)),
      [],
      "the proxy's names are there too",
    );
  }
  await agent.stop();
  t.match(await get(monitor, "/metrics"), {
    status: 500,
    text: /cannot read the metrics of any server.*ECONNREFUSED/,
  });
});

for (const role of ["follower", "leader"]) {
  test(`writes to a paused ${role} complete, once each`, { skip: notBuilt }, async (t) => {
    const members = await Promise.all(["a", "b", "c"].map((name) => BuiltAgent.create(name)));
    t.teardown(() => Promise.all(members.map((member) => member.close())));
    const flags = { "initial-cluster": members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",") };
    await Promise.all(members.map((member) => member.start(flags)));
    const states = await Promise.all(members.map((member) => member.v3("maintenance/status")));
    const paused =
      members[
        states.findIndex(({ leader, header }) => (leader === header.member_id) === (role === "leader"))
      ];
    const others = members.filter((member) => member !== paused);
    paused.signal("SIGSTOP");
    const keys = ["1", "2", "3", "4"].map(base64);
    const puts = Promise.all(keys.map((key) => paused.v3("kv/put", { key })));
    await until("the others have closed their connections", () =>
      others.every(({ log }) => log.includes("timed out waiting for data from the peer")),
    );
    paused.signal("SIGCONT");
    await t.resolves(puts);
    for (const key of keys) t.match(await others[0].v3("kv/range", { key }), { kvs: [{ version: "1" }] });
  });
}
