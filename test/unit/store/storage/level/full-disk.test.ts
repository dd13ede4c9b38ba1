/** The database on a real file system that fills after the check for space has passed. */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "fast-check";
import { test } from "tap";
import { Index } from "../../../../../src/base/ids.ts";
import { silent } from "../../../../../src/base/ports.ts";
import { LevelDatabases } from "../../../../../src/store/server/disk/level-databases.ts";
import { revisionKey } from "../../../../../src/store/state/tables.ts";
import { auditDatabase } from "../../../../../src/store/storage/level/audit.ts";
import { LevelStorage } from "../../../../../src/store/storage/level/level-storage.ts";
import { withChanges } from "../../../../../src/store/storage/level/row-changes.ts";
import { until } from "../../../../support/until.ts";
import { change, del, dump, meta, openLevel, put, read } from "./support.ts";

const skip = process.getuid?.() === 0 ? false : "needs root to mount a small file system";

function smallDisk(t) {
  const directory = fs.mkdtempSync(join(tmpdir(), "argosy-full-"));
  execFileSync("mount", ["-t", "tmpfs", "-o", "size=24m", "tmpfs", directory]);
  t.teardown(() => {
    execFileSync("umount", ["--lazy", directory]);
    fs.rmdirSync(directory);
  });
  const filler = join(directory, "filler");
  return {
    path: join(directory, "db"),
    fill(leaveBytes = 0) {
      const { bavail, bsize } = fs.statfsSync(directory);
      fs.appendFileSync(filler, Buffer.alloc(bavail * bsize - leaveBytes));
    },
    free: () => fs.rmSync(filler),
  };
}

/** The check for space passes until a write has failed. Then it waits for `hasSpace`. */
async function open(path) {
  const hasSpace = Promise.withResolvers<void>();
  const failures = [];
  const storage = await LevelStorage.open(
    { path },
    {
      logger: silent,
      failed: (error) => failures.push(error),
      room: async () => (storage.needsSpace ? hasSpace.promise : undefined),
    },
  );
  return { storage, failures, hasSpace: hasSpace.resolve };
}

const large = (main) => ({ type: "put", key: revisionKey(main, 0), value: change(100_000, main) });
const batches = {
  "LevelDB's log": Array.from({ length: 300 }, (_, n) => put(`small${n}`, "x".repeat(500))),
  "a value file": [large(2), large(3)],
};

for (const [name, batch] of Object.entries(batches)) {
  test(`a write to ${name} fails halfway, and is repeated once there is space`, { skip }, async (t) => {
    const disk = smallDisk(t);
    const { storage, failures, hasSpace } = await open(disk.path);
    const reference = await openLevel(t.testdir());
    const write = (writes, index) => {
      for (const each of [storage, reference]) each.write(writes, Index(index));
    };
    write([put("kept", "1"), put("changed", "1"), put("deleted", "1"), large(1)], 1);
    await storage.flush();
    disk.fill(64 * 1024);
    write([...batch, put("changed", "2")], 2);
    await t.rejects(storage.flush(), { code: "level.no-room" });
    write([del("deleted"), put("changed", "3"), put("new", "3")], 3);
    const expected = await dump(reference);
    await reference.close();
    t.equal(read(storage, "kept"), "1", "reads go on");
    t.ok((await dump(storage)).join() === expected.join(), "a scan has the queued rows");
    const view = await storage.view();
    t.equal(view.appliedIndex, 3);
    await view.close();

    disk.free();
    hasSpace();
    await until("it writes again", () => !storage.needsSpace);
    t.equal(await storage.flush(), 3);
    await storage.close();
    t.strictSame(failures, []);
    await auditDatabase(disk.path);
    const again = await openLevel(disk.path);
    t.ok((await dump(again)).join() === expected.join(), "all rows are on the disk");
    await again.close();
  });
}

test("a compaction fails, and so does the first attempt to reopen", { skip }, async (t) => {
  const disk = smallDisk(t);
  const { storage, failures, hasSpace } = await open(disk.path);
  storage.write(batches["LevelDB's log"], Index(1));
  await storage.flush();
  disk.fill();
  await storage.compactFiles();
  hasSpace();
  storage.write([put("a", "2")], Index(2));
  await until("it is closed", () => storage.reopening !== null);
  t.throws(() => read(storage, "small1"), { code: "kv.unavailable", message: /disk is full/ });
  await t.rejects(storage.view(), { code: "kv.unavailable" });
  t.equal(storage.pendingBytes, Number.POSITIVE_INFINITY);
  disk.free();
  await storage.drained();
  await until("it writes again", () => !storage.needsSpace);
  t.equal((await dump(storage)).length, 301);
  await storage.close();
  t.strictSame(failures, []);
});

test("closing on a full disk does not wait, and keeps the last whole batch", { skip }, async (t) => {
  const disk = smallDisk(t);
  const { storage, failures } = await open(disk.path);
  storage.write([put("a", "1")], Index(1));
  await storage.flush();
  disk.fill(64 * 1024);
  storage.write(batches["LevelDB's log"], Index(2));
  await storage.close();
  t.strictSame(failures, []);
  disk.free();
  await auditDatabase(disk.path);
  const again = await openLevel(disk.path);
  t.strictSame([again.appliedIndex, await dump(again)], [1, ["a=1"]]);
  await again.close();
});

test("the installation of a received database waits for space", { skip }, async (t) => {
  const disk = smallDisk(t);
  const source = await openLevel(t.testdir());
  source.write([put("a", "1")], Index(5));
  let waits = 0;
  const full = async () => {
    waits++;
    disk.free();
  };
  const databases = await LevelDatabases.open(disk.path, { logger: silent, full });
  await databases.receive(meta(5), (await source.snapshotChunks()).chunks);
  await source.close();
  disk.fill();
  const installed = await databases.install();
  t.strictSame([waits, await dump(installed)], [1, ["a=1"]]);
  await installed.close();
});

test("a scan with changes equals the changed map", async (t) => {
  const name = fc.constantFrom(..."abcdefgh");
  const sorted = (rows) =>
    Object.keys(rows)
      .sort()
      .map((key) => [Buffer.from(key), rows[key] === null ? null : Buffer.from(rows[key])]);
  const property = fc.asyncProperty(
    fc.dictionary(name, fc.string()),
    fc.dictionary(name, fc.option(fc.string())),
    fc.integer({ min: 1, max: 4 }),
    async (rows, changes, size) => {
      async function* slices() {
        for (const left = sorted(rows); left.length > 0; ) yield left.splice(0, size);
      }
      const merged = (await Array.fromAsync(withChanges(slices(), sorted(changes)))).flat();
      const expected = sorted({ ...rows, ...changes }).filter(([, value]) => value !== null);
      return JSON.stringify(merged) === JSON.stringify(expected);
    },
  );
  await t.resolves(fc.assert(property));
});
