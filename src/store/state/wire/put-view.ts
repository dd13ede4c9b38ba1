/**
 * A PutRequest that holds offsets into the bytes that it was decoded from. The write path needs only the lengths of the key and the value
 * and one copy of each, so it allocates no Uint8Array for them. Spreading a PutView loses `key` and `value`.
 */
import { asBuffer, emptyBytes, equalBytes, toLatin1 } from "../../../base/bytes.ts";
import * as wire from "./messages.ts";
import { type Codec, decodeWith, message, nested, repeated, union } from "./protobuf.ts";
import { skipField } from "./protobuf-compile.ts";
import type { Reader } from "./protobuf-reader.ts";

const noBytes = asBuffer(emptyBytes);

export class PutView implements wire.PutRequest {
  buffer: Buffer = noBytes;
  keyStart = 0;
  keyLength = 0;
  valueStart = 0;
  valueLength = 0;
  lease = 0n;
  prev_kv = false;
  ignore_value = false;
  ignore_lease = false;

  get key(): Uint8Array {
    return this.buffer.subarray(this.keyStart, this.keyStart + this.keyLength);
  }

  get value(): Uint8Array {
    return this.buffer.subarray(this.valueStart, this.valueStart + this.valueLength);
  }
}

export function keyLength(put: wire.PutRequest): number {
  return put instanceof PutView ? put.keyLength : put.key.length;
}

/** The length of the key plus that of the value. */
export function putBytes(put: wire.PutRequest): number {
  return keyLength(put) + (put instanceof PutView ? put.valueLength : put.value.length);
}

/** Views are compared from the end, where the keys of one txn usually differ. That takes fewer steps than the call of a native comparison. */
export function haveSameKey(left: wire.PutRequest, right: wire.PutRequest): boolean {
  if (!(left instanceof PutView && right instanceof PutView)) return equalBytes(left.key, right.key);
  if (left.keyLength !== right.keyLength) return false;
  for (let i = left.keyLength - 1; i >= 0; i--) {
    if (left.buffer[left.keyStart + i] !== right.buffer[right.keyStart + i]) return false;
  }
  return true;
}

/** The key in latin1, as the key index has it. */
export function keyName(put: wire.PutRequest): string {
  if (!(put instanceof PutView)) return toLatin1(put.key);
  return put.buffer.toString("latin1", put.keyStart, put.keyStart + put.keyLength);
}

/** Must decode exactly as the table of PutRequest does; test/unit/store/state/put-view.test.ts compares the two. */
function readPut(reader: Reader, put = new PutView()): PutView {
  const { fields } = wire.PutRequest;
  put.buffer = asBuffer(reader.input);
  while (!reader.done) {
    const tag = reader.prefix();
    if (tag === 0x0a) {
      put.keyLength = reader.skipBytes();
      put.keyStart = reader.offset - put.keyLength;
    } else if (tag === 0x12) {
      put.valueLength = reader.skipBytes();
      put.valueStart = reader.offset - put.valueLength;
    } else if (tag === 0x18) put.lease = BigInt.asIntN(64, reader.uint64());
    else if (tag === 0x20) put.prev_kv = reader.uint64() !== 0n;
    else if (tag === 0x28) put.ignore_value = reader.uint64() !== 0n;
    else if (tag === 0x30) put.ignore_lease = reader.uint64() !== 0n;
    else skipField(reader, tag, fields);
  }
  return put;
}

/** The codecs of PutRequest and TxnRequest, with every decoded put a PutView. */
export const PutRequestView: Codec<wire.PutRequest> = {
  ...wire.PutRequest,
  decode: (bytes, duplicates, from, to) => decodeWith(readPut, bytes, duplicates, from, to),
  decodeFrom: (reader, into) => readPut(reader, into as PutView | undefined),
};

const RequestOpView: Codec<wire.RequestOp> = union({
  request_range: nested(1, () => wire.RangeRequest),
  request_put: nested(2, () => PutRequestView),
  request_delete_range: nested(3, () => wire.DeleteRangeRequest),
  request_txn: nested<wire.TxnRequest>(4, () => TxnRequestView),
});

export const TxnRequestView: Codec<wire.TxnRequest> = message({
  compare: repeated(nested(1, () => wire.Compare)),
  success: repeated(nested(2, () => RequestOpView)),
  failure: repeated(nested(3, () => RequestOpView)),
});
