import fc from "fast-check";
import { test } from "tap";
import { eventBytes, isLarge } from "../../../../src/store/api/v2/event-json.ts";
import { goString } from "../../../../src/store/api/v2/go-json.ts";
import { phrase, TextWriter } from "../../../../src/store/api/v2/text-writer.ts";

const writer = new TextWriter();

test("every character is quoted as goString does it, in short and in long texts", async (t) => {
  const texts = Array.from({ length: 0x1_0000 }, (_, code) => String.fromCharCode(code));
  const all = texts.flatMap((text) => [text, text.padStart(40, "a"), text.padEnd(40, "a")]);
  t.same(
    all.filter((text) => writer.quoted(text).take().toString() !== goString(text)),
    [],
  );
  t.same(
    all.filter(
      (text) =>
        text.isWellFormed() && writer.quotedBytes(Buffer.from(text)).take().toString() !== goString(text),
    ),
    [],
  );
});

test("bytes are quoted as their text is, whichever stand beside each other, wherever in a word", async (t) => {
  const wrong: string[] = [];
  for (let pair = 0; pair < 0x1_0000; pair++) {
    for (let at = 0; at < 4; at++) {
      const bytes = Buffer.alloc(9, "a");
      bytes.writeUInt16BE(pair, at);
      if (writer.quotedBytes(bytes).take().toString() !== goString(bytes.toString()))
        wrong.push(bytes.toString("hex"));
    }
  }
  t.same(wrong, []);
});

test("a phrase of any length, wherever the buffer has to grow", async (t) => {
  const law = fc.property(
    fc.string({ unit: "binary-ascii", maxLength: 30 }),
    fc.integer({ min: 4060, max: 4100 }),
    (text, before) => {
      const written = new TextWriter().bytes(Buffer.alloc(before)).phrase(phrase(text)).ascii(".").take();
      return written.toString("latin1", before) === `${text}.`;
    },
  );
  t.doesNotThrow(() => fc.assert(law));
});

test("parts of any size follow each other", async (t) => {
  const long = fc
    .tuple(fc.string({ unit: "binary" }), fc.nat(20_000))
    .map(([text, count]) => text.repeat(count));
  const number = fc.oneof(fc.nat(1000), fc.integer(), fc.maxSafeInteger());
  const law = fc.property(long, number, (text, value) => {
    writer.text(text).integer(value).ascii(",").quoted(text).bytes(Buffer.from(text));
    return writer.take().toString() === `${text}${value},${goString(text)}${text}`;
  });
  t.doesNotThrow(() => fc.assert(law));
});

test("nothing of an answer that failed is in the next", async (t) => {
  const node = { path: "/a", isDirectory: false, createdIndex: 0, modifiedIndex: 0, nodes: null };
  const answer = (value: string, expiresMs: number | null): string =>
    eventBytes(
      writer,
      { action: "get", node: { ...node, value: Buffer.from(value), expiresMs }, previous: null },
      0,
    ).toString();
  t.throws(() => answer("secret", Number.NaN));
  t.equal(answer("b", null), '{"action":"get","node":{"key":"/a","value":"b"}}\n');
});

test("an expired key has a ttl until it is removed", async (t) => {
  const node = {
    path: "/a",
    value: null,
    isDirectory: false,
    createdIndex: 0,
    modifiedIndex: 0,
    nodes: null,
    expiresMs: 10_000,
  };
  const ttlAt = (nowMs: number) =>
    JSON.parse(eventBytes(writer, { action: "get", node, previous: null }, nowMs).toString()).node.ttl;
  t.strictSame([8000, 9999, 10_000, 10_500, 60_000].map(ttlAt), [2, 1, 1, 1, 1]);
  const expired = eventBytes(
    writer,
    { action: "expire", node: { ...node, expiresMs: null }, previous: node },
    10_500,
  );
  t.notMatch(expired.toString(), "ttl", "the event of its removal has none, as in etcd");
});

test("many escapes among other letters, also where they make the buffer grow", async (t) => {
  const unit = fc.constantFrom('"', "\\", "\n", "\0", "<", "a", "ü", "😀", "\u2028");
  const law = fc.property(fc.string({ unit }), fc.nat(3000), (piece, count) => {
    const text = piece.repeat(count);
    return (
      new TextWriter().ascii('"').quotedBytes(Buffer.from(text)).take().toString() === `"${goString(text)}`
    );
  });
  t.doesNotThrow(() => fc.assert(law));
});

test("a directory of few but large values is written in pieces", async (t) => {
  const node = {
    path: "/a",
    isDirectory: false,
    expiresMs: null,
    createdIndex: 1,
    modifiedIndex: 1,
    value: null,
    nodes: null,
  };
  const isLargeWith = (bytes: number): boolean => {
    const inner = { ...node, nodes: [{ ...node, value: Buffer.alloc(bytes) }] };
    return isLarge({ action: "get", node: { ...node, nodes: [inner] }, previous: null });
  };
  t.same([isLargeWith(10_000), isLargeWith(1_000_000)], [false, true]);
});
