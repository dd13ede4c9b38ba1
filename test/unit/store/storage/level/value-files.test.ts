import fs from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { Index } from "../../../../../src/base/ids.ts";
import { silent } from "../../../../../src/base/ports.ts";
import type { StoreWrite } from "../../../../../src/store/state/storage.ts";
import { revisionKey } from "../../../../../src/store/state/tables.ts";
import { auditDatabase } from "../../../../../src/store/storage/level/audit.ts";
import { type LevelModules, LevelStorage } from "../../../../../src/store/storage/level/level-storage.ts";
import { decodeMetaRow, metaKey } from "../../../../../src/store/storage/level/meta-row.ts";
import { openDatabase } from "../../../../../src/store/storage/level/open-database.ts";
import type { Row } from "../../../../../src/store/storage/level/stream-format.ts";
import {
  type AppendableFile,
  realValueDisk,
} from "../../../../../src/store/storage/level/values/appender.ts";
import { until } from "../../../../support/until.ts";
import { change, collect, dump, meta, pieces, put, read, valueFiles } from "./support.ts";
import { valueCrashRun } from "./value-crash-run.ts";

const valueFileBytes = 20_000;

function open(path: string, modules: Partial<LevelModules> = {}): Promise<LevelStorage> {
  return LevelStorage.open({ path, valueFileBytes }, { logger: silent, ...modules });
}

const revisions = (from: number, count: number): number[] =>
  Array.from({ length: count }, (_, i) => from + i);
const large = (main: number): StoreWrite => ({
  type: "put",
  key: revisionKey(main, 0),
  value: change(2000, main),
});
const deletion = (main: number): StoreWrite => ({ type: "del", key: revisionKey(main, 0) });

function storedBytes(path: string): number {
  const size = (name: string): number => fs.statSync(join(path, name), { throwIfNoEntry: false })?.size ?? 0;
  return valueFiles(path).reduce((sum, name) => sum + size(name), 0);
}

async function versionOf(path: string): Promise<number> {
  const database = await openDatabase(path);
  const { version } = decodeMetaRow(database.getSync(metaKey)!);
  await database.close();
  return version;
}

test("a crash at any point leaves the rows of one applied index", async (t) => {
  const first = Number(process.env.SEED ?? 1);
  for (const seed of [first, first + 1, first + 2]) t.ok((await valueCrashRun(seed)) > 20, `seed ${seed}`);
});

test("the database has version 2 only while it has value files", async (t) => {
  const path = join(t.testdir(), "db");
  const steps = [
    { write: put("small", "value"), version: 1, files: [] },
    { write: large(1), version: 2, files: ["000001.values"] },
    { write: large(2), version: 2, files: ["000001.values", "000002.values"] },
    { write: deletion(1), version: 2, files: ["000002.values"] },
    { write: deletion(2), version: 1, files: [] },
  ];
  for (const [i, { write, version, files }] of steps.entries()) {
    const storage = await open(path);
    storage.write([write], Index(i + 1));
    await storage.close();
    t.same([await versionOf(path), valueFiles(path)], [version, files]);
  }
});

test("a row that looks like a pointer is returned as written", async (t) => {
  const storage = await open(t.testdir());
  storage.write([put("a", "\0"), put("b", "\0".repeat(13))], Index(1));
  await storage.flush();
  t.same([read(storage, "a"), read(storage, "b")], ["\0", "\0".repeat(13)]);
  await storage.close();
});

test("received and filled databases store large values in files, and give the same stream", async (t) => {
  const root = t.testdir();
  // One value is larger than the buffer that the audit reads with.
  const rows = revisions(1, 600).map(
    (main): Row => [revisionKey(main, 0), change(main === 7 ? 1_400_000 : main * 10)],
  );
  await LevelStorage.fill({ path: join(root, "filled"), meta: meta(5) }, [rows.toReversed()]);
  const filled = await open(join(root, "filled"));
  const slices = await Array.fromAsync(filled.rows());
  t.ok(slices.flat().every(([, value], i) => Buffer.compare(value, rows[i]![1]) === 0));
  t.equal(slices.flat().length, rows.length);
  t.ok(slices.length > 6, "slices are limited by the size of their values");
  const stream = await collect((await filled.snapshotChunks()).chunks);
  await LevelStorage.receive({ path: join(root, "received"), meta: meta(5) }, pieces(stream, 50_000));
  const received = await open(join(root, "received"));
  t.ok((await dump(received)).join() === (await dump(filled)).join());
  t.ok(storedBytes(received.path) > 3_000_000);
  t.equal(storedBytes(received.path), storedBytes(filled.path));
  await Promise.all([filled.close(), received.close()]);
});

