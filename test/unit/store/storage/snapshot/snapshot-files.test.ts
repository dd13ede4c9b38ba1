import fs from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { ClusterId } from "../../../../../src/base/ids.ts";
import { realSnapshotDisk } from "../../../../../src/store/storage/snapshot/disk.ts";
import { SnapshotFileError } from "../../../../../src/store/storage/snapshot/errors.ts";
import { collect } from "../level/support.ts";
import { bytesOf, metaAt, openFiles, rowsIn, streamOf } from "./support.ts";

test("a file is made, found again, and replaced by the next", async (t) => {
  const directory = join(t.testdir(), "snap");
  const files = await openFiles(directory);
  t.equal(files.newest, null);
  const first = await files.make(metaAt(100), streamOf(100, 1234), 0);
  t.equal(await rowsIn(first), 1234);
  t.strictSame(fs.readdirSync(directory), ["0000000000000002-0000000000000064.snap"]);
  t.equal(fs.statSync(first.path).mode & 0o777, 0o600);
  const again = await openFiles(directory);
  t.strictSame(again.newest?.meta, metaAt(100));
  t.equal(await again.newest?.prove(), 1234);
  await again.make(metaAt(200, 3), streamOf(200, 5), 0);
  t.strictSame(fs.readdirSync(directory), ["0000000000000003-00000000000000c8.snap"]);
});

test("a file that is being read outlives its successor, and no longer", async (t) => {
  const directory = t.testdir();
  const files = await openFiles(directory);
  const first = await files.make(metaAt(100), streamOf(100, 100), 0);
  const [release, releaseToo] = [files.use(first), files.use(first)];
  await files.make(metaAt(200), streamOf(200, 1), 0);
  await release();
  t.equal(await rowsIn(first), 100);
  await releaseToo();
  t.strictSame(fs.readdirSync(directory), ["0000000000000002-00000000000000c8.snap"]);
});

test("one that cannot be made leaves the former", async (t) => {
  const directory = t.testdir();
  const files = await openFiles(directory);
  await files.make(metaAt(100), streamOf(100, 10), 0);
  async function* broken(): AsyncGenerator<Buffer> {
    yield* streamOf(200, 10);
    throw new Error("level is gone");
  }
  await t.rejects(files.make(metaAt(200), broken(), 0), { code: "snapshot-file.disk" });
  // The rows stand elsewhere than the name says: found by reading back.
  await t.rejects(files.make(metaAt(200), streamOf(201, 10), 0), { code: "snapshot-file.damaged" });
  await t.rejects(files.make(metaAt(200), streamOf(200, 10), 2 ** 52), { code: "snapshot-file.no-room" });
  t.equal(files.newest?.meta.index, 100);
  t.strictSame(fs.readdirSync(directory), ["0000000000000002-0000000000000064.snap"]);
});

test("a disk that loses what was written is noticed before the former file goes", async (t) => {
  const directory = t.testdir();
  let lose = false;
  const disk = {
    ...realSnapshotDisk,
    async openToFill(path: string) {
      const file = await realSnapshotDisk.openToFill(path);
      return {
        ...file,
        write: (bytes: Uint8Array, position: number) =>
          file.write(lose && position > 1000 ? Buffer.alloc(bytes.length) : bytes, position),
      };
    },
  };
  const files = await openFiles(directory, disk);
  await files.make(metaAt(100), streamOf(100, 100), 0);
  lose = true;
  await t.rejects(files.make(metaAt(200), streamOf(200, 100), 0), { code: "snapshot-file.damaged" });
  t.equal(await rowsIn(files.newest!), 100);
});

for (const [moment, prepare, left] of [
  ["while one is made", (d: string) => fs.writeFileSync(join(d, part(200)), "half"), 100],
  [
    "before the former is removed",
    (d: string) => fs.copyFileSync(join(d, name(100)), join(d, name(99))),
    100,
  ],
  ["that damaged the newest", (d: string) => fs.writeFileSync(join(d, name(200)), "rubbish"), 100],
] as const) {
  test(`after a crash ${moment} the start cleans up`, async (t) => {
    const directory = t.testdir();
    await (await openFiles(directory)).make(metaAt(100), streamOf(100, 10), 0);
    prepare(directory);
    const files = await openFiles(directory);
    t.equal(files.newest?.meta.index, left);
    t.strictSame(fs.readdirSync(directory), [name(left)]);
  });
}

test("a file of another cluster is of no use", async (t) => {
  const directory = t.testdir();
  await (await openFiles(directory)).make(metaAt(100), streamOf(100, 10), 0);
  t.equal((await openFiles(directory, realSnapshotDisk, ClusterId(0xbadn))).newest, null);
});

