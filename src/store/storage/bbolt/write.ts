/**
 * A bbolt database file as a stream, front to back, in memory that does not grow with it. The metas at the front name the
 * directory at the end and the length of the file, so these are settled first. Small buckets are read once more for it; of a
 * large one it is enough to know what it takes at most, and pages that it leaves over are free ones.
 *
 *     0 meta | 1 meta | trees of the buckets, one after the other | free pages | freelist | directory of the buckets
 */
import { assert } from "../../../base/assert.ts";
import { compareBytes, utf8 } from "../../../base/bytes.ts";
import {
  bucketFlag,
  type Entry,
  encodeBucket,
  encodeFreelist,
  encodeLeaf,
  encodeMeta,
  freelistPages,
  leafElementBytes,
  type Place,
  pageBytes,
  pageHeaderBytes,
  pagesFor,
} from "./page.ts";
import { PageRoom } from "./page-room.ts";
import { type PageSink, TreeBuilder, treePagesMax } from "./tree.ts";

/** One bucket. */
export interface BucketSource {
  readonly name: string;
  /** What all entries take at most (`leafElementBytes`), and their longest key: then they are read once and not twice. */
  readonly atMost?: { readonly bytes: number; readonly keyBytes: number };
  /** Gives the same entries each time, keys ascending, in slices that do not hold the loop. */
  entries(): AsyncIterable<readonly Entry[]>;
}

/** Where things will be in the file. */
export interface FilePlan {
  readonly freelist: number;
  readonly root: number;
  readonly pages: number;
  readonly bytes: number;
}

const firstTreePage = 2;
/** Free pages that are given out at a time. */
const freePagesAtOnce = 32;

export async function planFile(buckets: readonly BucketSource[]): Promise<FilePlan> {
  const counter = new PageCounter();
  let leftMax = 0;
  for (const { atMost, entries } of buckets) {
    if (atMost) {
      const pages = treePagesMax(atMost.bytes, atMost.keyBytes);
      counter.allocate(pages);
      leftMax += pages;
      continue;
    }
    const tree = new TreeBuilder({ sink: counter });
    for await (const slice of entries()) for (const [key, value] of slice) tree.add(key, value);
    tree.finish();
  }
  const freelist = counter.allocate(freelistPages(leftMax));
  const root = counter.allocate(directoryPages(buckets));
  return { freelist, root, pages: counter.next, bytes: counter.next * pageBytes };
}

/** The file, in pieces of whole pages, of which each may be overwritten when the next is asked for. */
export async function* writeFile(
  buckets: readonly BucketSource[],
  plan: FilePlan,
): AsyncGenerator<Buffer, void, undefined> {
  const { freelist, root, pages } = plan;
  const room = new PageRoom();
  const place = (bytes: number): Buffer => room.place(bytes);
  for (const id of [0, 1]) encodeMeta(id, { root, freelist, pages, transaction: id }, place);
  const counter = new PageCounter(place);
  const directory: Entry[] = [];
  for (const bucket of inOrder(buckets)) {
    const tree = new TreeBuilder({ sink: counter });
    for await (const slice of bucket.entries()) {
      for (const [key, value] of slice) tree.add(key, value);
      if (room.used > 0) yield room.take();
    }
    directory.push([utf8.encode(bucket.name), encodeBucket(tree.finish())]);
    yield room.take();
  }
  const free = { first: counter.next, end: freelist };
  assert(free.first <= free.end, "buckets must fit in the reserved pages");
  for (let left = free.end - free.first; left > 0; left -= freePagesAtOnce) {
    room.place(Math.min(left, freePagesAtOnce) * pageBytes);
    yield room.take();
  }
  encodeFreelist(freelist, root - freelist, free, place);
  encodeLeaf(root, directory, bucketFlag, place);
  yield room.take();
}

function inOrder(buckets: readonly BucketSource[]): BucketSource[] {
  return [...buckets].sort((left, right) => compareBytes(utf8.encode(left.name), utf8.encode(right.name)));
}

function directoryPages(buckets: readonly BucketSource[]): number {
  const entries = buckets.map(({ name }): Entry => [utf8.encode(name), encodeBucket(0)]);
  return pagesFor(entries.reduce((sum, [key, value]) => sum + leafElementBytes(key, value), pageHeaderBytes));
}

class PageCounter implements PageSink {
  readonly place?: Place;
  next: number = firstTreePage;

  constructor(place?: Place) {
    if (place) this.place = place;
  }

  allocate(pages: number): number {
    const first = this.next;
    this.next += pages;
    return first;
  }
}
