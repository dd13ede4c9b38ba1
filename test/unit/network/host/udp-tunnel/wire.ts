/**
 * Captures what a real tunnel sends and delivers, with each set of offloads. The expected packets are the same for all, and
 * on the one-packet path the kernel does the splitting, so that run checks the expectations.
 *
 *     container (a TUN device) ◄─► routing ◄─► flannel0 ◄─► tunnel ◄─► loopback ◄─► peer (a UDP socket)
 */

import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync, writeSync } from "node:fs";
import { test } from "tap";
import { libc as c } from "../../../../../src/host/libc.ts";
import { allOffloads } from "../../../../../src/network/core/udp-tunnel/offloads.ts";
import { openLibc } from "../../../../../src/network/host/netlink/libc.ts";
import { socketAddress } from "../../../../../src/network/host/probe/socket-address.ts";
import { enableTunOffloads, openTun } from "../../../../../src/network/host/tun/tun-device.ts";
import { openTunnelSocket, SOL_UDP, UDP_SEGMENT } from "../../../../../src/network/host/udp-tunnel/socket.ts";
import { Tunnel } from "../../../../../src/network/host/udp-tunnel/tunnel.ts";
import { until } from "../../../../support/until.ts";
import { build, complete, data, flag, offloaded, run } from "../../core/udp-tunnel/flows.ts";

const libc = await openLibc();
const read = c.func("int read(int, void *, size_t)");
const sendto = c.func("int sendto(int, const void *, size_t, int, const void *, uint32_t)");
const ip = (...commands: string[]) => execFileSync("ip", ["-batch", "-"], { input: commands.join("\n") });
const port = 8285;

writeFileSync("/proc/sys/net/ipv4/ip_forward", "1");
const container = openTun("container", libc, { virtioHeaders: true });
const hasUso = enableTunOffloads(openTun("probe", libc, { virtioHeaders: true }), ["uso"], libc).length > 0;
ip("link set lo mtu 1500 up", "link set container txqueuelen 5000 up", "addr add 10.5.1.1/24 dev container");
const peer = openTunnelSocket({ address: "127.0.0.2", port }, libc);

/** Reads until `count` packets have arrived. */
async function capture(descriptor: number, count: number) {
  const packets: Buffer[] = [];
  const buffer = Buffer.alloc(70_000);
  await until(`${count} packets`, () => {
    const next = () => read(descriptor, buffer, buffer.length);
    for (let length = next(); length >= 0; length = next())
      packets.push(Buffer.from(buffer.subarray(descriptor === container ? 10 : 0, length)));
    return packets.length >= count;
  });
  return hex(packets);
}

/** Sends equally long packets in one message, so that the tunnel gets them in one batch. */
function fromPeer(packets: Buffer[]) {
  const size = Buffer.from(Uint32Array.of(packets[0]!.length).buffer);
  libc.setsockopt(peer, SOL_UDP, UDP_SEGMENT, size, 4);
  const bytes = Buffer.concat(packets);
  sendto(peer, bytes, bytes.length, 0, socketAddress("127.0.0.1", port), 16);
}

/** One line per packet. */
const hex = (packets: Buffer[]) => packets.map((packet) => packet.toString("hex")).join("\n");
const deviceWrites = () =>
  Number(/flannel0:\s*\d+\s+(\d+)/.exec(readFileSync("/proc/self/net/dev", "utf8"))![1]);
const inbound = { from: "10.5.2.3", to: "10.5.1.2" };

/** Packets that need no splitting. */
const singles = [
  ...Array.from({ length: 1445 }, (_, size) => ({ protocol: "udp", payload: data(size, size), id: size })),
  ...Array.from({ length: 256 }, (_, flags) => ({
    flags,
    payload: data(20),
    id: flags,
    sequence: 20 * flags,
  })),
  { ipOptions: 40, payload: data(100) },
  { protocol: "udp", ipOptions: 4, payload: data(101) },
  { protocol: "udp", fragment: 0x2000, payload: data(800) },
  { protocol: "udp", fragment: 0x2000 | 101, payload: data(800) },
  { protocol: "udp", fragment: 202, payload: data(5) },
];

/** Large packets, with the size of their segments. */
const large = [
  [{ payload: data(60_000), tcpOptions: Buffer.alloc(12, 1), flags: flag.ack | flag.push }, 1420],
  [{ payload: data(4001), flags: flag.ack | flag.fin, sequence: 2 ** 32 - 1000, id: 0xffff }, 999],
  [{ payload: data(3000), ipOptions: 8, fragment: 0 }, 1000],
  ...(hasUso ? [[{ payload: data(6403), protocol: "udp" }, 101]] : []),
];

