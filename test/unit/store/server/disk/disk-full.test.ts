/**
 * Servers on a small file system (tmpfs) that fills up. A full majority rejects writes and serves reads, and a full minority falls behind
 * alone. Both recover when there is space, with every acknowledged write.
 */

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, statfsSync } from "node:fs";
import { open } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { test } from "tap";
import { silent } from "../../../../../src/base/ports.ts";
import { ApiClient } from "../../../../../src/cli/client.ts";
import { systemClock } from "../../../../../src/host/clock.ts";
import { RemoteKv } from "../../../../../src/store/client/remote-kv.ts";
import { automaticBytesMax } from "../../../../../src/store/server/kv/full-disk.ts";
import type { KvClient } from "../../../../../src/store/state/kv.ts";
import { etcdctlMissing } from "../../../../compat/etcd.ts";
import { etcdctl } from "../../../../compat/etcdctl.ts";
import { type TestAgent, testAgent } from "../../../../support/agents.ts";
import { freePorts } from "../../../../support/ports.ts";
import { until } from "../../../../support/until.ts";

const skip = process.getuid?.() === 0 ? false : "needs root to mount a small file system";
const mebi = 1024 * 1024;

/** Three servers; the first `sharing` of them have their data on one file system of `bytes`. */
async function cluster(bytes: number, sharing = 2) {
  const root = mkdtempSync(join(tmpdir(), "argosy-full-"));
  const small = join(root, "small");
  mkdirSync(small);
  execFileSync("mount", ["-t", "tmpfs", "-o", `size=${bytes}`, "tmpfs", small]);
  const ports = await freePorts(6);
  const initial = [1, 2, 3].map((n) => `m${n}=http://127.0.0.1:${ports[n - 1]}`).join(",");
  const agents = [1, 2, 3].map((n) =>
    testAgent(`m${n}`, ports[n + 2]!, {
      name: `m${n}`,
      "initial-cluster": initial,
      "data-dir": join(n <= sharing ? small : root, `m${n}`),
      "listen-client-urls": `http://127.0.0.1:${ports[n + 2]}`,
      units: "off",
      network: "off",
    }),
  );
  const close = async (): Promise<void> => {
    await Promise.allSettled(agents.map((agent) => agent.stop()));
    execFileSync("umount", [small]);
    rmSync(root, { recursive: true, force: true });
  };
  try {
    await Promise.all(agents.map((agent) => agent.start()));
    await Promise.all(agents.map(({ agent }) => agent.server?.published));
  } catch (error) {
    await close();
    throw error;
  }
  return { agents, small, close, urls: ports.slice(3).map((port) => `http://127.0.0.1:${port}`) };
}

/** One server on a small file system, not started yet. */
async function onlyServer() {
  const small = mkdtempSync(join(tmpdir(), "argosy-full-"));
  execFileSync("mount", ["-t", "tmpfs", "-o", `size=${96 * mebi}`, "tmpfs", small]);
  const [clientPort, peerPort] = (await freePorts(2)) as [number, number];
  const agent = testAgent("m1", clientPort, {
    ...{ name: "m1", "initial-cluster": `m1=http://127.0.0.1:${peerPort}`, units: "off", network: "off" },
    ...{ "data-dir": join(small, "data"), "listen-client-urls": `http://127.0.0.1:${clientPort}` },
  });
  const close = async () => {
    await agent.stop();
    execFileSync("umount", [small]);
    rmSync(small, { recursive: true });
  };
  return { agent, small, close };
}

/** Returns a function that makes inodes available again. */
function useAllInodes(directory) {
  execFileSync("mount", ["-o", "remount,nr_inodes=200", directory]);
  while (statfsSync(directory).ffree > 0) mkdtempSync(join(directory, "empty"));
  return () => execFileSync("mount", ["-o", "remount,nr_inodes=10000", directory]);
}

function freeBytes(directory: string): number {
  const { bavail, bsize } = statfsSync(directory);
  return bavail * bsize;
}

