/** When the log blocks the event loop, when it writes zeros, and how it splits a large batch. */
import fs from "node:fs";
import { join } from "node:path";
import { test } from "tap";
import { silent } from "../../../../../src/base/ports.ts";
import type { LogFiles } from "../../../../../src/store/storage/wal/log-files.ts";
import { realFiles } from "../../../../../src/store/storage/wal/real-files.ts";
import { Wal } from "../../../../../src/store/storage/wal/wal.ts";
import { WritePolicy } from "../../../../../src/store/storage/wal/write-policy.ts";
import { batch, entry, metadata, reopen, segmentPaths } from "./support.ts";

const mebi = 1024 * 1024;
const put = { entries: 1, bytes: 300 };

function calm(): WritePolicy {
  const policy = new WritePolicy();
  for (let i = 1; i <= 8; i++) policy.written(put, 0.2, i);
  return policy;
}

test("only a small write after small, fast ones may block an idle loop", async (t) => {
  t.notOk(new WritePolicy().mayBlock(put), "the disk's speed is unknown");
  t.ok(calm().mayBlock(put));
  t.notOk(calm().mayBlock({ entries: 3, bytes: 900 }));
  t.notOk(calm().mayBlock({ entries: 1, bytes: mebi }));
  const slow = calm();
  slow.written(put, 5, 9);
  t.notOk(slow.mayBlock(put), "after one slow write");
  const busy = calm();
  for (let i = 0; i < 8; i++) busy.written(put, 0.2, 8);
  t.notOk(busy.mayBlock(put), "the loop no longer sleeps");
});

/** Real files that report each write. */
function watched(
  events: string[],
  written: { zeros: number; largest: number },
  canAllocate: boolean,
): LogFiles {
  return {
    ...realFiles,
    openDurable(path) {
      const file = realFiles.openDurable(path);
      return {
        size: file.size,
        close: () => file.close(),
        write(bytes, position) {
          written.largest = Math.max(written.largest, bytes.length);
          return file.write(bytes, position);
        },
        writeBlocking(bytes, position) {
          events.push("blocked");
          return file.writeBlocking(bytes, position);
        },
      };
    },
    async openToFill(path) {
      const file = await realFiles.openToFill(path);
      return {
        ...file,
        allocate: async (position, length) => canAllocate && file.allocate(position, length),
        write(bytes, position) {
          if (path.endsWith("next.tmp") && bytes[0] === 0) written.zeros += bytes.length;
          return file.write(bytes, position);
        },
      };
    },
  };
}

test("microtasks queued before an append run before it blocks", async (t) => {
  const events: string[] = [];
  let idleMs = 0;
  const { wal } = await Wal.open(
    { directory: join(t.testdir(), "wal"), metadata, segmentBytes: 8192 },
    {
      logger: silent,
      files: watched(events, { zeros: 0, largest: 0 }, true),
      loop: { now: () => 0, idleMs: () => ++idleMs },
    },
  );
  for (let index = 1; index <= 8; index++) await wal.append(batch(entry(index)));
  queueMicrotask(() => events.push("flushed"));
  await wal.append(batch(entry(9)));
  await wal.close();
  t.strictSame(events, ["flushed", "blocked"]);
});

for (const canAllocate of [true, false]) {
  test(`a large batch ${canAllocate ? "with" : "without"} fallocate`, async (t) => {
    const directory = join(t.testdir(), "wal");
    const written = { zeros: 0, largest: 0 };
    const { wal } = await Wal.open(
      { directory, metadata, segmentBytes: 4 * mebi },
      { logger: silent, files: watched([], written, canAllocate) },
    );
    const entries = Array.from({ length: 60 }, (_, i) => entry(i + 1, 1, `${i % 10}`.repeat(100_000)));
    await wal.append(batch(...entries));
    await wal.close();
    t.equal(written.zeros > 0, !canAllocate, "zeros are only the fallback");
    t.ok(written.largest <= 2 * mebi);
    t.ok(fs.statSync(segmentPaths(directory)[1]!).blocks * 512 >= 4 * mebi, "the space is reserved");
    const recovered = [...(await reopen(directory)).entries];
    t.ok(entries.every(({ data }, i) => Buffer.compare(data, recovered[i]!.data) === 0));
  });
}
