import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { brotliCompressSync, constants } from "node:zlib";
import { test } from "tap";
import { DiskRoom } from "../../../../src/store/storage/disk-room.ts";

test("the reserve cannot be compressed or deduplicated", async (t) => {
  const directory = t.testdir({});
  const room = new DiskRoom({ directory });
  const size = 2.5 * 1024 * 1024;
  await room.makeReserve(size);
  t.ok(await room.hasReserve());
  const reserve = await readFile(join(directory, "reserve"));
  t.equal(reserve.length, size);
  // The window spans the whole file, so repeated blocks would be found.
  const params = { [constants.BROTLI_PARAM_QUALITY]: 5, [constants.BROTLI_PARAM_LGWIN]: 24 };
  t.ok(brotliCompressSync(reserve, { params }).length >= size);
});

test("a reserve of zeros does not count", async (t) => {
  const directory = t.testdir({});
  await writeFile(join(directory, "reserve"), Buffer.alloc(4096));
  t.notOk(await new DiskRoom({ directory }).hasReserve());
});
