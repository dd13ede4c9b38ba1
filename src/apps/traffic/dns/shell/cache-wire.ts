/** Reads and adjusts forwarded messages in place, so that name compression and unknown record types stay intact. */
import { rcodes } from "../core/resolve.ts";
import { headerBytes, type Query, rcodeOf } from "./wire.ts";

const secondsMax = { positive: 300, negative: 30 } as const;
const types = { SOA: 6, OPT: 41 } as const;
/** An OPT record without options: the root name, type, class, TTL and data length. */
const optBytes = 11;
const truncatedFlag = 0x200;

interface RecordFields {
  readonly type: number;
  readonly isAnswer: boolean;
  readonly ttl: number;
  readonly ttlOffset: number;
}

/** Removes EDNS options, such as cookies, which apply to one hop. Null for a query with other records, such as a signature. */
export function withoutOptions(query: Query): Query | null {
  const { bytes, question, hasEdns } = query;
  const end = headerBytes + question.length;
  if (bytes.readUInt32BE(6) !== 0 || bytes.readUInt16BE(10) !== Number(hasEdns)) return null;
  if (!hasEdns) return query;
  if (bytes[end] !== 0) return null;
  return { ...query, bytes: Buffer.concat([bytes.subarray(0, end + optBytes - 2), Buffer.alloc(2)]) };
}

/** Everything but the ID and the case of the name. */
export function cacheKeyOf({ bytes, question, isTcp }: Query): string {
  const nameEnd = headerBytes + question.length - 4;
  const name = bytes
    .toString("latin1", headerBytes, nameEnd)
    .replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
  return [
    Number(isTcp),
    bytes.toString("latin1", 2, headerBytes),
    name,
    bytes.toString("latin1", nameEnd),
  ].join("");
}

/** The seconds for which a response may be cached. A negative one needs an SOA record (RFC 2308, section 5). */
export function lifetimeOf({ question }: Query, response: Buffer): number {
  const rcode = rcodeOf(response);
  if ((rcode !== rcodes.ok && rcode !== rcodes.nameError) || response.readUInt16BE(2) & truncatedFlag)
    return 0;
  const records = recordsOf(response, question);
  const wanted = question.readUInt16BE(question.length - 4);
  const isPositive = rcode === rcodes.ok && records.some(({ type, isAnswer }) => isAnswer && type === wanted);
  if (!isPositive && !records.some(({ type, isAnswer }) => !isAnswer && type === types.SOA)) return 0;
  return Math.min(secondsMax[isPositive ? "positive" : "negative"], ...records.map(({ ttl }) => ttl));
}

/** A copy with the query's ID and spelling, and with TTLs reduced by the response's age. */
export function responseFor({ bytes, question }: Query, response: Buffer, ageSeconds: number): Buffer {
  const copy = Buffer.from(response);
  bytes.copy(copy, 0, 0, 2);
  if (copy.readUInt16BE(4) === 1) question.copy(copy, headerBytes);
  for (const { ttl, ttlOffset } of recordsOf(copy, question))
    copy.writeUInt32BE(Math.max(0, ttl - ageSeconds), ttlOffset);
  return copy;
}

/** The records that have a TTL. Empty if the message is malformed. */
function recordsOf(response: Buffer, question: Buffer): RecordFields[] {
  if (response.readUInt16BE(4) !== 1) return [];
  const answers = response.readUInt16BE(6);
  const count = answers + response.readUInt16BE(8) + response.readUInt16BE(10);
  const records: RecordFields[] = [];
  for (let index = 0, at = headerBytes + question.length; index < count; index++) {
    // A name ends with an empty label or a two-byte pointer.
    while (response[at]! > 0 && response[at]! < 64) at += response[at]! + 1;
    at += response[at] === 0 ? 1 : 2;
    if (at + 10 > response.length) return [];
    const [type, ttlOffset, isAnswer] = [response.readUInt16BE(at), at + 4, index < answers];
    at += 10 + response.readUInt16BE(at + 8);
    if (at > response.length) return [];
    // A TTL with the highest bit set counts as zero (RFC 2181, section 8). An SOA record ends with the negative TTL.
    let ttl = Math.max(0, response.readInt32BE(ttlOffset));
    if (type === types.SOA && !isAnswer) ttl = Math.min(ttl, response.readUInt32BE(at - 4));
    if (type !== types.OPT) records.push({ type, isAnswer, ttl, ttlOffset });
  }
  return records;
}
