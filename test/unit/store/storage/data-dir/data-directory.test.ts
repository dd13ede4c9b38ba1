import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { test } from "tap";
import { ClusterId, MemberId } from "../../../../../src/base/ids.ts";
import { inspect, openDataDirectory } from "../../../../../src/store/storage/data-dir/data-directory.ts";
import { DataDirError } from "../../../../../src/store/storage/data-dir/errors.ts";
import { lockDirectory } from "../../../../../src/store/storage/data-dir/lock.ts";

const identity = { clusterId: ClusterId(0xc1n), memberId: MemberId(0xffff_ffff_ffff_fffen), name: "h1" };

test("a new directory is private, and remembers whose it is", async (t) => {
  const path = join(t.testdir(), "deep", "data");
  t.equal(await inspect(path), null);
  t.notOk(fs.existsSync(path), "inspect creates nothing");
  const first = await openDataDirectory(path, identity);
  t.match(first, {
    created: true,
    member: identity,
    wal: join(path, "member/wal"),
    db: join(path, "member/db"),
  });
  t.equal(fs.statSync(path).mode & 0o777, 0o700);
  t.strictSame(fs.readdirSync(path), ["member"], "a host may have more beside it");
  t.strictSame(fs.readdirSync(join(path, "member")).sort(), ["lock", "member.json", "snap"]);
  await first.close();
  t.strictSame(await inspect(path), identity);
  const again = await openDataDirectory(path, { name: "renamed" });
  t.match(again, { created: false, member: identity });
  t.equal(again.snap, join(path, "member/snap"));
  await again.close();
});

const memberFile = (change: object = {}): string =>
  JSON.stringify({ formatVersion: 1, clusterId: "c1", memberId: "fffffffffffffffe", name: "h1", ...change });

test("a member can be taken out of its directory, and another one put in", async (t) => {
  const [here, restored] = [join(t.testdir(), "here"), join(t.testdirName, "restored")];
  await (await openDataDirectory(here, identity)).close();
  const other = { ...identity, clusterId: ClusterId(0x99n) };
  await (await openDataDirectory(restored, other)).close();
  fs.rmSync(join(here, "member"), { recursive: true });
  t.equal(await inspect(here), null);
  fs.renameSync(join(restored, "member"), join(here, "member"));
  t.strictSame(await inspect(here), other);
});

test("a member of an earlier build is moved, also if that was broken off", async (t) => {
  const root = t.testdir();
  const names = ["wal", "db", "snap", "registered", "member.json"];
  for (let moved = 0; moved <= names.length; moved++) {
    const path = join(root, `${moved}`);
    fs.mkdirSync(join(path, "member.new"), { recursive: true });
    names.forEach((name, at) => {
      const place = join(path, at < moved ? "member.new" : "", name);
      if (name === "member.json") fs.writeFileSync(place, memberFile());
      else fs.mkdirSync(place);
    });
    if (moved % 2 === 0) fs.writeFileSync(join(path, "member"), "what kept etcd out");
    t.strictSame(await inspect(path), identity);
    const running = await lockDirectory(path);
    await t.rejects(openDataDirectory(path, identity), { code: "data-dir.locked" });
    await running.release();
    const open = await openDataDirectory(path, identity);
    t.match(open, { created: false, member: identity });
    await open.close();
    t.strictSame(fs.readdirSync(path), ["member"]);
    t.strictSame(fs.readdirSync(join(path, "member")).sort(), [...names].sort());
    t.strictSame(await inspect(path), identity);
  }
});

test("a start without the member's name hears the name", async (t) => {
  const path = t.testdir();
  const start = { joined: false, members: [] };
  await (await openDataDirectory(path, { ...identity, name: "c", start })).close();
  const other = { ...identity, clusterId: ClusterId(0x99n) };
  await t.rejects(openDataDirectory(path, other), {
    message: /belongs to cluster c1, not to cluster 99; start with --name c, or /,
  });
  await t.rejects(openDataDirectory(path, { ...other, name: "c" }), {
    message: /with the flags it was created with/,
  });
});

