/** Packets of the probes against bytes written down by hand. */
import fc from "fast-check";
import { test } from "tap";
import { checksum } from "../../../../../src/network/core/udp-tunnel/packet.ts";
import { decodeEchoNews, encodeEcho } from "../../../../../src/network/host/probe/echo-message.ts";
import { socketAddress } from "../../../../../src/network/host/probe/socket-address.ts";
import { encodeSyn } from "../../../../../src/network/host/probe/tcp-syn.ts";

const bytes = (text: string): Buffer => Buffer.from(text.replaceAll(" ", ""), "hex");

test("the checksum over a packet that carries its own is 0", async (t) => {
  // The example of RFC 1071, section 3.
  t.equal(checksum(bytes("0001 f203 f4f5 f6f7")), ~0xddf2 & 0xffff);
  const size = fc.integer({ min: 28, max: 1500 });
  fc.assert(
    fc.property(size, fc.nat(0xffff), (length, sequence) => {
      const message = encodeEcho("ipv4", { id: 7, sequence }, length);
      return message.length === length - 20 && checksum(message) === 0;
    }),
  );
  const [from, to] = [bytes("0a050100"), bytes("0a050200")];
  const segment = encodeSyn({ from: 61_000, to: 1 }, 0x01020304, { from, to });
  t.equal(checksum(Buffer.concat([from, to, bytes("0006 0014"), segment])), 0);
  t.equal(segment.subarray(0, 16).toString("hex"), "ee48000101020304000000005002faf0");
});

test("what becomes of a ping", async (t) => {
  const header = bytes("4500 0054 0000 4000 4001 0000 0a050200 0a050100");
  const header6 = bytes(`6000 0000 0008 3a40 ${"00".repeat(32)}`);
  const about = { id: 0x1234, sequence: 5 };
  const request = encodeEcho("ipv4", about, 28);
  const request6 = encodeEcho("ipv6", about, 48);
  const read = (...parts: Buffer[]) => decodeEchoNews("ipv4", Buffer.concat(parts));
  const read6 = (...parts: Buffer[]) => decodeEchoNews("ipv6", Buffer.concat(parts));
  t.same(read(header, bytes("0000 0000 1234 0005")), { type: "answer", ...about });
  t.same(read(header, bytes("0301 0000 0000 0000"), header, request), { type: "unreachable", ...about });
  t.same(read(header, bytes("0304 0000 0000 0578"), header, request), { type: "too-big", ...about });
  t.same(read6(bytes("8100 0000 1234 0005")), { type: "answer", ...about });
  t.same(read6(bytes("0200 0000 0000 0500"), header6, request6), { type: "too-big", ...about });
  t.same(read6(bytes("0103 0000 0000 0000"), header6, request6), { type: "unreachable", ...about });
  t.equal(read(header, request), null, "somebody pings us");
  t.equal(read(header, bytes("0301 0000 0000 0000"), header, bytes("0035 0035 0008 0000")), null, "of UDP");
  const noise = fc.uint8Array({ maxLength: 80 });
  fc.assert(
    fc.property(noise, (packet) => read(Buffer.from(packet))?.type !== "too-big" || packet[20] === 3),
  );
});

test("socket addresses", async (t) => {
  t.same(socketAddress("10.5.2.0", 80), bytes(`0200 0050 0a050200 ${"00".repeat(8)}`));
  t.same(socketAddress("fc00:5::1"), bytes(`0a00 0000 00000000 fc00 0005 ${"0000".repeat(5)} 0001 00000000`));
});
