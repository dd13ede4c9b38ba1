import * as addon from "@node-rs/crc32";
import fc from "fast-check";
import { test } from "tap";
import { deferredCrc32c } from "../../../build/runtime/deferred-crc32c.ts";
import { crc32c as portable } from "../../../src/base/crc32c.ts";
import { crc32c } from "../../../src/host/crc32c.ts";

test("equals the portable checksum for any start value, offset and length", async (t) => {
  const cases = fc.tuple(
    fc.integer({ min: 0, max: 2 ** 32 - 1 }),
    fc.uint8Array({ minLength: 600, maxLength: 5000 }),
    fc.nat(100),
    fc.nat(100),
  );
  for (const [previous, bytes, from, cut] of fc.sample(cases, { numRuns: 50, seed: 1 })) {
    const to = bytes.length - cut;
    t.equal(crc32c(previous, bytes, from, to), portable(previous, bytes, from, to));
    t.equal(crc32c(previous, bytes.subarray(from)), portable(previous, bytes, from));
  }
});

test("the executable loads the addon after the first MiB, and does without one that fails", async (t) => {
  const bytes = Buffer.alloc(400 * 1024, "argosy");
  for (const exports of [addon, {}]) {
    let loads = 0;
    const checksum = deferredCrc32c(() => {
      loads++;
      return exports;
    });
    for (const expectedLoads of [0, 0, 1, 1])
      t.same([checksum(bytes, 7), loads], [portable(7, bytes), expectedLoads]);
  }
});
