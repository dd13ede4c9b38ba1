/** `agent debug wal`: what it shows, what it never shows, and that it changes nothing. */
import fs from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { Index, MemberId, Term } from "../../../src/base/ids.ts";
import { Entries } from "../../../src/store/raft/entries.ts";
import { encodeCommand, encodeRequest } from "../../../src/store/state/command.ts";
import { batch, contents, entry, openWal, segmentPaths, snapshot } from "../store/storage/wal/support.ts";
import { call } from "./fake-terminal.ts";

const put = encodeCommand(
  { kind: "put", requestId: 0xabcn, wallMs: 1000 },
  encodeRequest("put", {
    key: Buffer.from("the-key"),
    value: Buffer.from("the-secret-value"),
    lease: 0n,
    prev_kv: false,
    ignore_value: false,
    ignore_lease: false,
  }),
);

async function logIn(directory: string): Promise<string> {
  const { wal } = await openWal(directory, { segmentBytes: 2048 });
  await wal.append({
    hardState: { term: Term(2), vote: MemberId(0xa1n), commit: Index(0) },
    entries: Entries.of([{ ...entry(1, 2), data: put }]),
    sync: true,
  });
  for (let index = 2; index < 8; index++) await wal.append(batch(entry(index, 2, "x".repeat(600))));
  await wal.recordSnapshot(snapshot(3, 2));
  await wal.append(batch(entry(8, 2)));
  await wal.close();
  return directory;
}

test("segments, records and the state, as lines", async (t) => {
  const directory = await logIn(join(t.testdir(), "wal"));
  const before = contents(directory);
  const seen = await call(["debug", "wal", directory]);
  t.equal(seen.code, 0);
  t.match(seen.out, /^segment [0-9a-f]{16}-[0-9a-f]{16}\.wal sequence=\d+ bytes=\d+$/m);
  t.match(seen.out, /metadata {3}bytes=48 version=1 sequence=\d+ cluster=c1 member=a1$/m);
  t.match(seen.out, /entry {6}bytes=\d+ index=7 term=2 kind=unknown$/m);
  t.match(
    seen.out,
    /^state term=2 vote=a1 commit=3 firstIndex=4 lastIndex=8 lastTerm=2 entries=5 snapshot=3@2$/m,
  );
  t.strictSame(contents(directory), before, "nothing was changed");
});

test("commands are named, keys and values are not shown; --json is a line each", async (t) => {
  const directory = join(t.testdir(), "wal");
  const { wal } = await openWal(directory);
  await wal.append(batch({ ...entry(1, 2), data: put }));
  // While the log is open: it may be looked at.
  const seen = await call(["debug", "wal", directory, "--json"]);
  await wal.close();
  t.equal(seen.code, 0);
  const lines = seen.out
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  t.match(lines.at(-2), { type: "entry", index: 1, term: 2, kind: "put", request: "abc", begin: true });
  t.match(lines.at(-1), { type: "state", lastIndex: 1 });
  t.notMatch(seen.out, /the-key|the-secret/);
  t.notMatch(seen.out, Buffer.from("the-secret-value").toString("base64").slice(0, 12));
});

test("--from leaves out entries, not the rest", async (t) => {
  const directory = await logIn(join(t.testdir(), "wal"));
  const { out } = await call(["debug", "wal", directory, "--from", "6", "--json"]);
  const entries = out
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line))
    .filter(({ type }) => type === "entry");
  t.strictSame(
    entries.map(({ index }) => index),
    [6, 7, 8],
  );
  t.equal((await call(["debug", "wal", directory, "--from", "x"])).code, 2);
});

test("damage: where and what, exit code 1; a torn end is none", async (t) => {
  const directory = await logIn(join(t.testdir(), "wal"));
  const [first] = segmentPaths(directory) as [string];
  const whole = fs.readFileSync(first);
  fs.writeFileSync(first, Buffer.from(whole).fill(1, 200, 204));
  const damaged = await call(["debug", "wal", directory]);
  t.equal(damaged.code, 1);
  t.match(damaged.out, /^DAMAGE at \S+ byte \d+: .*; the agent will not start with this log$/m);
  t.match(damaged.out, /^state /m, "the rest is shown all the same");
  fs.writeFileSync(first, whole);
  const last = segmentPaths(directory).at(-1)!;
  const bytes = fs.readFileSync(last);
  let used = bytes.length;
  while (bytes[used - 1] === 0) used--;
  fs.writeFileSync(last, bytes.fill(0, used - 10));
  const torn = await call(["debug", "wal", directory]);
  t.equal(torn.code, 0);
  t.match(torn.out, /^torn at /m);
});

test("what is no log", async (t) => {
  const missing = await call(["debug", "wal", "/nowhere/at/all"]);
  t.equal(missing.code, 1);
  t.match(missing.err, /cannot read \S+ \(ENOENT\)/);
  const empty = await call(["debug", "wal", t.testdir()]);
  t.equal(empty.code, 1);
  t.match(empty.err, /contains no write-ahead log/);
});

test("a torn head is damage, as for a start: the file got its name only when the head was durable", async (t) => {
  const directory = await logIn(join(t.testdir(), "wal"));
  const path = segmentPaths(directory).at(-1)!;
  const file = fs.openSync(path, "r+");
  fs.writeSync(file, Buffer.alloc(fs.fstatSync(file).size - 60), 0, undefined, 60);
  fs.closeSync(file);
  const seen = await call(["debug", "wal", directory]);
  t.match(seen.out, /^DAMAGE at /m);
  t.equal(seen.code, 1);
});
