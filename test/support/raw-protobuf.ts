/** Protobuf written field by field, for messages that no encoder produces. */

export function varint(value: number | bigint): Buffer {
  const bytes = [];
  let rest = BigInt.asUintN(64, BigInt(value));
  for (; rest > 0x7fn; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80);
  return Buffer.from([...bytes, Number(rest)]);
}

/** A varint field for a number, else a length-delimited field of all parts. Strings are latin1. */
export function field(number: number, ...parts: (number | bigint | string | Uint8Array)[]): Buffer {
  const [first] = parts;
  if (typeof first === "number" || typeof first === "bigint")
    return Buffer.concat([varint(number * 8), varint(first)]);
  const body = Buffer.concat(parts.map((part) => Buffer.from(part, "latin1")));
  return Buffer.concat([varint(number * 8 + 2), varint(body.length), body]);
}

/** The members of a RequestOp. */
export const member = {
  range: (key, ...more) => field(1, field(1, key), ...more),
  put: (key, ...more) => field(2, field(1, key), ...more),
  remove: (key, ...more) => field(3, field(1, key), ...more),
  txn: (...fields) => field(4, ...fields),
};

/** One RequestOp in the success branch of a TxnRequest. */
export const success = (...members) => field(2, ...members);

/** Commit 85aac275 authorizes this as a read of `readable`, and writes `key`. */
export const hiddenPut = (readable, key, ...more) =>
  success(member.range(readable), member.put(key, ...more), member.txn(success(member.put("x"))));