for (const [what, files, code] of [
  ["of another cluster", { "member.json": memberFile({ clusterId: "99" }) }, "data-dir.foreign"],
  ["of another member", { "member.json": memberFile({ memberId: "99" }) }, "data-dir.foreign"],
  ["of a newer release", { "member.json": memberFile({ formatVersion: 2 }) }, "data-dir.version"],
  ["with half a member file", { "member.json": memberFile().slice(0, 20) }, "data-dir.damaged"],
  ["with ids that are none", { "member.json": memberFile({ memberId: 5 }) }, "data-dir.damaged"],
  ["with a store but no member file", { wal: {}, db: {} }, "data-dir.damaged"],
  ["of etcd", { snap: { db: "x" }, wal: {} }, "data-dir.foreign"],
] as const) {
  test(`a directory ${what} is refused and left alone`, async (t) => {
    const path = t.testdir({ member: files });
    const before = fs.readdirSync(path, { recursive: true });
    const error = await openDataDirectory(path, identity).catch((caught) => caught);
    t.type(error, DataDirError);
    t.equal(error.code, code);
    t.match(error.message, path);
    t.strictSame(fs.readdirSync(path, { recursive: true }), before);
  });
}

test("a directory without a member needs to be told which", async (t) => {
  const path = join(t.testdir(), "data");
  await t.rejects(openDataDirectory(path, { name: "h1" }), { code: "data-dir.empty" });
  t.notOk(fs.existsSync(path));
});

test("a file in its place is refused", async (t) => {
  const root = t.testdir({ data: "x" });
  await t.rejects(openDataDirectory(join(root, "data"), identity), { code: "data-dir.unusable" });
  await t.rejects(openDataDirectory(join(root, "data", "deeper"), identity), { code: "data-dir.unusable" });
});

test("a path longer than a socket's name can be locked", async (t) => {
  const path = join(t.testdir(), "long".repeat(40));
  await (await openDataDirectory(path, identity)).close();
});

test("a second user is refused, until the first closes or is killed", async (t) => {
  const path = join(t.testdir(), "data");
  const first = await openDataDirectory(path, identity);
  await t.rejects(openDataDirectory(path, identity), { code: "data-dir.locked" }, "in the same process");
  await first.close();
  const module = join(import.meta.dirname, "../../../../../src/store/storage/data-dir/data-directory.ts");
  const script = `import { openDataDirectory } from ${JSON.stringify(module)};
    await openDataDirectory(process.argv[1], { name: "child" });
    console.log("open");
    setInterval(() => {}, 1000);`;
  const child = spawn(process.execPath, ["--input-type=module", "--eval", script, path], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  await once(child.stdout, "data");
  await t.rejects(openDataDirectory(path, identity), { code: "data-dir.locked" }, "in another process");
  child.kill("SIGKILL");
  await once(child, "exit");
  t.ok(fs.existsSync(join(path, "member/lock")), "the dead one left its socket");
  await (await openDataDirectory(path, identity)).close();
});

test("what a member began with is remembered, and damage to it is noticed", async (t) => {
  const path = join(t.testdir(), "data");
  const members = [{ id: MemberId(0x12n), name: "h1", peerUrls: ["http://a:1"], isLearner: false }];
  const start = { joined: true, members };
  await (await openDataDirectory(path, { ...identity, start })).close();
  t.strictSame((await inspect(path))?.start, start);
  const again = await openDataDirectory(path, { name: "h1" });
  t.strictSame(again.member.start, start);
  await again.close();
  for (const damage of [
    1,
    {},
    { joined: true },
    { joined: true, members: [{}] },
    { joined: 1, members: [] },
  ]) {
    fs.writeFileSync(join(path, "member/member.json"), memberFile({ start: damage }));
    await t.rejects(inspect(path), { code: "data-dir.damaged" }, JSON.stringify(damage));
  }
});

test("who finds a dead lock leaves it alone while another takes it over", async (t) => {
  // A socket's name is short.
  const path = fs.mkdtempSync(join(tmpdir(), "lock-"));
  t.teardown(() => fs.rmSync(path, { recursive: true }));
  const lock = join(path, "lock");
  await leaveDeadLock(lock);
  const { dev, ino } = fs.statSync(path);
  const turn = await listen(`\0argosy-lock-${dev}-${ino}`);
  const second = lockDirectory(path).catch((error) => error.code);
  // It has found the lock dead, and waits for its turn.
  t.equal(await Promise.race([second, delay(50, "waits")]), "waits");
  fs.unlinkSync(lock);
  const first = await listen(lock);
  turn.close();
  t.equal(await second, "data-dir.locked");
  await new Promise((resolve) => first.close(resolve));
  await leaveDeadLock(lock);
  await (await lockDirectory(path)).release();
});

async function listen(path: string): Promise<Server> {
  const server = createServer().listen(path);
  await once(server, "listening");
  return server;
}

/** As a process that was killed leaves it. */
async function leaveDeadLock(lock: string): Promise<void> {
  const dead = await listen(lock);
  // Closing removes the name that it was given.
  fs.renameSync(lock, `${lock}.aside`);
  await new Promise((resolve) => dead.close(resolve));
  fs.renameSync(`${lock}.aside`, lock);
}
