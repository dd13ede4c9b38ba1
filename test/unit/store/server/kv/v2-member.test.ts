/** The two doors of one keyspace, on a running server: what one side does, the other sees. */

import { type Test, test } from "tap";
import { type KvClient, KvError, type WatchResponse } from "../../../../../src/store/state/kv.ts";
import type { V2Client, V2Event, V2WatchRequest } from "../../../../../src/store/state/v2/v2-client.ts";
import { AuthUserAddRequest } from "../../../../../src/store/state/wire/admin-messages.ts";
import { startCluster } from "../../../../support/agents.ts";
import { until } from "../../../../support/until.ts";
import { aChange, eventText } from "../../../../support/v2-world.ts";

const cluster = await startCluster(1, { "heartbeat-interval": "30", "election-timeout": "300" });
const { kv, server } = cluster.agents[0]!.agent;
const v2 = server!.v2;
const bytes = (text: string): Buffer => Buffer.from(text);

test("a v2 client: set, get, directories, delete", async (t) => {
  const set = await v2.change(aChange({ path: "/x/y", value: "1" }));
  t.same([set.event.action, set.event.previous, set.event.node.value], ["set", null, bytes("1")]);
  t.equal(set.etcdIndex, set.event.node.modifiedIndex);
  const got = await v2.get({ path: "/x", recursive: false, quorum: true });
  t.same(
    got.event.node.nodes?.map(({ path }) => path),
    ["/x/y"],
  );
  t.equal(got.etcdIndex, set.etcdIndex);
  await t.rejects(v2.change(aChange({ operation: "delete", path: "/x" })), { message: "102: /x" });
  await v2.change(aChange({ operation: "delete", path: "/x", recursive: true }));
  await t.rejects(async () => v2.get({ path: "/x/y", recursive: false, quorum: false }), {
    message: "100: /x",
  });
});

test("a v2 set is a put to a v3 watcher", async (t) => {
  const next = watchPrefix(kv, "/cross/");
  await v2.change(aChange({ path: "/cross/a", value: "1" }));
  t.same(await next(), ["PUT /cross/a=1"]);
});

test("a v3 txn of three keys: a v2 client that waits for one after the other sees all three", async (t) => {
  let waitIndex = (await v2.get({ path: "/", recursive: true, quorum: true })).etcdIndex + 1;
  const put = (name: string): object => ({ request_put: { key: bytes(`/txn/${name}`), value: bytes(name) } });
  await kv.txn({ success: [put("a"), put("b"), put("c")] });
  const seen: string[] = [];
  while (seen.length < 3) {
    const event = await wait(v2, { path: "/txn", recursive: true, waitIndex });
    seen.push(event.node.path);
    waitIndex = event.node.modifiedIndex + 1;
  }
  t.same(seen, ["/txn/a", "/txn/b", "/txn/c"]);
});

test("the end of a v3 lease is `expire` to v2, one event a key", async (t) => {
  const { etcdIndex } = await v2.get({ path: "/", recursive: false, quorum: true });
  const put = (name: string, value: string) =>
    kv.put({ key: bytes(`/leased/${name}`), value: bytes(value), lease: 7n });
  // All at once: a busy machine may need longer than the lease lasts for one after the other.
  await Promise.all([kv.leaseGrant({ TTL: 1, ID: 7n }), put("a", "1"), put("b", "2")]);
  const first = await wait(v2, { path: "/leased", recursive: true, waitIndex: etcdIndex + 3 });
  const second = await wait(v2, { path: "/leased/b", waitIndex: first.node.modifiedIndex + 1 });
  t.match(eventText(first), /^expire \/leased\/a .* was \/leased\/a=1/);
  t.match(eventText(second), /^expire \/leased\/b .* was \/leased\/b=2/);
});

test("the end of a v2 directory takes its keys in one revision, and is one event", async (t) => {
  await v2.change(aChange({ path: "/short/a", value: "1" }));
  await v2.change(aChange({ path: "/short/b/c", value: "2" }));
  const next = watchPrefix(kv, "/short/");
  const last = await v2.change(
    aChange({
      path: "/short",
      operation: "update",
      isDirectory: true,
      ttlSeconds: 1,
    }),
  );
  const event = await wait(v2, { path: "/short/b/c", waitIndex: last.etcdIndex + 1 });
  t.match(eventText(event), /^expire \/short\/ /);
  t.same(await next(), ["DELETE /short/a", "DELETE /short/b/c"]);
  await t.rejects(async () => v2.get({ path: "/short", recursive: false, quorum: true }), {
    message: "100: /short",
  });
  t.same((await kv.leaseLeases({})).leases, [], "no lease is left");
});

test("who may not through one door may not through the other", async (t) => {
  const { admin } = server!;
  await admin.call("UserAdd", AuthUserAddRequest.create({ name: "root", password: "p" }));
  await admin.call("UserGrantRole", { user: "root", role: "root" });
  await admin.call("AuthEnable", {});
  t.equal((await fetch(`http://${cluster.agents[0]!.endpoint}/v2/keys/x`)).status, 401);
  const caller = { user: null, authRevision: 0 };
  await refused(t, (async () => v2.get({ path: "/", recursive: true, quorum: false }, { caller }))());
  await refused(t, v2.change(aChange({ path: "/x", value: "1" }), { caller }));
  await refused(t, wait(v2, { path: "/x", recursive: true }, { caller }));
  await v2.change(aChange({ path: "/x", value: "1" }));
});

test("it stops: a watcher ends without an event", async (t) => {
  const waiting = wait(v2, { path: "/never" }).catch((error: unknown) => error);
  await cluster.close();
  t.match(await waiting, /ended/);
});

async function refused(t: Test, call: Promise<unknown>): Promise<void> {
  const error = await call.then(
    () => null,
    (cause: unknown) => cause,
  );
  t.ok(error instanceof KvError && error.code === "auth.user-empty", `${error}`);
}

/** One long poll. */
function wait(client: V2Client, request: Partial<V2WatchRequest>, options = {}): Promise<V2Event> {
  const whole = { path: "/", recursive: false, stream: false, waitIndex: 0, ...request };
  return new Promise((resolve, reject) => {
    const sink = {
      event: (event: V2Event) => {
        resolve(event);
        return true;
      },
      ended: (error: Error | null) => reject(error ?? new Error("ended")),
    };
    client.watch(whole, sink, options).catch(reject);
  });
}

/** Each call gives the events of the next response. */
function watchPrefix(client: KvClient, prefix: string): () => Promise<string[]> {
  const responses: WatchResponse[] = [];
  const stream = client.openWatch({
    deliver(response) {
      if (response.events.length > 0) responses.push(response);
      return true;
    },
    closed() {},
  });
  stream.create({ key: bytes(prefix), range_end: bytes(`${prefix.slice(0, -1)}0`) });
  return async () => {
    await until(`${prefix} changes`, () => responses.length > 0);
    return responses.shift()!.events.map(({ type, kv: pair }) => {
      const { key, value } = pair!;
      return type === 0 ? `PUT ${Buffer.from(key)}=${Buffer.from(value)}` : `DELETE ${Buffer.from(key)}`;
    });
  };
}
