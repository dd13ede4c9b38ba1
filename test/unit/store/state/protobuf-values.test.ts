/** Numbers and texts survive the protobuf writer and reader. */
import fc from "fast-check";
import { test } from "tap";
import { Reader } from "../../../../src/store/state/wire/protobuf-reader.ts";
import { Writer } from "../../../../src/store/state/wire/protobuf-writer.ts";

test("64 bits, and texts of every length, come back", async (t) => {
  const writer = new Writer();
  fc.assert(
    fc.property(fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }), fc.nat(63), (number, shift) => {
      writer.uint64(number >> BigInt(shift));
      return new Reader(writer.take()).uint64() === number >> BigInt(shift);
    }),
  );
  for (const letter of ["a", "é", "€", "😀"]) {
    for (const count of [0, 1, 42, 43, 127, 128, 5461, 5462, 16_384]) {
      writer.text(letter.repeat(count));
      writer.text("end");
      const reader = new Reader(writer.take());
      t.equal(Buffer.from(reader.bytes()).toString(), letter.repeat(count));
      t.equal(Buffer.from(reader.bytes()).toString(), "end");
    }
  }
});

test("a text stays what it is, wherever the buffer has to grow", (t) => {
  for (let before = 4080; before <= 4100; before++) {
    for (const value of ["", "7", "é", "long enough"]) {
      const writer = new Writer();
      writer.raw(Buffer.alloc(before));
      writer.text(value);
      const written = writer.take().subarray(before);
      t.equal(written.subarray(1).toString(), value, `${value} behind ${before} bytes`);
    }
  }
  t.end();
});
