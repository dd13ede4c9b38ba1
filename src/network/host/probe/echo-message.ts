/** ICMP and ICMPv6 as pings need them (RFC 792, 4443): the request, its answer, and what a router says that could not pass it on. */
import type { Family } from "../../core/address.ts";
import { checksum } from "../../core/udp-tunnel/packet.ts";

interface Numbers {
  /** Bytes of an IP header without options. */
  readonly header: number;
  readonly request: number;
  readonly answer: number;
  readonly unreachable: number;
  /** As many routers as may be have passed it on. */
  readonly expired: number;
  /** Of IPv6 alone; in IPv4 it is a code of `unreachable`. */
  readonly tooBig: number | null;
}

export const icmp: Readonly<Record<Family, Numbers>> = {
  ipv4: { header: 20, request: 8, answer: 0, unreachable: 3, expired: 11, tooBig: null },
  ipv6: { header: 40, request: 128, answer: 129, unreachable: 1, expired: 3, tooBig: 2 },
};

/** Code of IPv4's "unreachable" that means: does not fit, and must not be fragmented. */
const fragmentationNeeded = 4;

/** By which a request and what becomes of it belong together. Both have 16 bits. */
export interface EchoId {
  readonly id: number;
  readonly sequence: number;
}

/** A request that makes an IP packet of `packetBytes`, at least 28 (IPv6: 48). The kernel adds the header, and for ICMPv6 the checksum. */
export function encodeEcho(family: Family, { id, sequence }: EchoId, packetBytes: number): Buffer {
  const bytes = Buffer.alloc(packetBytes - icmp[family].header, "argosy probe ");
  bytes.set([icmp[family].request, 0, 0, 0]);
  bytes.writeUInt16BE(id, 4);
  bytes.writeUInt16BE(sequence, 6);
  if (family === "ipv4") bytes.writeUInt16BE(checksum(bytes), 2);
  return bytes;
}

/** What became of a request. */
export type EchoNews = EchoId &
  (
    | { readonly type: "answer" }
    | { readonly type: "too-big" }
    | { readonly type: "expired" }
    /** Somebody on the way gave it up. */
    | { readonly type: "unreachable" }
  );

/** Reads what a raw socket receives: with the IP header in IPv4, without it in IPv6. Null for what is about no ping. */
export function decodeEchoNews(family: Family, packet: Buffer): EchoNews | null {
  const message = family === "ipv4" ? withoutHeader(packet) : packet;
  if (message.length < 8) return null;
  const { answer, unreachable, expired, tooBig, request, header } = icmp[family];
  const [type, code] = [message[0]!, message[1]!];
  if (type === answer) return { type: "answer", ...echoId(message) };
  if (type !== unreachable && type !== tooBig && type !== expired) return null;
  // The head of the packet that it is about follows.
  const about = message.subarray(8);
  const inner = family === "ipv4" ? withoutHeader(about) : about.subarray(header);
  if (inner.length < 8 || inner[0] !== request) return null;
  if (type === expired) return { type: "expired", ...echoId(inner) };
  const isTooBig = type === tooBig || (family === "ipv4" && code === fragmentationNeeded);
  return { type: isTooBig ? "too-big" : "unreachable", ...echoId(inner) };
}

function withoutHeader(packet: Buffer): Buffer {
  return packet.subarray(((packet[0] ?? 0) & 15) * 4);
}

function echoId(message: Buffer): EchoId {
  return { id: message.readUInt16BE(4), sequence: message.readUInt16BE(6) };
}
