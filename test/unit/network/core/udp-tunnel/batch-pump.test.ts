/** The batched path: what it groups, what it keeps apart, and how it falls back. test/fuzz has its property tests. */
import { test } from "tap";
import { batchWorld } from "./batch-world.ts";
import { build, complete, data, flag, offloaded, run, unpack } from "./flows.ts";

test("a large TCP packet leaves in as few messages as the kernel allows", async (t) => {
  const world = batchWorld();
  const fields = { payload: data(65_000), flags: flag.ack | flag.push };
  world.device.push(offloaded(build(fields), 1420));
  world.drain();
  t.same(world.sent(), run({ ...fields, ttl: 63 }, 1420));
  t.same(
    world.messages.map(({ datagrams }) => datagrams.length),
    [44, 2],
  );
  t.same(world.counted(), { sent: 46, sentBytes: 65_000 + 46 * 40 });
});

test("a large packet whose checksum field is not a pseudo-header sum is split correctly", async (t) => {
  const world = batchWorld();
  const frame = offloaded(build({ payload: data(2500) }), 1000);
  world.device.push(frame.fill(0, 0, 1).fill(7, 46, 48));
  world.drain();
  t.same(world.sent(), run({ payload: data(2500), ttl: 63 }, 1000));
});

test("small packets share a message while host and size allow", async (t) => {
  const world = batchWorld();
  const packets = [
    [2, 10],
    [2, 10],
    [2, 5],
    [2, 5],
    [2, 6],
    [3, 6],
  ];
  for (const [subnet, size] of packets)
    world.device.push(complete(build({ to: `10.5.${subnet}.1`, payload: data(size) })));
  world.drain();
  t.same(
    world.messages.map(({ host, datagrams }) => [host & 255, datagrams.length]),
    [
      [2, 3],
      [2, 1],
      [2, 1],
      [3, 1],
    ],
  );
});

test("a rejected run is sent datagram by datagram", async (t) => {
  for (const [verdict, keepsGso] of [
    ["failed", true],
    ["unsupported", false],
  ]) {
    const world = batchWorld();
    world.kernel.runs = verdict;
    world.device.push(complete(build()), offloaded(build({ payload: data(2500) }), 1000));
    world.drain();
    t.same(world.sent(), [build({ ttl: 63 }), ...run({ ttl: 63, payload: data(2500) }, 1000)], verdict);
    t.equal(world.offloads().includes("gso"), keepsGso);
  }
});

test("packets for an unreachable host are counted as failed", async (t) => {
  const world = batchWorld();
  world.kernel.host = "failed";
  world.device.push(complete(build()), offloaded(build({ payload: data(2500) }), 1000));
  world.drain();
  t.same(world.counted(), { failed: 4 });
});

test("a packet without a lease gets one ICMP error", async (t) => {
  const world = batchWorld();
  world.socket.push(run({ payload: data(200) }, 100));
  world.device.push(offloaded(build({ to: "10.5.9.9", payload: data(5000) }), 1000));
  world.drain();
  const icmp = world.written[1]!;
  t.same([world.written.length, icmp.subarray(0, 10), icmp[19], icmp[30]], [2, Buffer.alloc(10), 1, 3]);
  t.match(world.counted(), { unrouted: 5, sent: undefined });
});

test("consecutive packets of a flow are written as one", async (t) => {
  for (const protocol of ["tcp", "udp"]) {
    const world = batchWorld();
    const fields = { protocol, payload: data(4321), flags: flag.ack | flag.push, sequence: 2 ** 32 - 1500 };
    const packets = run(fields, 1000);
    world.socket.push(packets.slice(0, 3), packets.slice(3));
    world.drain();
    t.same(world.written, [offloaded(build({ ...fields, ttl: 63 }), 1000)], protocol);
    t.same(world.counted(), { received: 5, receivedBytes: Buffer.concat(packets).length });
  }
});

test("packets that differ are written separately", async (t) => {
  const first = { payload: data(100), tcpOptions: Buffer.from([1, 1, 1, 1]), fragment: 0 };
  const next = { ...first, id: 101, sequence: 1100 };
  const writes = (second, one = first) => {
    const world = batchWorld();
    world.socket.push([build(one)], [build({ ...next, ...second })]);
    world.drain();
    return world.written.length;
  };
  t.equal(writes({}), 1, "the unchanged pair is merged");
  const differences = [
    { sequence: 1101 },
    { ack: 8 },
    { window: 1 },
    { port: 81 },
    { from: "10.5.1.3" },
    { to: "10.5.2.4" },
    { ttl: 60 },
    { tos: 3 },
    { id: 102 },
    { fragment: 0x4000 },
    { fragment: 0x2000 },
    { ipOptions: 4 },
    { protocol: "udp" },
    { payload: data(101) },
    { payload: data(0) },
    { tcpOptions: Buffer.from([1, 1, 1, 0]) },
    ...["fin", "syn", "rst", "urgent", "ece", "cwr"].map((name) => ({ flags: flag.ack | flag[name] })),
  ];
  for (const difference of differences) t.equal(writes(difference), 2, Object.keys(difference)[0]);
  t.equal(writes({}, { ...first, flags: flag.ack | flag.push }), 2, "after PSH");
});

test("a damaged packet is dropped and its neighbours arrive", async (t) => {
  for (const [place, at] of Object.entries({ "IP header": 5, "TCP header": 35, payload: 90 })) {
    const world = batchWorld();
    const packets = run({ payload: data(500) }, 100);
    packets[2]![at]! ^= 4;
    world.socket.push(packets);
    world.drain();
    t.same(world.written.flatMap(unpack), run({ payload: data(500), ttl: 63 }, 100).toSpliced(2, 1), place);
    t.match(world.counted(), { corrupt: 1, received: 4 });
  }
});

test("merging stops when the kernel rejects a merged packet", async (t) => {
  const world = batchWorld();
  world.kernel.merged = "invalid";
  for (let round = 0; round < 2; round++) {
    world.socket.push(run({ protocol: "udp", payload: data(300) }, 100));
    world.drain();
  }
  t.match(world.counted(), { failed: 3, received: 3 });
  t.same(world.offloads(), ["tso", "gso", "gro"]);
});
