import { test } from "tap";
import { ChunkCache } from "../../../../src/store/state/mvcc/chunk-cache.ts";

/** Ten rows from revision `first` on, in 1,000 bytes. */
const chunkAt = (first) => ({
  bytes: new Uint8Array(1000),
  rows: Array.from({ length: 10 }, (_, row) => [first + row, 0, 100 * (row + 1)]).flat(),
});

function keptOf(bytesMax, liveKeys) {
  const cache = new ChunkCache({ bytesMax }, { liveKeys: () => liveKeys });
  const firsts = [10, 20, 30, 40, 50];
  for (const first of firsts) cache.add(chunkAt(first));
  return firsts.filter((first) => cache.find(first, 0) !== undefined);
}

test("the list cache drops its oldest chunks", async (t) => {
  t.same(keptOf(1e6, 50), [10, 20, 30, 40, 50], "none within both limits");
  t.same(keptOf(4000, 50), [30, 40, 50], "beyond its size");
  t.same(keptOf(1e6, 10), [40, 50], "beyond two rows for each key");
});
