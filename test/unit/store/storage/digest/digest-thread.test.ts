import { createHash, randomBytes } from "node:crypto";
import { test } from "tap";
import { DigestThread } from "../../../../../src/store/storage/digest/digest-thread.ts";

test("the sum is that of all bytes, in whatever pieces they come", async (t) => {
  const bytes = randomBytes(5_000_000);
  const expected = createHash("sha256").update(bytes).digest();
  for (const size of [32 * 1024, 700_001, bytes.length]) {
    const thread = await DigestThread.start();
    for (let at = 0; at < bytes.length; at += size) {
      const piece = Buffer.from(bytes.subarray(at, at + size));
      await thread!.update(piece);
      piece.fill(0);
    }
    t.ok(expected.equals(await thread!.digest()), `${size}`);
  }
});

test("a thread that is closed ends who waits for it with an error", async (t) => {
  const thread = await DigestThread.start();
  await thread!.update(Buffer.alloc(100));
  // In this order, the thread cannot respond before it ends.
  const closed = thread!.close();
  await t.rejects(thread!.digest(), /has exited/);
  await closed;
});