test("disk use stays bounded under overwriting with compaction", async (t) => {
  const storage = await open(t.testdir());
  // Every tenth value survives, so no file becomes empty by itself.
  for (let round = 0; round < 20; round++) {
    const doomed = revisions(50 * round - 50, round === 0 ? 0 : 50).filter((main) => main % 10 !== 0);
    storage.write([...revisions(50 * round, 50).map(large), ...doomed.map(deletion)], Index(round + 1));
    await storage.flush();
  }
  const live = 19 * 5 + 50;
  await until("sparse files are emptied", () => storedBytes(storage.path) < 2 * live * 2050 + valueFileBytes);
  t.equal((await dump(storage)).length, live);
  t.same(storage.get(revisionKey(10, 0)), change(2000, 10));
  await storage.close();
});

test("values are not moved while the disk is low, but dead files are removed", async (t) => {
  const storage = await open(t.testdir(), { diskIsLow: () => true });
  storage.write(revisions(0, 30).map(large), Index(1));
  await storage.flush();
  storage.write(revisions(0, 19).map(deletion), Index(2));
  await storage.compactFiles();
  t.same(valueFiles(storage.path), ["000002.values", "000003.values"]);
  await storage.close();
});

test("a snapshot stream keeps its files until it is returned, even if it was never read", async (t) => {
  const storage = await open(t.testdir());
  storage.write([large(1)], Index(1));
  const { chunks } = await storage.snapshotChunks();
  storage.write([deletion(1)], Index(2));
  await storage.flush();
  t.same(valueFiles(storage.path), ["000001.values"]);
  await chunks.return(undefined);
  t.same(valueFiles(storage.path), []);
  await storage.close();
});

const flip = (at: number) => (file: string) => {
  const bytes = fs.readFileSync(file);
  bytes[at]! ^= 0x10;
  fs.writeFileSync(file, bytes);
};
const damages: Record<string, (file: string) => void> = {
  missing: (file) => fs.rmSync(file),
  short: (file) => fs.truncateSync(file, 1000),
  zeroed: (file) => fs.writeFileSync(file, Buffer.alloc(fs.statSync(file).size)),
  "flipped in a checksum": flip(0),
  "flipped in a length": flip(7),
  "flipped in a key": flip(12),
  "flipped in a value": flip(500),
};
for (const [name, damage] of Object.entries(damages)) {
  test(`a value file that is ${name} fails reads and the next start`, async (t) => {
    const path = t.testdir();
    const failures: unknown[] = [];
    const storage = await open(path, { failed: (error) => void failures.push(error) });
    storage.write([large(1), large(2)], Index(1));
    await storage.flush();
    damage(join(path, "000001.values"));
    const failure = { code: "level.read-failed", message: /000001\.values is damaged/ };
    t.throws(() => storage.get(revisionKey(1, 0)), failure);
    await t.rejects(dump(storage), failure);
    t.match(failures, [failure, failure]);
    await storage.close();
    await t.rejects(open(path), { code: "level.damaged", message: /000001\.values is damaged at byte/ });
  });
}

test("value files without LevelDB's CURRENT file are a damaged database, not a new one", async (t) => {
  await t.rejects(auditDatabase(t.testdir({ "000001.values": "x" })), { code: "level.damaged" });
});

test("a torn tail is ignored, and an unlisted file is removed", async (t) => {
  const path = t.testdir();
  const storage = await open(path);
  storage.write([large(1)], Index(1));
  await storage.close();
  fs.appendFileSync(join(path, "000001.values"), "torn");
  fs.writeFileSync(join(path, "000002.values"), "unlisted");
  const again = await open(path);
  t.same(valueFiles(path), ["000001.values"]);
  again.write([large(2)], Index(2));
  await again.flush();
  t.same(
    [1, 2].map((main) => again.get(revisionKey(main, 0))),
    [change(2000, 1), change(2000, 2)],
  );
  await again.close();
});

const refuse = (): Promise<never> => Promise.reject(new Error("EIO"));
const faults: Record<string, Partial<AppendableFile>> = {
  "a failed write": { writev: refuse },
  "a failed sync": { datasync: refuse },
};
for (const [name, fault] of Object.entries(faults)) {
  test(`${name} of a value file stops the member before the batch is written`, async (t) => {
    const path = t.testdir();
    const create = async (file: string): Promise<AppendableFile> => {
      const real = await realValueDisk.create(file);
      return {
        writev: (buffers) => real.writev(buffers),
        datasync: () => real.datasync(),
        close: () => real.close(),
        ...fault,
      };
    };
    const failure = Promise.withResolvers<unknown>();
    const storage = await open(path, { valueDisk: { ...realValueDisk, create }, failed: failure.resolve });
    storage.write([large(1)], Index(1));
    t.match(await failure.promise, { code: "storage.write-failed" });
    await storage.close();
    const again = await open(path);
    t.same([again.appliedIndex, await dump(again)], [0, []]);
    await again.close();
  });
}
