import fc from "fast-check";
import { test } from "tap";
import { crc32c as portable } from "../../../src/base/crc32c.ts";
import { crc32c } from "../../../src/host/crc32c.ts";

test("equals the portable checksum for any start value, offset and length", async (t) => {
  const cases = fc.tuple(
    fc.integer({ min: 0, max: 2 ** 32 - 1 }),
    fc.uint8Array({ minLength: 600, maxLength: 5000 }),
    fc.nat(100),
    fc.nat(100),
  );
  // More than is computed without the addon.
  const large = Buffer.alloc(2 * 1024 * 1024, "argosy");
  t.equal(crc32c(0, large.subarray(0, 1000)), portable(0, large, 0, 1000));
  t.equal(crc32c(0, large), portable(0, large));
  for (const [previous, bytes, from, cut] of fc.sample(cases, { numRuns: 50, seed: 1 })) {
    const to = bytes.length - cut;
    t.equal(crc32c(previous, bytes, from, to), portable(previous, bytes, from, to));
    t.equal(crc32c(previous, bytes.subarray(from)), portable(previous, bytes, from));
  }
});
