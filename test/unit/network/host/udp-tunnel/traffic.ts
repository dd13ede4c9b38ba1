/**
 * Traffic inside a namespace, for tunnel.test.ts: `traffic.ts ROLE ARGUMENTS`, with one line of JSON for each thing that happens.
 *
 *     serve                  a TCP server on port 7000 that tells the digest of each connection's bytes
 *     send HOST BYTES        sends as many to such a server; tells their digest, or the error
 *     hear                   tells each UDP packet to port 9 as it arrives: its TTL and length
 *     say HOST BYTES         sends a UDP packet of as many bytes to port 9 and tells the answer
 *     tun NAME               makes a TUN device; tells the error
 *     flannel ADDRESS        what flanneld's tunnel does on the wire, in a few lines: takes bare packets at UDP port 8285, tells
 *                            them, and sends each back to where it came from, with addresses and ports exchanged
 */
import { createHash } from "node:crypto";
import { createSocket } from "node:dgram";
import { connect, createServer } from "node:net";
import { messageOf } from "../../../../../src/base/errors.ts";
import { openLibc } from "../../../../../src/network/host/netlink/libc.ts";
import type { TunError } from "../../../../../src/network/host/tun/errors.ts";
import { openTun } from "../../../../../src/network/host/tun/tun-device.ts";

const [role, address = "", count = "0"] = process.argv.slice(2);
const tell = (fact: object): void => console.log(JSON.stringify(fact));

const roles: Record<string, () => unknown> = {
  serve() {
    const server = createServer({ allowHalfOpen: true }, (socket) => {
      const hash = createHash("sha256");
      socket.on("data", (data) => hash.update(data));
      socket.on("end", () => {
        tell({ digest: hash.digest("hex") });
        socket.end();
      });
    });
    server.listen(7000, () => tell({ listening: true }));
  },

  send() {
    const bytes = Buffer.alloc(Number(count), "0123456789a");
    const socket = connect(7000, address, () => socket.end(bytes));
    socket.on("error", (error: NodeJS.ErrnoException) => tell({ error: error.code }));
    socket.on("close", (failed) => {
      if (!failed) tell({ digest: createHash("sha256").update(bytes).digest("hex") });
    });
    socket.resume();
  },

  async hear() {
    const libc = await openLibc();
    // AF_INET, SOCK_RAW | SOCK_NONBLOCK, UDP: packets come with their IP header.
    const socket = libc.socket(2, 3 | 0o4000, 17);
    const packet = Buffer.alloc(65_536);
    const take = (): void => {
      const length = libc.recv(socket, packet, packet.length, 0);
      if (length > 0 && packet.readUInt16BE(22) === 9) tell({ ttl: packet[8], length });
    };
    setInterval(() => {}, 1_000);
    libc.onReadable(socket, take);
    tell({ listening: true });
  },

  say() {
    const socket = createSocket("udp4");
    socket.on("message", (answer) => {
      tell({ answer: answer.length });
      socket.close();
    });
    socket.send(Buffer.alloc(Number(count)), 9, address);
  },

  async tun() {
    try {
      openTun(address, await openLibc());
      tell({ made: address });
    } catch (error) {
      tell({ code: (error as TunError).code, message: messageOf(error) });
    }
  },

  flannel() {
    const socket = createSocket("udp4");
    socket.on("message", (packet, { port, address: from }) => {
      tell({ port, from, version: packet[0]! >> 4, ttl: packet[8], length: packet.length });
      const back = Buffer.from(packet);
      packet.copy(back, 12, 16, 20);
      packet.copy(back, 16, 12, 16);
      packet.copy(back, 20, 22, 24);
      packet.copy(back, 22, 20, 22);
      socket.send(back, port, from);
    });
    socket.bind(8285, address, () => tell({ listening: true }));
  },
};

await roles[role!]!();
