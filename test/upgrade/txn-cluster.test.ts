/** Transactions with several members of a oneof, and a full store, in clusters that run commit 85aac275. */

import { connect } from "node:http2";
import { test } from "tap";
import { grpcFrame } from "../../src/store/wire/grpc-frame.ts";
import { roleFuzzer } from "../fuzz/role-fuzzer.ts";
import { BuiltAgent, base64, builtExecutable } from "../support/built-agent.ts";
import { initializedCluster } from "../support/initialized.ts";
import { seededRandom } from "../support/random.ts";
import { crashingTxn, hiddenPut } from "../support/raw-protobuf.ts";
import { until } from "../support/until.ts";
import { release, releasedCommits } from "./releases.ts";

const { executable: released, skip } = await release(releasedCommits.secured);

async function startCluster(t, executables) {
  const members = await Promise.all(executables.map((_, at) => BuiltAgent.create(`m${at}`)));
  t.teardown(() => Promise.all(members.map((member) => member.close())));
  const flags = { "initial-cluster": members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join() };
  await Promise.all(members.map((member, at) => member.start(flags, executables[at])));
  return { members, flags };
}

async function sendTxn({ endpoint }, message) {
  const session = connect(`http://${endpoint}`).on("error", () => {});
  const headers = { ":method": "POST", ":path": "/etcdserverpb.KV/Txn", "content-type": "application/grpc" };
  const stream = session.request(headers).on("error", () => {});
  await new Promise((resolve) => stream.on("close", resolve).resume().end(grpcFrame(message)));
  session.destroy();
}

/** The keys of the test on each member, read after everything that was committed. */
function keysOf(members) {
  const read = (member) => member.v3("kv/range", { key: base64("a"), range_end: base64("z") });
  const names = ({ kvs = [] }) => kvs.map(({ key, mod_revision }) => `${atob(key)}@${mod_revision}`).join();
  return until("all members respond", () =>
    Promise.all(members.map((each) => read(each).then(names))).catch(() => null),
  );
}

test("old and new members agree, whichever receives the request", { skip }, async (t) => {
  const { members } = await startCluster(t, [released, builtExecutable, released]);
  const [old, current] = members;
  await sendTxn(current, hiddenPut("a", "through-new"));
  await sendTxn(current, crashingTxn("a"));
  await sendTxn(old, hiddenPut("a", "through-old"));
  const [first, ...others] = await keysOf(members);
  t.match(first, /^through-old@\d+,x@\d+$/, "the new member ran the last request of the operation");
  t.strictSame(others, [first, first]);
  const { stdout } = await current.shell("agent debug wal data | grep ambiguous=true");
  t.match(stdout, /^[^\n]* kind=txn .* caller=- time=\S+\n$/, "the log shows the old member's entry");
});

test("a cluster that is stuck on an entry comes back when it is upgraded", { skip }, async (t) => {
  const { members, flags } = await startCluster(t, [released, released, released]);
  await members[0].v3("kv/put", { key: base64("before") });
  const [before] = await keysOf(members);
  await sendTxn(members[0], crashingTxn("a"));
  await until("a member has crashed", () => members.some(({ log }) => log.includes("fatal error")));
  await Promise.all(members.map((member) => member.stop("SIGKILL")));
  await Promise.all(members.map((member) => member.start(flags)));
  t.strictSame(await keysOf(members), [before, before, before]);
  t.ok(await members[1].v3("kv/put", { key: base64("after") }));
});

test("the fuzzer finds the role bypass and the crash in the release", {
  skip,
  timeout: 300_000,
}, async (t) => {
  const { runCase } = await roleFuzzer(t, "application", await initializedCluster(t, [], released));
  const found = new Set();
  for (let number = 0; number < 200 && !found.has("crash"); number++)
    for (const { kind } of await runCase(seededRandom(1_000_003 + number))) found.add(kind);
  for (const kind of ["changed", "read", "crash"]) t.ok(found.has(kind), kind);
});

for (const [name, executable] of [
  ["all servers are upgraded", builtExecutable],
  ["a server runs the release", released],
]) {
  test(`revocation in a full store when ${name}`, { skip, timeout: 300_000 }, async (t) => {
    const { must, agent, enter, run } = await initializedCluster(t, ["--quota-backend-bytes=300000"]);
    await enter("s2", 2, await must("token create --role server"));
    await run("s2", [], executable);
    await until("s2 votes", async () => !/learner/i.test((await must("member list")).replace(/.*\n/, "")));
    await enter("s3", 3, await must("token create --role server"));
    const token = await must("token create --role worker");
    await enter("w1", 4, token);
    await must("credentials create shop --prefix /shop/");
    await until("the store is full", async () => (await agent(`put /big ${"x".repeat(100_000)}`)).code !== 0);
    t.match(await must("alarm list"), /NOSPACE/);
    for (const line of ["credentials revoke shop", `token revoke ${token}`, "machine remove w1"])
      await must(line);
    const removal = await agent("machine remove s3");
    if (executable === released) t.match(removal.stderr, /store is full.*older release/);
    else t.equal(removal.code, 0, removal.stderr);
    const records = (at) => must("get --prefix /_argosy/trust/ --keys-only", at);
    t.equal(await records("s2"), await records("s1"), "both servers have the same records");
    t.notMatch(await records(), /shop|w1/);
    t.equal(/\/revoked\//.test(await records()), executable !== released);
    const reason = executable === released ? /older release/ : /store is full/;
    t.match(await agent("recovery-key rotate"), { code: 1, stderr: reason });
    t.not((await agent("token create --role worker")).code, 0, "new records are still rejected");
  });
}