for (const wanted of [[], ...allOffloads.map((offload) => [offload]), allOffloads]) {
  await test(`offloads: ${wanted.join(", ") || "none"}`, async (t) => {
    const device = { kind: "tun", name: "flannel0", mac: null, mtu: 1472, local: "127.0.0.1", port };
    const tunnel = new Tunnel(device, wanted, { libc });
    const alive = setInterval(() => {}, 1000);
    t.teardown(() => tunnel.close().finally(() => clearInterval(alive)));
    tunnel.setPeer({ device: "flannel0", subnet: "10.5.2.0/24", address: "127.0.0.2" });
    ip("link set flannel0 mtu 1472 txqueuelen 5000 up", "route add 10.5.0.0/16 dev flannel0");
    const available = wanted.filter((offload) => hasUso || offload !== "uso");
    t.same(tunnel.path, { mode: wanted.length > 0 ? "batched" : "single", offloads: available });
    if (!hasUso) t.pass("large UDP packets", { skip: "needs Linux 6.2" });

    // Routing takes one hop and the tunnel another.
    for (const fields of singles)
      writeSync(container, fields.fragment ? complete(build(fields)) : offloaded(build(fields)));
    t.equal(
      await capture(peer, singles.length),
      hex(singles.map((fields) => build({ ...fields, ttl: 62 }))),
      "sent: all sizes, flags, options and fragments",
    );
    for (const fields of singles) fromPeer([build({ ...fields, ...inbound })]);
    t.equal(
      await capture(container, singles.length),
      hex(singles.map((fields) => build({ ...fields, ...inbound, ttl: 62 }))),
      "received: the same",
    );

    for (const [fields, size] of large) writeSync(container, offloaded(build(fields), size));
    const segments = large.flatMap(([fields, size]) => run({ ...fields, ttl: 62 }, size));
    t.equal(
      await capture(peer, segments.length),
      hex(segments),
      "sent: large packets as their segments, in order",
    );
    const writesBefore = deviceWrites();
    for (const [fields, size] of large) fromPeer(run({ ...fields, ...inbound }, size));
    const parts = large.flatMap(([fields, size]) => run({ ...fields, ...inbound, ttl: 62 }, size));
    t.equal(await capture(container, parts.length), hex(parts), "received: runs, in order");
    if (wanted === allOffloads)
      t.ok(deviceWrites() - writesBefore < parts.length / 4, "and they were merged on the way");

    // SOCK_RAW | SOCK_NONBLOCK for UDP: receives the outer IP headers.
    const raw = libc.socket(2, 0o4003, 17);
    writeSync(container, offloaded(build({ payload: data(5600) }), 1400));
    const fullSize = hex(run({ payload: data(5600), ttl: 62 }, 1400));
    t.equal(await capture(peer, 4), fullSize);
    t.same(
      new Set((await capture(raw, 1)).split("\n").map((packet) => packet.slice(12, 16))),
      new Set(["4000"]),
      "datagrams have the DF flag",
    );
    libc.close(raw);
    ip("route add local 127.0.0.2 dev lo table local mtu 1300");
    writeSync(container, offloaded(build({ payload: data(5600) }), 1400));
    t.equal(await capture(peer, 4), fullSize, "datagrams above the path MTU arrive as fragments");
    ip("route del local 127.0.0.2 dev lo table local");

    for (const ttl of [2, 3]) writeSync(container, complete(build({ ttl })));
    t.equal(
      await capture(peer, 1),
      hex([build({ ttl: 1 })]),
      "a packet that reaches the tunnel with TTL 1 is not sent",
    );
    fromPeer([1, 3].map((ttl) => build({ ...inbound, ttl })));
    t.equal(await capture(container, 1), hex([build({ ...inbound, ttl: 1 })]), "nor delivered");
    t.equal(tunnel.statistics.expired, 2);

    if (wanted.length === 0) return;
    const damaged = run({ ...inbound, payload: data(7000) }, 1000);
    damaged[2]![500]! ^= 1;
    damaged[4]![10]! ^= 1;
    fromPeer(damaged);
    const survivors = run({ ...inbound, payload: data(7000), ttl: 62 }, 1000).filter(
      (_, at) => at !== 2 && at !== 4,
    );
    t.equal(await capture(container, 5), hex(survivors), "packets with a wrong checksum are dropped");
    t.match(tunnel.statistics, { corrupt: 2, malformed: 0, failed: 0 });
  });
}
