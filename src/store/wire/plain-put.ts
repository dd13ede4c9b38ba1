/**
 * A put as nearly all are: key, value and perhaps a lease. Read by hand, since each is read twice, when it comes and when it is applied,
 * and the reader of the tables, the same code for all messages, takes three times as long.
 */
import { emptyBytes } from "../../base/bytes.ts";
import { Reader } from "./protobuf-reader.ts";

/** Tags of the fields that are known here. */
const keyTag = 0x0a;
const valueTag = 0x12;
const leaseTag = 0x18;

/** The PutRequest of messages.ts, with all options off. */
interface PlainPut {
  key: Uint8Array;
  value: Uint8Array;
  lease: bigint;
  prev_kv: false;
  ignore_value: false;
  ignore_lease: false;
}

/** Null: it has other fields, and is for the table. Throws WireError, as the table does. */
export function readPlainPut(bytes: Uint8Array): PlainPut | null {
  const reader = new Reader(bytes);
  let key = emptyBytes;
  let value = emptyBytes;
  let lease = 0n;
  while (!reader.done) {
    const tag = reader.prefix();
    if (tag === keyTag) key = reader.bytes();
    else if (tag === valueTag) value = reader.bytes();
    else if (tag === leaseTag) lease = BigInt.asIntN(64, reader.uint64());
    else return null;
  }
  return { key, value, lease, prev_kv: false, ignore_value: false, ignore_lease: false };
}