test("a received file survives broken connections and restarts, whatever its end is", async (t) => {
  const [there, here] = [join(t.testdir(), "there"), join(t.testdir(), "here")];
  const sent = await (await openFiles(there)).make(metaAt(100), streamOf(100, 5000), 0);
  const bytes = await bytesOf(sent);
  const identity = { ...metaAt(100), bytes: sent.bytes, checksum: sent.checksum };
  let files = await openFiles(here);
  let incoming = await files.incoming(identity);
  t.equal(incoming.offset, 0);
  await incoming.append(bytes.subarray(0, 300_000));
  await incoming.suspend();
  incoming = await files.incoming(identity);
  t.ok(incoming.offset > 290_000 && incoming.offset <= 300_000, `goes on at ${incoming.offset}`);
  await incoming.append(bytes.subarray(incoming.offset, 400_000));
  await incoming.suspend();
  // A power cut: the end was never synced and is something else now.
  const path = join(here, fs.readdirSync(here)[0]!);
  const damaged = fs.readFileSync(path);
  damaged.fill(0, 350_000);
  fs.writeFileSync(path, damaged);
  files = await openFiles(here);
  t.equal(files.newest, null, "half a file is none");
  incoming = await files.incoming(identity);
  t.ok(incoming.offset > 340_000 && incoming.offset <= 350_000, `goes on at ${incoming.offset}`);
  await incoming.append(bytes.subarray(incoming.offset));
  const file = await files.adopt(await incoming.finish());
  t.equal(await rowsIn(file), 5000);
  t.strictSame(fs.readdirSync(here), [name(100)]);
});

test("the rows of a file are there while it comes, from the first on, over broken connections", async (t) => {
  const [there, here] = [join(t.testdir(), "there"), join(t.testdir(), "here")];
  const sent = await (await openFiles(there)).make(metaAt(100), streamOf(100, 3000), 0);
  const bytes = await bytesOf(sent);
  const files = await openFiles(here);
  const identity = { ...metaAt(100), bytes: sent.bytes, checksum: sent.checksum };
  async function* pieces(from: number, to: number, length: number): AsyncGenerator<Buffer> {
    for (let at = from; at < to; at += length) yield bytes.subarray(at, Math.min(to, at + length));
    if (to < bytes.length) throw new Error("the connection broke");
  }
  let incoming = await files.incoming(identity);
  const parts: Buffer[] = [];
  const reading = async (): Promise<void> => {
    for await (const part of incoming.stream(pieces(incoming.offset, 200_000, 61))) parts.push(part);
  };
  await t.rejects(reading(), { message: "the connection broke" });
  await incoming.suspend();
  const stream = await collect(sent.stream());
  t.ok(Buffer.concat(parts).equals(stream.subarray(0, 200_000 - (bytes.length - stream.length - 20))));
  incoming = await files.incoming(identity);
  t.ok(incoming.offset > 190_000, "the rest is asked for");
  const whole = await collect(incoming.stream(pieces(incoming.offset, bytes.length, 50_000)));
  t.ok(whole.equals(stream));
  t.equal(await rowsIn(await incoming.finish()), 3000);
});

test("another file starts anew, and the beginning of the former goes", async (t) => {
  const [there, here] = [join(t.testdir(), "there"), join(t.testdir(), "here")];
  const first = await (await openFiles(there)).make(metaAt(100), streamOf(100, 500), 0);
  const bytes = await bytesOf(first);
  const files = await openFiles(here);
  const incoming = await files.incoming({ ...metaAt(100), bytes: first.bytes, checksum: first.checksum });
  await incoming.append(bytes.subarray(0, 20_000));
  await incoming.suspend();
  const other = await files.incoming({ ...metaAt(100), bytes: first.bytes, checksum: first.checksum ^ 1 });
  t.equal(other.offset, 0);
  t.equal(fs.readdirSync(here).length, 1);
  // The bytes are those of the first file: not what was announced, and gone.
  await other.append(bytes);
  await t.rejects(other.finish(), { code: "snapshot-file.damaged" });
  t.strictSame(fs.readdirSync(here), []);
});

test("too many bytes, too few, or those of another cluster are refused", async (t) => {
  const [there, here] = [join(t.testdir(), "there"), join(t.testdir(), "here")];
  const foreign = await (await openFiles(there, realSnapshotDisk, ClusterId(7n))).make(
    metaAt(100),
    streamOf(100, 5),
    0,
  );
  const identity = { ...metaAt(100), bytes: foreign.bytes, checksum: foreign.checksum };
  const files = await openFiles(here);
  let incoming = await files.incoming(identity);
  await t.rejects(incoming.append(Buffer.alloc(foreign.bytes + 1)), SnapshotFileError);
  await t.rejects(incoming.finish(), { code: "snapshot-file.damaged" });
  incoming = await files.incoming(identity);
  await incoming.append(await bytesOf(foreign));
  await t.rejects(incoming.finish(), { code: "snapshot-file.foreign" });
  await t.rejects(files.incoming({ ...identity, bytes: 2 ** 52 }), { code: "snapshot-file.no-room" });
});

function name(index: number): string {
  return `0000000000000002-${index.toString(16).padStart(16, "0")}.snap`;
}

function part(index: number): string {
  return name(index).replace("snap", "part");
}
