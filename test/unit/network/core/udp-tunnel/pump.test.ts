/** The tunnel's data path over a device and a socket that are lists (flannel.md 4.3). */
import fc from "fast-check";
import { test } from "tap";
import { addressBytes } from "../../../../../src/network/core/address.ts";
import { Ipv4, parseIpv4, parsePrefix } from "../../../../../src/network/core/ipv4.ts";
import { newCounters, readCounters } from "../../../../../src/network/core/udp-tunnel/counters.ts";
import { takeHop } from "../../../../../src/network/core/udp-tunnel/packet.ts";
import { Pump, packetsPerTurn } from "../../../../../src/network/core/udp-tunnel/pump.ts";
import { RouteTable } from "../../../../../src/network/core/udp-tunnel/route-table.ts";
import { type PacketOptions, packet, sum } from "./packets.ts";

const take = (queue: Buffer[]) => (into: Uint8Array) => {
  const next = queue.shift();
  if (next) into.set(next);
  return next ? next.length : -1;
};

function tunnel() {
  const queues = { device: [] as Buffer[], hosts: [] as Buffer[] };
  const delivered: Buffer[] = [];
  const sent: { host: string; packet: Buffer }[] = [];
  const works = { device: true, socket: true };
  const counters = newCounters();
  const pump = new Pump({
    counters,
    port: {
      fromDevice: take(queues.device),
      fromHosts: take(queues.hosts),
      toDevice(bytes, length) {
        delivered.push(Buffer.from(bytes.subarray(0, length)));
        return works.device;
      },
      toHost(bytes, length, host) {
        sent.push({
          host: [24, 16, 8, 0].map((bits) => (host >> bits) & 255).join("."),
          packet: Buffer.from(bytes.subarray(0, length)),
        });
        return works.socket;
      },
    },
  });
  pump.routes.set(parsePrefix("10.5.2.0/24")!, parseIpv4("192.0.2.2")!);
  const counted = (): object =>
    Object.fromEntries(Object.entries(readCounters(counters)).filter(([, count]) => count > 0));
  return { ...queues, delivered, sent, works, pump, counted };
}

test("a packet goes to the host that leases its destination, one hop older", async (t) => {
  const { device, sent, pump, counted } = tunnel();
  const before = packet({ ttl: 64 });
  device.push(before);
  t.equal(pump.turn(), 1);
  t.equal(sent[0]!.host, "192.0.2.2");
  t.same(sent[0]!.packet, packet({ ttl: 63 }), "all else is as it was, and the checksum is right");
  t.same(counted(), { sent: 1, sentBytes: before.length });
});

test("what a host sends goes into the device, one hop older", async (t) => {
  const { hosts, delivered, pump, counted } = tunnel();
  hosts.push(packet({ ttl: 63 }));
  pump.turn();
  t.same(delivered, [packet({ ttl: 62 })]);
  t.same(counted(), { received: 1, receivedBytes: 32 });
});

test("dropped, and why", async (t) => {
  const ipv6 = Buffer.alloc(48, 0x60);
  const cases: [string, Buffer, string][] = [
    ["no hop left", packet({ ttl: 1 }), "expired"],
    ["none to begin with", packet({ ttl: 0 }), "expired"],
    ["IPv6", ipv6, "malformed"],
    ["nothing", Buffer.alloc(0), "malformed"],
    ["half a header", packet().subarray(0, 19), "malformed"],
    ["a header that says that it is longer", packet({ options: 40 }).subarray(0, 59), "malformed"],
    ["a header that says that it is shorter", Buffer.from(packet().fill(0x44, 0, 1)), "malformed"],
  ];
  for (const side of ["device", "hosts"] as const) {
    for (const [name, bytes, counter] of cases) {
      const world = tunnel();
      world[side].push(Buffer.from(bytes));
      t.equal(world.pump.turn(), 1);
      t.same([world.sent, world.delivered, world.counted()], [[], [], { [counter]: 1 }], `${side}: ${name}`);
    }
  }
});

test("what the kernel refuses is counted", async (t) => {
  const { device, hosts, works, pump, counted } = tunnel();
  works.device = works.socket = false;
  device.push(packet());
  hosts.push(packet());
  pump.turn();
  t.same(counted(), { failed: 2 });
});

