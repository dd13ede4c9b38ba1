/** The udp backend's segmenter, coalescer and checksums, against slow reference implementations. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { test } from "tap";
import { allOffloads } from "../../src/network/core/udp-tunnel/offloads.ts";
import { takeHop } from "../../src/network/core/udp-tunnel/packet.ts";
import { plainMemory } from "../../src/network/core/udp-tunnel/packet-memory.ts";
import { simdMemory } from "../../src/network/host/udp-tunnel/simd-memory.ts";
import { batchWorld } from "../unit/network/core/udp-tunnel/batch-world.ts";
import { build, data, flag, offloaded, run, unpack } from "../unit/network/core/udp-tunnel/flows.ts";
import { sum } from "../unit/network/core/udp-tunnel/packets.ts";

const numRuns = Number(process.env.FUZZ_RUNS ?? 300);
const mostly = (usual, rare) => fc.oneof({ weight: 4, arbitrary: fc.constant(usual) }, rare);
const pool = data(70_000);

/** The fields of a large packet, and the size of its segments. */
const flow = fc
  .record({
    protocol: fc.constantFrom("tcp", "udp"),
    to: fc.constantFrom("10.5.2.3", "10.5.3.3"),
    id: fc.constantFrom(0, 9, 0xfffe),
    fragment: fc.constantFrom(0, 0x4000),
    sequence: fc.constantFrom(0, 2 ** 31 - 50, 2 ** 32 - 50),
    flags: mostly(flag.ack, fc.nat(255)),
    ipOptions: mostly(0, fc.constantFrom(4, 40)),
    tcpOptions: fc.constantFrom(0, 12, 40).map((length) => data(length)),
    size: fc.oneof(fc.integer({ min: 1, max: 40 }), fc.integer({ min: 1, max: 9000 })),
    count: fc.oneof(fc.integer({ min: 1, max: 4 }), fc.integer({ min: 1, max: 140 })),
    missing: fc.nat(),
    offset: fc.nat(4000),
  })
  .map(({ size, count, missing, offset, ...fields }) => {
    const length = Math.min(size * count - (missing % size), 65_400);
    return { size, fields: { ...fields, payload: pool.subarray(offset, offset + length) } };
  });
const flows = fc.array(flow, { minLength: 1, maxLength: 4 });
const offloads = mostly(allOffloads, fc.subarray([...allOffloads]));

function check(name: string, property) {
  test(name, async (t) => t.doesNotThrow(() => fc.assert(property, { numRuns })));
}

const memories = [simdMemory()!, plainMemory()];
check(
  "both memories copy exactly the range and sum it",
  fc.property(
    fc.oneof(fc.nat(70), fc.nat(65_535)),
    fc.nat(17),
    fc.nat(17),
    fc.boolean(),
    (length, from, shift, isFull) => {
      const source = isFull ? Buffer.alloc(length, 255) : pool.subarray(0, length);
      const to = 70_000 + shift;
      for (const { bytes, copyAndSum } of memories) {
        bytes.fill(9, 0, 140_000).set(source, from);
        assert.equal(copyAndSum(from, to, length), sum(source));
        assert.deepEqual(
          Buffer.from(bytes.subarray(to - 1, to + length + 1)),
          Buffer.concat([Buffer.of(9), source, Buffer.of(9)]),
        );
      }
    },
  ),
);

check(
  "large packets leave as their segments, in order",
  fc.property(flows, offloads, (list, wanted) => {
    const world = batchWorld(wanted);
    for (const { fields, size } of list) world.device.push(offloaded(build(fields), size));
    world.drain();
    assert.deepEqual(
      world.sent(),
      list.flatMap(({ fields, size }) => run({ ...fields, ttl: 63 }, size)),
    );
    for (const { host, datagrams } of world.messages)
      assert.ok(datagrams.every((one) => one[18] === (host & 255)));
  }),
);

check(
  "any bytes from the device stay within the buffers",
  fc.property(
    flow,
    fc.array(fc.tuple(fc.nat(70), fc.nat(255)), { maxLength: 5 }),
    fc.option(fc.nat(120)),
    ({ fields, size }, edits, cut) => {
      const world = batchWorld();
      const frame = offloaded(build({ ...fields, payload: fields.payload.subarray(0, 3000) }), size);
      for (const [at, value] of edits) frame[at] = value;
      const good = build({ payload: data(33) });
      world.device.push(frame.subarray(0, cut === null ? undefined : 10 + cut), offloaded(good));
      world.drain();
      assert.deepEqual(world.sent().at(-1), build({ payload: data(33), ttl: 63 }));
    },
  ),
);

/** Without the IP ID and header checksum if the packet cannot be fragmented: merging may renumber those. */
function comparable(packet: Buffer) {
  return (packet[6]! & 0x40) === 0 ? packet : Buffer.from(packet).fill(0, 4, 6).fill(0, 10, 12);
}

const edit = fc.record({
  kind: fc.constantFrom("drop", "repeat", "move", "flip", "cut"),
  at: fc.nat(),
  value: fc.nat(),
});
check(
  "received packets arrive unchanged and in order, or are counted as dropped; none is repaired",
  fc.property(flows, fc.array(edit, { maxLength: 6 }), offloads, (list, edits, wanted) => {
    const packets = list.flatMap(({ fields, size }) => run(fields, size));
    const intact = new Set(packets);
    for (const { kind, at, value } of edits) {
      const index = at % packets.length;
      const packet = packets[index]!;
      if (kind === "drop" && packets.length > 1) packets.splice(index, 1);
      if (kind === "repeat") packets.splice(index, 0, packet);
      if (kind === "move") packets.splice(value % packets.length, 0, ...packets.splice(index, 1));
      if (kind === "cut") packets[index] = packet.subarray(0, value % (packet.length + 1));
      if (kind === "flip") {
        packets[index] = Buffer.from(packet);
        packets[index][(value >> 3) % packet.length]! ^= 1 << (value & 7);
      }
    }
    const world = batchWorld(wanted);
    // Runs as the socket would form them.
    for (const packet of packets) {
      const last = world.socket.at(-1);
      const fits =
        last?.every(({ length }) => length === last[0]!.length) &&
        packet.length > 0 &&
        packet.length <= last[0]!.length;
      if (fits && (last.length + 1) * last[0]!.length < 65_000) last.push(packet);
      else world.socket.push([packet]);
    }
    world.drain();

    // A damaged packet may be passed on for the kernel to reject, but only with its damage.
    const arrived = world.written.flatMap(unpack);
    let next = 0;
    for (const packet of packets) {
      const expected = Buffer.from(packet);
      takeHop(expected);
      const isNext =
        next < arrived.length &&
        (intact.has(packet)
          ? comparable(arrived[next]!).equals(comparable(expected))
          : arrived[next]!.equals(expected));
      if (isNext) next++;
      else assert.ok(!intact.has(packet), "an intact packet is missing");
    }
    assert.equal(next, arrived.length);
    const { received = 0, corrupt = 0, malformed = 0, expired = 0 } = world.counted();
    assert.deepEqual([received, received + corrupt + malformed + expired], [arrived.length, packets.length]);
  }),
);
