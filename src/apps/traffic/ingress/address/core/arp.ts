/** ARP probes and announcements for IPv4 over Ethernet (RFC 826, RFC 5227). See docs/internals/format-ingress.md. */
import { addressBytes, addressText } from "../../../../../network/core/address.ts";

export interface ArpSender {
  readonly mac: string;
  /** 0.0.0.0 in a probe, which changes no cache. */
  readonly address: string;
  /** Only in an agent's announcement. */
  readonly term?: number;
}

/** The smallest Ethernet payload. ARP takes 28 bytes of it, and receivers ignore the rest. */
export const arpBytes = 46;

const header = "000108000604";
const request = 1;
const marker = "argosy";
const at = { operation: 6, mac: 8, sender: 14, target: 24, marker: 28, term: 34 } as const;
const termBytes = 6;

export function encodeArp({ mac, address, term }: ArpSender, target: string): Buffer {
  const packet = Buffer.alloc(arpBytes);
  packet.write(header, "hex");
  packet.writeUInt16BE(request, at.operation);
  packet.write(mac.replaceAll(":", ""), at.mac, 6, "hex");
  packet.set(addressBytes(address)!, at.sender);
  packet.set(addressBytes(target)!, at.target);
  if (term === undefined) return packet;
  packet.write(marker, at.marker);
  packet.writeUIntBE(term, at.term, termBytes);
  return packet;
}

export function decodeArp(packet: Buffer): ArpSender | null {
  if (packet.length < at.marker || packet.toString("hex", 0, at.operation) !== header) return null;
  // Some devices build a reply in the request's buffer, with its padding.
  const hasTerm =
    packet.length >= at.term + termBytes &&
    packet.readUInt16BE(at.operation) === request &&
    packet.toString("latin1", at.marker, at.term) === marker;
  return {
    mac: packet.toString("hex", at.mac, at.sender).match(/../g)!.join(":"),
    address: addressText(packet.subarray(at.sender, at.sender + 4)),
    ...(hasTerm && { term: packet.readUIntBE(at.term, termBytes) }),
  };
}
