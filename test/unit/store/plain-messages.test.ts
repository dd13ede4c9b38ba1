/** Messages with a short way of their own read and write exactly what their tables do, and refuse the same. */
import fc from "fast-check";
import { test } from "tap";
import { V2ChangeRequest } from "../../../src/store/v2/change-request.ts";
import { PutRequest } from "../../../src/store/wire/messages.ts";
import { type Codec, type Init, message } from "../../../src/store/wire/protobuf.ts";
import { Reader } from "../../../src/store/wire/protobuf-reader.ts";
import { Writer } from "../../../src/store/wire/protobuf-writer.ts";

const bytes = fc.uint8Array({ maxLength: 200 }).map((some) => Buffer.from(some));
const text = fc.oneof(fc.string({ unit: "grapheme" }), fc.string({ minLength: 40, maxLength: 200 }));
const puts = fc.record(
  {
    key: bytes,
    value: bytes,
    lease: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
    prev_kv: fc.boolean(),
    ignore_lease: fc.boolean(),
  },
  { requiredKeys: [] },
);
const changes = fc.record(
  {
    operation: fc.nat(9),
    path: text,
    value: bytes,
    recursive: fc.boolean(),
    ttl_seconds: fc.nat(),
    previous_value: bytes,
    previous_index: fc.nat(),
  },
  { requiredKeys: [] },
);

/** The answer, or the error's words. */
function outcome(read: () => unknown): unknown {
  try {
    return read();
  } catch (error) {
    return String(error);
  }
}

function alike<Shape>(codec: Codec<Shape>, values: fc.Arbitrary<Init<Shape>>): void {
  const table = message(codec.fields) as unknown as Codec<Shape>;
  const same = (encoded: Uint8Array): void => {
    fc.pre(encoded.length > 0);
    const [quick, plain] = [outcome(() => codec.decode(encoded)), outcome(() => table.decode(encoded))];
    if (!Buffer.from(JSON.stringify(quick, bigints)).equals(Buffer.from(JSON.stringify(plain, bigints))))
      throw new Error(`${JSON.stringify(quick, bigints)} is not ${JSON.stringify(plain, bigints)}`);
  };
  fc.assert(
    fc.property(values, (value) => {
      const encoded = codec.encode(value);
      if (!encoded.equals(table.encode(value))) throw new Error("other bytes");
      same(encoded);
    }),
  );
  fc.assert(
    fc.property(values, fc.nat(), fc.nat(255), (value, at, byte) => {
      const damaged = codec.encode(value);
      if (damaged.length > 0) damaged[at % damaged.length] = byte;
      same(damaged);
    }),
  );
}

function bigints(_: string, value: unknown): unknown {
  return typeof value === "bigint" ? `${value}n` : value;
}

test("a put", async () => alike(PutRequest, puts));

test("a change of v2", async () => alike(V2ChangeRequest, changes));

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