/** Somebody else's file that leaves so much free. Returns how to remove it. */
async function fill(directory: string, leave: number): Promise<() => void> {
  const path = join(directory, "somebody-elses");
  const file = await open(path, "a");
  const piece = Buffer.alloc(256 * 1024);
  try {
    while (freeBytes(directory) > leave) {
      const bytes = Math.min(piece.length, freeBytes(directory) - leave);
      await file.write(piece, 0, bytes);
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
  } finally {
    await file.close();
  }
  return () => rmSync(path);
}

const key = (name: string): Buffer => Buffer.from(name);

async function outcome(kv: KvClient, name: string, value: Uint8Array = Buffer.from("v")): Promise<string> {
  return kv.put({ key: key(name), value }).then(
    () => "ok",
    (error: { code: string }) => error.code,
  );
}

async function missing(kv: KvClient, names: readonly string[]): Promise<string[]> {
  const { kvs } = await kv.range({ key: key("a"), range_end: key("z") });
  const found = new Set(kvs.map((each) => Buffer.from(each.key).toString()));
  return names.filter((name) => !found.has(name));
}

/**
 * Puts until told to stop, on one member; the names that were acknowledged. Only the first values are large. More would race the check of
 * the disk for the preallocated rest of the log, and a majority without that cannot serve linearizable reads.
 */
function load(agent: TestAgent, prefix: string): { stop(): Promise<string[]> } {
  let running = true;
  const acknowledged: string[] = [];
  const done = (async () => {
    for (let i = 0; running; i++) {
      const name = `${prefix}${i}`;
      const bytes = i < 50 ? 20_000 : 20;
      if ((await outcome(agent.agent.kv, name, Buffer.alloc(bytes, i))) === "ok") acknowledged.push(name);
      else await new Promise((resolve) => setTimeout(resolve, 20));
    }
  })();
  return {
    stop: async () => {
      running = false;
      await done;
      return acknowledged;
    },
  };
}

for (const [how, leave] of [
  ["almost full", 2 * mebi],
  ["full to the last byte", 0],
] as const) {
  test(`a majority that is ${how} under load`, { skip }, async (t) => {
    const { agents, small, close } = await cluster(64 * mebi);
    t.teardown(close);
    const kvs = agents.map(({ agent }) => agent.kv);
    const loads = agents.map((agent, n) => load(agent, `k${n}-`));
    await until("the load is on its way", () => agents[0]!.agent.server!.store.revision > 50);
    const remove = await fill(small, leave);
    for (const kv of kvs)
      await until("writes are refused", async () => (await outcome(kv, "probe")) === "kv.no-space");
    for (const [n, kv] of kvs.entries()) {
      // What the others took before they knew may have found no room here: it then serves what it has.
      const serializable = n < 2 && leave === 0;
      const { kvs: found } = await kv.range({ key: key("k0-1"), serializable });
      t.equal(found.length, 1, "reads go on");
    }
    t.equal(await outcome(kvs[1]!, "probe"), "kv.no-space");
    t.ok(agents[0]!.said.includes("disk almost full; free some space"));
    await kvs[2]!.deleteRange({ key: key("k1-1") });
    remove();
    for (const kv of kvs) await until("writes are taken", async () => (await outcome(kv, "probe")) === "ok");
    const acknowledged = (await Promise.all(loads.map((one) => one.stop()))).flat();
    const names = acknowledged.filter((name) => name !== "k1-1");
    t.ok(names.length > 50, `${names.length} writes acknowledged`);
    for (const kv of kvs) t.strictSame(await missing(kv, names), []);
    await agents[0]!.stop();
    await agents[0]!.start();
    t.strictSame(await missing(agents[0]!.agent.kv, names), [], "after a restart");
  });
}

test("a full minority falls behind alone, sends its clients away, and catches up", { skip }, async (t) => {
  const { agents, small, close, urls } = await cluster(128 * mebi, 1);
  t.teardown(close);
  const [full, other] = [agents[0]!.agent.server!, agents[1]!.agent.server!];
  const connect = (endpoints: string[]): RemoteKv => {
    const remote = new RemoteKv(
      { endpoints, requestTimeoutMs: 60_000 },
      { clock: systemClock, logger: silent },
    );
    t.teardown(() => remote.close());
    return remote;
  };
  const seen = { created: false, events: 0 };
  const watch = connect(urls).openWatch({
    deliver({ events }) {
      seen.created = true;
      seen.events += events.length;
      return true;
    },
    closed() {},
  });
  watch.create({ key: key("late") });
  await until("the watch is created", () => seen.created);
  const remove = await fill(small, 0);
  const names = Array.from({ length: 16 }, (_, n) => `large${n}`);
  for (const name of names)
    await until(
      `${name} is written`,
      async () => (await outcome(other.kv, name, Buffer.alloc(mebi))) === "ok",
    );
  await until("it is a follower, and behind", () => full.isBehind() && full.shell.role === "follower");

  t.equal(await outcome(connect(urls.slice(0, 1)), "rejected"), "kv.unavailable");
  t.equal(await outcome(connect(urls), "late"), "ok", "a write moves to the next server");
  await until("the watch has moved", () => seen.events === 1);
  const response = await fetch(`${urls[0]}/v3/kv/range`, { method: "POST", body: '{"key":"YQ=="}' });
  t.equal(response.status, 503);
  await t.rejects(response.text(), "the gateway breaks the connection");
  await t.test("etcd's Go client", { skip: etcdctlMissing }, async (t) => {
    // It sends its request to any one endpoint, so most of these begin at the full server.
    const endpoints = [urls[0], urls[0], urls[0], urls[1]].join();
    for (let n = 0; n < 8; n++) t.match(await etcdctl(endpoints, ["put", "go", `${n}`]), { exitCode: 0 });
    t.match((await other.kv.range({ key: key("go") })).kvs, [{ version: 8 }]);
    t.match(await etcdctl(urls[0]!, ["put", "go", "alone"]), {
      exitCode: 1,
      stderr: /Error: .*disk is stalled or full/,
    });
    const snapshot = await etcdctl(urls[0]!, ["snapshot", "save", join(t.testdir(), "db")]);
    t.match(snapshot.stderr, /Error: .*disk is stalled or full/);
  });
  const { problems } = await new ApiClient(urls[0]!).call("GET /argosy/v1/status");
  t.match(problems.join("\n"), /this server is behind.*disk is almost full/s);
  const cli = new ApiClient(urls.join());
  await cli.call("GET /argosy/v1/status");
  t.equal(cli.endpoint, urls[1]);
  t.equal(other.store.alarms.size, 0);

  remove();
  await until("it catches up", () => !full.isBehind() && full.store.revision === other.store.revision);
  t.strictSame(await missing(connect(urls.slice(0, 1)), [...names, "late", "rejected"]), ["rejected"]);
});

test("a write that a full server has accepted finishes before it sends its clients away", {
  skip,
}, async (t) => {
  const { agents, small, close, urls } = await cluster(512 * mebi, 1);
  t.teardown(close);
  const full = agents[0]!.agent.server!;
  const remote = new RemoteKv(
    { endpoints: urls, requestTimeoutMs: 60_000 },
    { clock: systemClock, logger: silent },
  );
  t.teardown(() => remote.close());
  // The log needs the reserve for its next segment.
  const reserve = join(agents[0]!.dataDir, "member/reserve");
  await until("the reserve is made", () => existsSync(reserve));
  await fill(small, 0);
  await until("it has seen the disk", () => full.disk!.isLow);
  const outcomes = new Set<string>();
  let checks = 0;
  full.disk!.onLook(() => checks++);
  for (let n = 0; n < 300 && (n === 0 || remote.serverUrl.startsWith(urls[0]!)); n++) {
    outcomes.add(await outcome(remote, `k${n}`, Buffer.alloc(200_000)));
    // The database gets the chance to take the space that was released for the log.
    const later = checks + 3;
    if (!existsSync(reserve)) await until("the disk is checked again", () => checks >= later);
  }
  t.strictSame([...outcomes], ["ok"]);
  t.equal(remote.serverUrl, `${urls[1]}/`);

  await until("its log is full too", async () => {
    await outcome(remote, "large", Buffer.alloc(mebi));
    return full.disk!.isBlocking || full.shell.isStalled;
  });
  // Closing waits for a check of the disk that is under way, while the waiting write fails at once.
  const closeDisk = full.disk!.close.bind(full.disk);
  full.disk!.close = async () => {
    await closeDisk();
    await until("the write has failed", () => !full.disk!.isBlocking);
    await setImmediate();
  };
  await t.resolves(agents[0]!.stop(), "a stop is no fatal error");
  const remove = await fill(small, 0);
  await t.resolves(agents[0]!.start(), "the log has left a reserve for the next start");
  remove();
  await until("it catches up", async () => (await outcome(agents[0]!.agent.kv, "probe")) === "ok");
});

test("the only server serves its operator on a full disk, or fails with the reason", { skip }, async (t) => {
  const { agent, small, close } = await onlyServer();
  const remote = new RemoteKv(
    { endpoints: [agent.endpoint], requestTimeoutMs: 60_000 },
    { clock: systemClock, logger: silent },
  );
  t.teardown(async () => {
    remote.close();
    await close();
  });
  const snapshotHas = async (text: string): Promise<boolean> => {
    const blobs: Buffer[] = [];
    for await (const { blob } of remote.snapshot()) blobs.push(Buffer.from(blob));
    return Buffer.concat(blobs).includes(text);
  };
  await agent.start();
  // Deleting one of these takes more than its size in the database's queue, and a few bytes in the log.
  for (let n = 0; n < 12; n++) await remote.put({ key: key(`long${n}-${"k".repeat(mebi)}`) });
  for (const name of ["kept", "deleted"])
    await remote.put({ key: key(name), value: key(`value of ${name}`) });
  t.ok(await snapshotHas("value of deleted"));
  const remove = await fill(small, 0);
  await until("writes are rejected", async () => (await outcome(remote, "probe")) === "kv.no-space");

  const { header } = await remote.deleteRange({ key: key("deleted") });
  await remote.compact({ revision: header!.revision, physical: true });
  t.strictSame(await missing(remote, ["kept", "deleted"]), ["deleted"]);
  t.strictSame([await snapshotHas("value of kept"), await snapshotHas("value of deleted")], [true, false]);
  const { hash } = await remote.call("HashKV", { revision: 0 });
  t.type(hash, "number");
  await t.rejects(remote.call("Defragment", {}), { code: "kv.no-space" });

  const deletes = Array.from({ length: 12 }, (_, n) => ({
    key: key(`long${n}-`),
    range_end: key(`long${n}.`),
  }));
  const reason = { code: "kv.unavailable", message: /this server's disk is full/ };
  await t.rejects(async () => {
    for (const request of deletes) await remote.deleteRange(request);
  }, reason);
  t.equal((await remote.range({ key: key("kept"), serializable: true })).count, 1);
  t.ok(await snapshotHas("value of kept"), "with a full queue");

  remove();
  await until("writes are taken", async () => (await outcome(remote, "probe")) === "ok");
});

test("a disk without inodes counts as full, and the database stays readable", { skip }, async (t) => {
  const { agents, small, close } = await cluster(256 * mebi, 1);
  t.teardown(close);
  const { kv, server } = agents[0]!.agent;
  await until("the reserve is made", () => existsSync(join(agents[0]!.dataDir, "member/reserve")));
  const addInodes = useAllInodes(small);
  // A large value needs a new value file.
  t.equal(await outcome(kv, "large", Buffer.alloc(100_000)), "ok");
  await until("the disk is reported", () => server!.disk!.isLow && server!.disk!.freeBytes === 0);
  const blobs: Buffer[] = [];
  for await (const { blob } of server!.admin.snapshot()) blobs.push(Buffer.from(blob));
  t.ok(Buffer.concat(blobs).includes("large"), "a snapshot works");
  addInodes();
  await until(
    "it recovers",
    () => !server!.disk!.isLow && agents[0]!.said.includes("database is writing again"),
  );
  t.strictSame(await missing(kv, ["large"]), []);
});

test("the next process clears the alarm of a disk that had no inodes", { skip }, async (t) => {
  const { agent, small, close } = await onlyServer();
  t.teardown(close);
  await agent.start();
  await until("the reserve is made", () => existsSync(join(agent.dataDir, "member/reserve")));
  const addInodes = useAllInodes(small);
  t.equal(await outcome(agent.agent.kv, "large", Buffer.alloc(100_000)), "ok");
  await until("the alarm is raised", () => agent.agent.server.store.alarms.size > 0);
  await agent.stop();
  addInodes();
  await agent.start();
  await until("writes are taken", async () => (await outcome(agent.agent.kv, "probe")) === "ok");
  t.strictSame(await missing(agent.agent.kv, ["large"]), []);
});

test("a start without disk space or inodes says so", { skip }, async (t) => {
  const { agent, small, close } = await onlyServer();
  t.teardown(close);
  const expected = { code: "data-dir.unusable", message: /free some disk space or inodes/ };
  const remove = await fill(small, 0);
  await t.rejects(agent.start(), expected, "the first start");
  remove();
  await agent.start();
  t.equal(await outcome(agent.agent.kv, "before"), "ok");
  await agent.stop();
  const addInodes = useAllInodes(small);
  await t.rejects(agent.start(), expected, "a restart");
  addInodes();
  await agent.start();
  t.strictSame(await missing(agent.agent.kv, ["before"]), []);
});

test("the agent's own writes pass the alarm of a full disk, within a budget", { skip }, async (t) => {
  const { agents, small, close } = await cluster(64 * mebi);
  t.teardown(close);
  const kvs = agents.map(({ agent }) => agent.kv);
  const write = (name: string, onFullDisk?: "command" | "automatic", bytes = 1): Promise<string> =>
    kvs[0]!
      .txn({ success: [{ request_put: { key: key(name), value: Buffer.alloc(bytes) } }] }, { onFullDisk })
      .then(
        () => "ok",
        (error: { code: string }) => error.code,
      );
  await until("the reserve is made", () => existsSync(join(agents[0]!.dataDir, "member/reserve")));
  const remove = await fill(small, 0);
  await until("the alarm is raised", async () => (await outcome(kvs[2]!, "probe")) === "kv.no-space");
  await agents[0]!.agent.server!.kv.barrier();
  t.equal(await write("client"), "kv.no-space");
  t.equal(await write("first", "automatic", automaticBytesMax), "ok");
  await kvs[0]!.txn(
    { success: [{ request_delete_range: { key: key("probe") } }] },
    { onFullDisk: "automatic" },
  );
  t.equal(await write("second", "automatic"), "kv.no-space", "the budget is spent");
  t.equal(await write("command", "command"), "ok");
  t.equal(await write("third", "automatic"), "ok", "a command renews it");
  for (const kv of kvs)
    t.strictSame(await missing(kv, ["client", "first", "second", "command", "third"]), ["client", "second"]);
  remove();
  await until("writes are taken", async () => (await write("client")) === "ok");
});

test("a log whose own disk gets full refuses writes, and goes on", { skip }, async (t) => {
  const root = mkdtempSync(join(tmpdir(), "argosy-full-"));
  const small = join(root, "log");
  mkdirSync(small);
  execFileSync("mount", ["-t", "tmpfs", "-o", `size=${64 * mebi}`, "tmpfs", small]);
  const [clientPort, peerPort] = (await freePorts(2)) as [number, number];
  const agent = testAgent("m1", clientPort, {
    ...{ name: "m1", "initial-cluster": `m1=http://127.0.0.1:${peerPort}`, units: "off", network: "off" },
    ...{ "data-dir": join(root, "data"), "wal-dir": join(small, "wal") },
    "listen-client-urls": `http://127.0.0.1:${clientPort}`,
  });
  t.teardown(async () => {
    await agent.stop();
    execFileSync("umount", [small]);
    rmSync(root, { recursive: true, force: true });
  });
  await agent.start();
  const writers = load(agent, "k");
  await until("the load is on its way", () => agent.agent.server!.store.revision > 50);
  const remove = await fill(small, 0);
  const { kv } = agent.agent;
  await until("writes are refused", async () => (await outcome(kv, "probe")) === "kv.no-space");
  t.equal((await kv.range({ key: key("k1") })).kvs.length, 1, "reads go on");
  const useUpTheLog = async (): Promise<void> => {
    for (let n = 0; n < 100; n++) await kv.deleteRange({ key: Buffer.alloc(mebi, "x") });
  };
  await t.rejects(useUpTheLog(), { message: /disk is full.*may still be applied/, mayStillApply: true });
  await t.rejects(kv.deleteRange({ key: key("k1") }), { message: /disk is full/, mayStillApply: false });
  remove();
  await until("writes are taken", async () => (await outcome(kv, "probe")) === "ok");
  const names = await writers.stop();
  t.strictSame(await missing(kv, names), []);
});

test("a member that starts on a full disk serves clients while its log has space", {
  skip,
}, async (t) => {
  const { agents, small, close } = await cluster(64 * mebi, 1);
  t.teardown(close);
  const [m1, m2] = agents as [TestAgent, TestAgent];
  t.equal(await outcome(m2.agent.kv, "before"), "ok");
  await until("m1 has it", () =>
    m1.agent.kv.range({ key: key("before") }).then(({ kvs }) => kvs.length === 1),
  );
  // The reserve file is made a little after the start.
  await until("the reserve is made", () => existsSync(join(m1.dataDir, "member/reserve")));
  // Another program takes all that each start releases.
  await m1.stop();
  await fill(small, 0);
  await m1.start();
  await m1.stop();
  const remove = await fill(small, 0);
  await m1.start();
  t.equal((await m1.agent.kv.range({ key: key("before") })).kvs.length, 1);
  await until("writes are taken", async () => (await outcome(m1.agent.kv, "probe")) === "ok");
  remove();
});
