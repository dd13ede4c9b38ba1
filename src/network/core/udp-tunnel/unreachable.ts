/**
 * The ICMP answer to a packet for which no lease exists (flannel.md 4.3): "network unreachable", so that a connection fails
 * at once instead of after a minute. Its sender is the address that was asked for: flannel's is our own address, and Linux drops
 * what comes in from itself.
 */
import { checksum, destinationOf, headerLength, sourceOf } from "./packet.ts";

const icmp = 1;
const headerBytes = 20;
const icmpBytes = 8;
/** Of what follows the offender's header: enough for the sender to find its socket. */
const quotedBytes = 8;
const timeToLive = 8;
const destinationUnreachable = 3;

/** An answer is never longer: the offender's header may have 40 bytes of options. */
export const answerBytesMax = headerBytes + icmpBytes + 60 + quotedBytes;

/** Writes the answer to `packet`, which has a whole header, into `answer` and returns its length; 0 if none is due. */
export function writeUnreachable(packet: Uint8Array, length: number, answer: Uint8Array): number {
  if (!mayBeAnswered(packet)) return 0;
  const quoted = Math.min(length, headerLength(packet, length) + quotedBytes);
  const total = headerBytes + icmpBytes + quoted;
  answer.fill(0, 0, headerBytes + icmpBytes);
  answer[0] = 0x45;
  answer[3] = total;
  answer[8] = timeToLive;
  answer[9] = icmp;
  for (let i = 0; i < 4; i++) {
    answer[12 + i] = packet[16 + i]!;
    answer[16 + i] = packet[12 + i]!;
  }
  writeHalf(answer, 10, checksum(answer, 0, headerBytes));
  answer[headerBytes] = destinationUnreachable;
  for (let i = 0; i < quoted; i++) answer[headerBytes + icmpBytes + i] = packet[i]!;
  writeHalf(answer, headerBytes + 2, checksum(answer, headerBytes, icmpBytes + quoted));
  return total;
}

/** ICMP is never answered with an error, nor is a later fragment, nor anything from or to more than one host (RFC 1122, 3.2.2). */
function mayBeAnswered(packet: Uint8Array): boolean {
  const fragmentOffset = ((packet[6]! & 0x1f) << 8) | packet[7]!;
  const source = sourceOf(packet);
  return (
    packet[9] !== icmp &&
    fragmentOffset === 0 &&
    source !== 0 &&
    isUnicast(source) &&
    isUnicast(destinationOf(packet))
  );
}

/** Below 224.0.0.0, where multicast, reserved addresses and broadcast begin. */
function isUnicast(address: number): boolean {
  return address >>> 28 < 14;
}

function writeHalf(bytes: Uint8Array, offset: number, value: number): void {
  bytes[offset] = value >>> 8;
  bytes[offset + 1] = value;
}
