/** DNS messages (RFC 1035, RFC 6891). dns-packet decodes messages and encodes records; this file adds size limits and truncation. */
import packet, { type Answer, type DecodedPacket, type RecordType } from "dns-packet";
import { type Resolution, rcodes } from "../core/resolve.ts";

export const headerBytes = 12;
export const queryBytesMax = 1232;
/** Fits the smallest IPv6 MTU, so responses are not fragmented. */
const udpBytesMax = 1232;
const tcpBytesMax = 65_535;
const responseFlag = 0x8000;
const opcodeMask = 0x7800;
/** A compression pointer to the name in the question. */
const questionName = Buffer.of(0xc0, headerBytes);

export interface Query {
  readonly bytes: Buffer;
  /** The question section as it was sent. Responses repeat it, including its case. */
  readonly question: Buffer;
  /** In lower case. */
  readonly name: string;
  readonly type: string;
  readonly hasEdns: boolean;
  readonly isTcp: boolean;
  readonly responseBytesMax: number;
  /** The response code for a query that cannot be served, or 0. */
  readonly error: number;
}

/** Returns null for a message that must get no response. */
export function parseQuery(bytes: Buffer, isTcp: boolean): Query | null {
  if (bytes.length < headerBytes || bytes.readUInt16BE(2) & responseFlag) return null;
  const invalid = {
    bytes,
    question: Buffer.alloc(0),
    name: "",
    type: "",
    hasEdns: false,
    isTcp,
    responseBytesMax: 512,
  };
  if (bytes.readUInt16BE(2) & opcodeMask) return { ...invalid, error: rcodes.notImplemented };
  const question = questionOf(bytes);
  // A query has no use for more records than EDNS and a signature. The limit bounds the cost of decoding.
  const records = bytes.readUInt16BE(6) + bytes.readUInt16BE(8) + bytes.readUInt16BE(10);
  const message = question && records <= 2 && bytes.length <= queryBytesMax ? decode(bytes) : null;
  const [edns, second] = message?.additionals?.filter((record) => record.type === "OPT") ?? [];
  if (!question || !message || second) return { ...invalid, error: rcodes.formatError };
  const { name, type, class: queryClass } = message.questions![0]!;
  const isRefused = queryClass !== "IN" || type === "AXFR" || type === "IXFR";
  return {
    bytes,
    question,
    name: name.replace(/[A-Z]+/g, (letters) => letters.toLowerCase()),
    type,
    hasEdns: edns !== undefined,
    isTcp,
    responseBytesMax: isTcp ? tcpBytesMax : Math.min(udpBytesMax, Math.max(512, edns?.udpPayloadSize ?? 0)),
    error: edns?.ednsVersion ? rcodes.badVersion : isRefused ? rcodes.refused : rcodes.ok,
  };
}

/** A query of this server's own. The forwarder sets its ID. */
export function newQuery(name: string, type: string, isTcp = false): Query {
  const questions = [{ name, type: type as RecordType }];
  const flags = packet.RECURSION_DESIRED;
  return parseQuery(packet.encode({ type: "query", flags, questions, additionals: [ednsRecord(0)] }), isTcp)!;
}

export function decode(bytes: Buffer): DecodedPacket | null {
  try {
    return packet.decode(bytes);
  } catch {
    return null;
  }
}

export function rcodeOf(response: Buffer): number {
  return response[3]! & 0xf;
}

export function isResponseTo(query: Query, id: number, bytes: Buffer): boolean {
  if (bytes.length < headerBytes || bytes.readUInt16BE(0) !== id || !(bytes.readUInt16BE(2) & responseFlag))
    return false;
  // Some servers leave the question out of an error response.
  if (bytes.readUInt16BE(4) === 0) return rcodeOf(bytes) !== rcodes.ok && rcodeOf(bytes) !== rcodes.nameError;
  const folded = (question: Buffer | null): string | undefined => question?.toString("latin1").toLowerCase();
  return folded(questionOf(bytes)) === folded(query.question);
}

/** Records that do not fit are left out. Only missing answers count as truncation (RFC 2181, section 9). */
export function encodeResponse(query: Query, resolution: Resolution, isTruncated = false): Buffer {
  const { rcode, answers = [], authorities = [], additionals = [] } = resolution;
  const header = Buffer.alloc(headerBytes);
  const edns = query.hasEdns ? [encodeRecord(ednsRecord(rcode >> 4))] : [];
  const parts = [header, query.question];
  let space = query.responseBytesMax - headerBytes - query.question.length - (edns[0]?.length ?? 0);
  const [answerCount, authorityCount, additionalCount] = [answers, authorities, additionals].map(
    (records) => {
      const before = parts.length;
      for (const record of records) {
        const data = record.type === "TXT" ? textChunks(record.data) : record.data;
        const bytes = encodeRecord({ ...record, data } as Answer, query.name);
        space -= bytes.length;
        if (space < 0) break;
        parts.push(bytes);
      }
      return parts.length - before;
    },
  );
  let flags = responseFlag | packet.RECURSION_AVAILABLE | (rcode & 0xf);
  flags |= query.bytes.readUInt16BE(2) & (opcodeMask | packet.RECURSION_DESIRED | packet.CHECKING_DISABLED);
  if (answers.length + authorities.length > 0) flags |= packet.AUTHORITATIVE_ANSWER;
  if (isTruncated || answerCount! < answers.length) flags |= packet.TRUNCATED_RESPONSE;
  const counts = [
    Math.sign(query.question.length),
    answerCount!,
    authorityCount!,
    additionalCount! + edns.length,
  ];
  for (const [at, word] of [query.bytes.readUInt16BE(0), flags, ...counts].entries())
    header.writeUInt16BE(word, 2 * at);
  return Buffer.concat([...parts, ...edns]);
}

/** dns-packet does not compress names. Pointing at the question nearly triples the addresses that fit in 512 bytes. */
function encodeRecord(record: Answer, queryName?: string): Buffer {
  if (record.name !== queryName) return packet.encode({ answers: [record] }).subarray(headerBytes);
  return Buffer.concat([questionName, encodeRecord({ ...record, name: "." }).subarray(1)]);
}

function ednsRecord(extendedRcode: number): Answer {
  return {
    type: "OPT",
    name: ".",
    udpPayloadSize: udpBytesMax,
    extendedRcode,
    ednsVersion: 0,
    flags: 0,
    flag_do: false,
    options: [],
  };
}

function textChunks(text: string): Buffer[] {
  const bytes = Buffer.from(text);
  return Array.from({ length: Math.ceil(bytes.length / 255) }, (_, at) =>
    bytes.subarray(255 * at, 255 * (at + 1)),
  );
}

/** The bytes of the only question. Nothing precedes its name, so a compression pointer there is invalid. */
function questionOf(bytes: Buffer): Buffer | null {
  let at = headerBytes;
  while (bytes[at]! > 0 && bytes[at]! < 64) at += bytes[at]! + 1;
  const isValid = bytes.readUInt16BE(4) === 1 && bytes[at] === 0 && at + 5 <= bytes.length;
  return isValid ? bytes.subarray(headerBytes, at + 5) : null;
}

/** Over TCP, each message follows its length. */
export function framed(message: Buffer): Buffer {
  return Buffer.concat([Buffer.of(message.length >> 8, message.length & 0xff), message]);
}

/** The first message of a TCP stream, or null while it is incomplete. */
export function firstFrame(stream: Buffer): Buffer | null {
  const end = stream.length < 2 ? Number.POSITIVE_INFINITY : 2 + stream.readUInt16BE(0);
  return stream.length < end ? null : stream.subarray(2, end);
}
