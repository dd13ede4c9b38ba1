/**
 * Moving in from etcd and out again: 10,000 keys with history, leases, users and roles go by snapshot from a real etcd into ours, and by
 * our snapshot into a real etcd, with Debian's etcdctl as the tool that operators have. All three hold the same.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "tap";
import { silent } from "../../src/base/ports.ts";
import { etcdutlFront } from "../../src/cli/compat/etcdutl/front.ts";
import { RemoteKv } from "../../src/store/client/remote-kv.ts";
import { testAgent } from "../support/agents.ts";
import { freePorts } from "../support/ports.ts";
import { call } from "../unit/cli/fake-terminal.ts";
import { systemClock } from "./clock.ts";
import { etcdctlMissing, etcdMissing, startEtcd } from "./etcd.ts";
import { etcdctl } from "./etcdctl.ts";

const keys = 10_000;
const leases = 50;
const bytes = (text: string): Buffer => Buffer.from(text);
const all = { key: Buffer.from([0]), range_end: Buffer.from([0]) };

function connect(endpoint: string): RemoteKv {
  return new RemoteKv(
    { endpoints: [endpoint], requestTimeoutMs: 60_000 },
    { clock: systemClock, logger: silent },
  );
}

async function fill(kv: RemoteKv): Promise<void> {
  for (let ID = 1n; ID <= leases; ID++) await kv.leaseGrant({ ID, TTL: 100_000 + Number(ID) });
  const put = (i: number, value: string) => {
    const lease = i % 7 === 0 ? BigInt(1 + (i % leases)) : 0n;
    return { request_put: { key: bytes(`key/${i}`), value: bytes(value), lease } };
  };
  for (let i = 0; i < keys; i += 100) {
    const success = Array.from({ length: 100 }, (_, at) => put(i + at, `value ${i + at}`));
    await kv.txn({ success });
  }
  // Revisions of their own, deletions among them, on both sides of a compaction.
  for (let i = 0; i < 300; i++) {
    await kv.txn({ success: [put(i * 3, "again")] });
    if (i % 10 === 0) await kv.deleteRange({ key: bytes(`key/${i * 5}`) });
    if (i === 100) await kv.compact({ revision: 150, physical: true });
  }
  const plain = { options: undefined, hashedPassword: "" };
  for (const name of ["root", "ann", "bob"])
    await kv.call("UserAdd", { name, password: `of ${name}`, ...plain });
  for (const name of ["root", "reader"]) await kv.call("RoleAdd", { name });
  const perm = { permType: 2, key: bytes("key/"), range_end: bytes("key0") };
  await kv.call("RoleGrantPermission", { name: "reader", perm });
  await kv.call("UserGrantRole", { user: "root", role: "root" });
  await kv.call("UserGrantRole", { user: "ann", role: "reader" });
}

/** All that is to stay the same. */
async function contents(endpoint: string): Promise<object> {
  const kv = connect(endpoint);
  try {
    const now = await kv.range(all);
    const { hash, compact_revision } = await kv.call("HashKV", { revision: 0 });
    const held = (await kv.leaseLeases({})).leases.map(({ ID }) => ID).sort((a, b) => Number(a - b));
    const granted = await Promise.all(held.map((ID) => kv.leaseTimeToLive({ ID, keys: true })));
    const users = (await kv.call("UserList", {})).users.sort();
    // What root may do is shown by later releases only.
    const roles = (await kv.call("RoleList", {})).roles.filter((role) => role !== "root");
    return {
      revision: now.header!.revision,
      kvs: now.kvs,
      before: (await kv.range({ ...all, revision: 200 })).kvs,
      hash,
      compact_revision,
      leases: granted.map(({ ID, grantedTTL, keys }) => [ID, grantedTTL, keys.map(String).sort()]),
      users: await Promise.all(users.map(async (name) => [name, (await kv.call("UserGet", { name })).roles])),
      roles: await Promise.all(roles.map(async (role) => [role, (await kv.call("RoleGet", { role })).perm])),
    };
  } finally {
    kv.close();
  }
}

test("from etcd into ours, and back", {
  skip: etcdMissing || etcdctlMissing,
}, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "argosy-moving-"));
  t.teardown(() => rmSync(directory, { recursive: true, force: true }));
  const files = { in: join(directory, "in.db"), out: join(directory, "out.db") };
  const patient = "--command-timeout=120s";

  const first = await startEtcd();
  t.teardown(() => first.stop());
  const kv = connect(first.endpoint);
  await fill(kv).finally(() => kv.close());
  const expected = await contents(first.endpoint);
  t.match(expected, { kvs: { length: 9975 }, users: { length: 3 }, leases: { length: leases } });
  t.match(await etcdctl(first.endpoint, [patient, "snapshot", "save", files.in]), { exitCode: 0 });

  const [peer, port] = await freePorts(2);
  const peerUrl = `http://127.0.0.1:${peer}`;
  const cluster = { name: "m1", "data-dir": join(directory, "ours"), "initial-cluster": `m1=${peerUrl}` };
  const flags = Object.entries({ ...cluster, "initial-advertise-peer-urls": peerUrl });
  const words = flags.flatMap(([name, value]) => [`--${name}`, value]);
  const restored = await call(["snapshot", "restore", files.in, ...words], {}, { front: etcdutlFront });
  t.equal(restored.code, 0, restored.err);
  const listen = { "listen-client-urls": `http://127.0.0.1:${port}`, units: "off", network: "off" };
  const ours = testAgent("m1", port!, { ...cluster, ...listen });
  t.teardown(() => ours.stop());
  await ours.start();
  await ours.agent.server!.published;
  t.strictSame(await contents(ours.endpoint), expected, "ours holds what etcd held");
  t.match(await etcdctl(ours.endpoint, [patient, "snapshot", "save", files.out]), { exitCode: 0 });

  const hashes = await Promise.all(
    [files.in, files.out].map((file) => call(["hashkv", file, "-w", "json"], {}, { front: etcdutlFront })),
  );
  t.match(JSON.parse(hashes[0]!.out), { hash: (expected as { hash: number }).hash }, "etcdutl hashkv agrees");
  t.equal(hashes[1]!.out, hashes[0]!.out);

  const back = join(directory, "back");
  const restore = ["snapshot", "restore", files.out, "--name", "oracle", "--data-dir", back];
  const url = "http://127.0.0.1:1";
  const again = ["--initial-cluster", `oracle=${url}`, "--initial-advertise-peer-urls", url];
  t.match(await etcdctl("", [...restore, ...again]), { exitCode: 0 });
  const last = await startEtcd({ directory: back });
  t.teardown(() => last.stop());
  t.strictSame(await contents(last.endpoint), expected, "and so does the etcd that was restored from ours");
});
