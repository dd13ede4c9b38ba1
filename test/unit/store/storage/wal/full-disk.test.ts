/** A copy-on-write file system can reject any write of the log for lack of space, also within a preallocated segment. */
import { join } from "node:path";
import { test } from "tap";
import { silent } from "../../../../../src/base/ports.ts";
import { realFiles } from "../../../../../src/store/storage/wal/real-files.ts";
import { Wal } from "../../../../../src/store/storage/wal/wal.ts";
import { batch, entry, metadata, reopen, segmentPaths, story } from "./support.ts";

const noSpace = () => Promise.reject(Object.assign(new Error("ENOSPC"), { code: "ENOSPC" }));

test("every write and rename waits for space, and is repeated", async (t) => {
  const directory = join(t.testdir(), "wal");
  let isOpen = false;
  let attempts = 0;
  let waits = 0;
  /** Each operation stops halfway, then fails, then succeeds. */
  const flaky = (whole, half = noSpace) => (isOpen ? [half, noSpace, whole][attempts++ % 3]() : whole());
  const files = {
    ...realFiles,
    rename: (from, to) => flaky(() => realFiles.rename(from, to)),
    openDurable(path) {
      const file = realFiles.openDurable(path);
      const write = (bytes, at) =>
        flaky(
          () => file.write(bytes, at),
          () => file.write(Buffer.from(bytes.subarray(0, bytes.length >> 1)), at),
        );
      return { size: file.size, write, writeBlocking: write, close: () => file.close() };
    },
  };
  const room = { segmentBytes: (wanted) => wanted, full: async () => void waits++ };
  const { wal } = await Wal.open(
    { directory, metadata, segmentBytes: 8192 },
    { logger: silent, files, room },
  );
  isOpen = true;
  const entries = Array.from({ length: 30 }, (_, n) => entry(n + 1, 1, "x".repeat(1000)));
  for (const each of entries) await wal.append(batch(each));
  await wal.close();
  t.ok(segmentPaths(directory).length > 2);
  t.equal(waits, (2 * attempts) / 3);
  const recovered = await reopen(directory);
  t.strictSame([story(recovered.entries), recovered.repaired], [story(entries), null]);
});
