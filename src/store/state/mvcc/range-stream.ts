/**
 * RangeStream (etcd.md 4.3): the answer of a range in pieces that the reader pulls. The first is small, so that something
 * arrives soon. Header, more and count come with the last one. All pieces are of one revision; a reader so slow that
 * compaction overtakes that revision is refused, since holding back compaction for it would let the database grow.
 */
import { KvError } from "../errors.ts";
import { headerOf } from "../header.ts";
import { type Interval, intervalOf } from "../interval.ts";
import { type RangeRequest, SortOrder, SortTarget } from "../wire/messages.ts";
import type { Keyspace } from "./keyspace.ts";
import { type Collected, type Collector, collectSteps } from "./range.ts";
import { hasRevisionFilter, selectSteps } from "./range-order.ts";
import { countedPerStep, revisionOf } from "./range-walk.ts";

/** Keys of the first piece. */
const firstPieceKeys = 10;
/** Bytes of keys and values of a later piece: far below any receive limit, and cheap to encode. */
const pieceBytes = 256 * 1024;
const pieceKeysMax = 1000;

/** Yields a piece, or nothing where the loop should have its turn first; the last piece is what it returns. */
export type RangePieces<Kv> = Generator<Collected<Kv> | undefined, Collected<Kv>>;

/** Throws KvError `kv.unimplemented` for what cannot be streamed; the texts are etcd's. */
export function checkRangeStream(request: RangeRequest): void {
  const isSorted =
    request.sort_order === SortOrder.DESCEND ||
    (request.sort_order === SortOrder.ASCEND && request.sort_target !== SortTarget.KEY);
  if (isSorted) throw new KvError("kv.unimplemented", "RangeStream does not support custom sort orders");
  if (hasRevisionFilter(request))
    throw new KvError("kv.unimplemented", "RangeStream does not support revision filters");
}

/** A sort target without an order means ascending, as in Range. Nothing can be sent before all keys are sorted. */
function* sortedPieces<Kv>(
  keyspace: Keyspace,
  request: RangeRequest,
  present: number,
  collector: Collector<Kv>,
): RangePieces<Kv> {
  const isReadable = keyspace.reader(revisionOf(request, present));
  const { places, more, count } = yield* selectSteps(keyspace, request, present);
  let bytes = 0;
  let keys = 0;
  for (const { main, sub } of places) {
    if (bytes >= pieceBytes || keys === pieceKeysMax) {
      yield pieceOf(collector);
      bytes = 0;
      keys = 0;
    }
    isReadable();
    bytes += collector.add(main, sub);
    keys++;
  }
  return { header: headerOf(present), kvs: collector.take(), more, count };
}

function pieceOf<Kv>(collector: Collector<Kv>): Collected<Kv> {
  return { header: undefined, kvs: collector.take(), more: false, count: 0 };
}

export function* rangePieces<Kv>(
  keyspace: Keyspace,
  request: RangeRequest,
  present: number,
  collector: Collector<Kv>,
): RangePieces<Kv> {
  if (request.count_only) return yield* collectSteps(keyspace, request, present, collector);
  if (request.sort_target !== SortTarget.KEY)
    return yield* sortedPieces(keyspace, request, present, collector);
  const { high, low } = intervalOf(request.key, request.range_end);
  const revision = revisionOf(request, present);
  const isReadable = keyspace.reader(revision);
  const limit = request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY;
  let count = 0;
  let rest: Interval | null = { low, high };
  while (rest !== null && count < limit) {
    isReadable();
    const keysMax = count === 0 ? firstPieceKeys : pieceKeysMax;
    let bytes = 0;
    const resume: string | null = keyspace.index.walkSome(rest, revision, keysMax, ({ main, sub }) => {
      bytes += collector.add(main, sub);
      count += 1;
      return count < limit && bytes < pieceBytes;
    });
    rest = resume === null ? null : { low: resume, high };
    if (rest === null || count >= limit) break;
    yield bytes === 0 ? undefined : pieceOf(collector);
  }
  let left = 0;
  for (let from: string | null = rest?.low ?? null; from !== null; ) {
    isReadable();
    const part = keyspace.index.countSome({ low: from, high }, revision, countedPerStep);
    left += part.count;
    from = part.resume;
    if (from !== null) yield;
  }
  return { header: headerOf(present), kvs: collector.take(), more: left > 0, count: count + left };
}
