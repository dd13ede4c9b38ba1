import assert from "node:assert/strict";
import fc from "fast-check";
import { test } from "tap";
import { Entries, EntryWriter, joinBlocks } from "../../../../src/store/raft/entries.ts";
import { RaftLog } from "../../../../src/store/raft/log.ts";
import { batch, entry } from "./support.ts";

const size = fc.oneof({ weight: 5, arbitrary: fc.nat(60) }, fc.integer({ min: 4060, max: 4090 }));
/** The sizes of the entries of several batches. */
const batches = fc.array(fc.array(size, { maxLength: 30 }), { maxLength: 5 });
const bytesOf = (list) => list.reduce((sum, { data }) => sum + data.length + 32, 0);
const encoded = ({ blocks }) => joinBlocks(blocks).buffer;

/** Returns the same entries as an array and as one batch of many blocks. */
function build(sizes, first = 1) {
  const writer = new EntryWriter(4096);
  const list = [];
  let entries = Entries.none;
  for (const [term, group] of sizes.entries()) {
    for (const length of group) {
      const one = entry(`${first + list.length}@${term + 1}`, "normal", Buffer.alloc(length, list.length));
      list.push(one);
      writer.add(one.type, one.data, one.index, one.term);
    }
    entries = entries.concat(writer.take());
  }
  return { list, entries };
}

test("a batch behaves like the array of its entries", async (t) => {
  const first = fc.constantFrom(1, 2 ** 32 - 3, 2 ** 52);
  const check = (sizes, index, from, to, bytesMax) => {
    const { list, entries } = build(sizes, index);
    const [part, expected] = [entries.slice(from, to), list.slice(from, to)];
    assert.deepEqual([...part], expected);
    assert.deepEqual([part.length, part.bytes], [expected.length, bytesOf(expected)]);
    const last = expected.at(-1);
    assert.deepEqual([part.at(from), part.at(-to)], [expected.at(from), expected.at(-to)]);
    assert.deepEqual(part.last, last ? { index: last.index, term: last.term } : null);
    assert.deepEqual([...Entries.parse(encoded(part), part.length)], expected);
    const fitting = expected.filter((_, i) => i === 0 || bytesOf(expected.slice(0, i + 1)) <= bytesMax);
    assert.deepEqual([...part.within(bytesMax)], fitting);
  };
  t.doesNotThrow(() => fc.assert(fc.property(batches, first, fc.nat(20), fc.nat(99), fc.nat(9000), check)));
});

test("a log gives the same entries however they were divided into batches", async (t) => {
  const check = (sizes, from, bytesMax) => {
    const { list, entries } = build(sizes);
    const log = new RaftLog({ index: 0, term: 0 }, entries);
    assert.deepEqual([...log.slice(from + 1, bytesMax)], [...Entries.of(list.slice(from)).within(bytesMax)]);
  };
  t.doesNotThrow(() => fc.assert(fc.property(batches, fc.nat(40), fc.nat(20_000), check)));
});

test("numbering the same proposals again leaves the earlier entries as they are", async (t) => {
  const proposals = Entries.of(["a", "b"].map((text) => ({ type: "normal", data: Buffer.from(text) })));
  const told = (entries) => [...entries].map(({ index, term, data }) => `${index}@${term} ${data}`);
  const [first, second] = [proposals.numbered(1, 1), proposals.numbered(7, 2)];
  t.equal(first.blocks[0].buffer, proposals.blocks[0].buffer, "the first time copies nothing");
  t.same(told(first), ["1@1 a", "2@1 b"]);
  t.same(told(second), ["7@2 a", "8@2 b"]);
});

test("data that fails to be written leaves no entry", async (t) => {
  const writer = new EntryWriter();
  for (const length of [10, 10_000]) t.throws(() => writer.add("normal", { length, copy: assert.fail }));
  writer.add("normal", Buffer.from("a"));
  t.same(
    [...writer.take()].map(({ data }) => String(data)),
    ["a"],
  );
});

test("a peer's bytes are rejected unless they are whole, consecutive entries", async (t) => {
  const good = encoded(batch("1@1 2@1"));
  const changed = (at, byte) => Buffer.from(good).fill(byte, at, at + 1);
  t.equal(Entries.parse(good, 2).length, 2);
  for (const [name, bytes, length] of [
    ["too few", good, 3],
    ["too many", good, 1],
    ["a huge count", good, 2 ** 32 - 1],
    ["truncated", good.subarray(0, -1), 2],
    ["a gap", encoded(batch("1@1 3@1")), 2],
    ["an unknown type", changed(16, 3), 2],
    ["a huge term", changed(7, 1), 2],
    ["a huge length", changed(20, 255), 2],
  ]) {
    t.equal(Entries.parse(bytes, length), null, name);
  }
});