test("nobody leases the destination", async (t) => {
  const { device, delivered, sent, pump, counted } = tunnel();
  const offender = packet({ to: "10.5.9.9", options: 8, payload: 30 });
  device.push(Buffer.from(offender));
  pump.turn();
  const [answer] = delivered;
  t.same([sent, counted()], [[], { unrouted: 1 }]);
  t.same(answer!.subarray(0, 10), Buffer.from([0x45, 0, 0, 64, 0, 0, 0, 0, 8, 1]), "ICMP, TTL 8, id 0");
  t.same(answer!.subarray(12, 16), addressBytes("10.5.9.9"));
  t.same(answer!.subarray(16, 20), addressBytes("10.5.1.2"), "to the offender");
  t.same([answer![20], answer![21]], [3, 0], "network unreachable");
  t.same(answer!.subarray(28), offender.subarray(0, 36), "its header and 8 bytes more, untouched");
  t.same([sum(answer!.subarray(0, 20)), sum(answer!.subarray(20))], [0xffff, 0xffff], "both checksums");
});

test("to these nobody may answer", async (t) => {
  const silent: Record<string, PacketOptions> = {
    ICMP: { protocol: 1 },
    "a later fragment": { fragmentOffset: 185 },
    "a packet from nobody": { from: "0.0.0.0" },
    "one to many": { to: "224.0.0.251" },
    "one to all": { to: "255.255.255.255" },
    "one from many": { from: "239.1.1.1" },
  };
  for (const [name, options] of Object.entries(silent)) {
    const { device, delivered, pump, counted } = tunnel();
    device.push(packet({ to: "10.5.9.9", ...options }));
    pump.turn();
    t.same([delivered, counted()], [[], { unrouted: 1 }], name);
  }
});

test("both sides have their turn, and it ends", async (t) => {
  const { device, hosts, sent, delivered, pump } = tunnel();
  for (let i = 0; i < packetsPerTurn; i++) device.push(packet());
  for (let i = 0; i < 10; i++) hosts.push(packet());
  t.equal(pump.turn(), packetsPerTurn);
  t.equal(delivered.length, 10, "the longer queue does not keep the other waiting");
  t.equal(pump.turn(), 10, "fewer: no more wait");
  t.equal(sent.length, packetsPerTurn);
});

test("the checksum stays right for any header", async () => {
  fc.assert(
    fc.property(
      fc.uint8Array({ minLength: 20, maxLength: 20 }),
      fc.integer({ min: 2, max: 255 }),
      (bytes, ttl) => {
        const one = Buffer.from(bytes);
        one[8] = ttl;
        one.writeUInt16BE(0, 10);
        one.writeUInt16BE(~sum(one) & 0xffff, 10);
        return takeHop(one) && one[8] === ttl - 1 && sum(one) === 0xffff;
      },
    ),
  );
});

test("the longest prefix counts, and what is deleted is gone", async (t) => {
  const table = new RouteTable();
  const host = (destination: string): string => {
    const found = Ipv4(table.find(parseIpv4(destination)! | 0));
    return [24, 16, 8, 0].map((bits) => (found >>> bits) & 255).join(".");
  };
  const routes = { "10.5.1.0/24": "192.0.2.1", "10.5.64.0/18": "203.0.113.3", "10.5.70.0/24": "192.0.2.4" };
  for (const [subnet, to] of Object.entries(routes)) table.set(parsePrefix(subnet)!, parseIpv4(to)!);
  t.equal(host("10.5.1.255"), "192.0.2.1");
  t.equal(host("10.5.2.0"), "0.0.0.0", "nobody");
  t.equal(host("10.5.71.1"), "203.0.113.3");
  t.equal(host("10.5.70.1"), "192.0.2.4");
  table.delete(parsePrefix("10.5.70.0/24")!);
  table.delete(parsePrefix("10.5.9.0/24")!);
  t.equal(host("10.5.70.1"), "203.0.113.3");
  table.set(parsePrefix("10.5.1.0/24")!, parseIpv4("198.51.100.7")!);
  t.equal(host("10.5.1.1"), "198.51.100.7", "said anew");
  table.delete(parsePrefix("10.5.64.0/18")!);
  t.equal(host("10.5.70.1"), "0.0.0.0");
  table.set(parsePrefix("0.0.0.0/0")!, parseIpv4("192.0.2.9")!);
  t.equal(host("255.1.2.3"), "192.0.2.9");
});
