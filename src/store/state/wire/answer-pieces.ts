/**
 * Answers that may hold very many pairs, encoded in steps and in pieces: to encode a hundred thousand in one go, as a delete with
 * `prev_kv` or a txn that ranges widely may answer them, would hold the loop. All pieces in a row are the message.
 *
 * A message in parts is the message (protobuf: a repeated field goes on where it stopped); only what is nested in another has its length
 * in front, and so must be whole before that can be written.
 */
import type { Steps } from "../../../base/steps.ts";
import {
  DeleteRangeResponse,
  type KeyValue,
  RangeResponse,
  type ResponseOp,
  TxnResponse,
} from "./messages.ts";

type Pieces = Uint8Array[];

/** A range in a txn whose key-values are encoded already. Only `txnPieces` can encode such a txn. */
export interface SplicedRange extends RangeResponse {
  readonly encodedKvs?: readonly Uint8Array[];
}

/** Pairs between two steps at most, and bytes of them, about. */
const pairsPerStep = 256;
const bytesPerStep = 256 * 1024;
/** Answers with fewer pairs are encoded at once. */
const manyPairs = 32;

/** Tags of the fields that hold a nested message, length-delimited. */
const opTag = { range: 0x0a, deleteRange: 0x1a, txn: 0x22 } as const;
const responsesTag = 0x1a;
const streamedRangeTag = 0x0a;

export function hasManyPairs({ responses }: TxnResponse): boolean {
  for (const { response_range, response_delete_range, response_txn } of responses) {
    if (response_range !== undefined && isLarge(response_range)) return true;
    if (response_delete_range !== undefined && hasManyPrevious(response_delete_range)) return true;
    if (response_txn !== undefined && hasManyPairs(response_txn)) return true;
  }
  return false;
}

function isLarge({ kvs, encodedKvs }: SplicedRange): boolean {
  return kvs.length >= manyPairs || encodedKvs !== undefined;
}

export function hasManyPrevious({ prev_kvs }: DeleteRangeResponse): boolean {
  return prev_kvs.length >= manyPairs;
}

export function* deletionPieces(response: DeleteRangeResponse): Steps<Pieces> {
  const { prev_kvs, ...others } = response;
  const pairs = yield* pairPieces(prev_kvs, (some) => DeleteRangeResponse.encode({ prev_kvs: some }));
  return [DeleteRangeResponse.encode(others), ...pairs];
}

export function* txnPieces({ header, succeeded, responses }: TxnResponse): Steps<Pieces> {
  const pieces: Pieces = [TxnResponse.encode({ header, succeeded })];
  let few: ResponseOp[] = [];
  for (const response of responses) {
    const op = yield* opPieces(response);
    if (op === null) {
      few.push(response);
      continue;
    }
    pieces.push(TxnResponse.encode({ responses: few }), ...nested(responsesTag, op));
    few = [];
  }
  pieces.push(TxnResponse.encode({ responses: few }));
  return pieces.filter(({ length }) => length > 0);
}

/** Null: it has few pairs. */
function* opPieces({
  response_range,
  response_delete_range,
  response_txn,
}: ResponseOp): Steps<Pieces | null> {
  if (response_range !== undefined && isLarge(response_range))
    return nested(opTag.range, yield* rangePieces(response_range));
  if (response_delete_range !== undefined && hasManyPrevious(response_delete_range))
    return nested(opTag.deleteRange, yield* deletionPieces(response_delete_range));
  if (response_txn !== undefined && hasManyPairs(response_txn))
    return nested(opTag.txn, yield* txnPieces(response_txn));
  return null;
}

function* rangePieces({ header, kvs, encodedKvs, more, count }: SplicedRange): Steps<Pieces> {
  const pairs = encodedKvs ?? (yield* pairPieces(kvs, (some) => RangeResponse.encode({ kvs: some })));
  return [RangeResponse.encode({ header }), ...pairs, RangeResponse.encode({ more, count })];
}

function* pairPieces(kvs: readonly KeyValue[], encode: (some: KeyValue[]) => Uint8Array): Steps<Pieces> {
  const pieces: Pieces = [];
  for (let at = 0; at < kvs.length; ) {
    const from = at;
    for (let bytes = 0; at < kvs.length && at < from + pairsPerStep && bytes < bytesPerStep; at++)
      bytes += kvs[at]!.value.length;
    pieces.push(encode(kvs.slice(from, at)));
    yield;
  }
  return pieces;
}

/** The RangeStreamResponse around an encoded RangeResponse. */
export function streamedRange(range: readonly Uint8Array[]): Pieces {
  return nested(streamedRangeTag, range);
}

/** A field with its tag and length in front. */
function nested(tag: number, pieces: readonly Uint8Array[]): Pieces {
  const front = [tag];
  let rest = pieces.reduce((sum, piece) => sum + piece.length, 0);
  for (; rest > 0x7f; rest = Math.floor(rest / 128)) front.push((rest & 0x7f) | 0x80);
  front.push(rest);
  return [Buffer.from(front), ...pieces];
}
