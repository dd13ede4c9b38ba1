/** Merges logs that are each in order of time. It holds one batch of each, so its memory does not depend on their length. */
import type { LogLine } from "../core/records.ts";

export async function* mergeByTime<Line extends LogLine>(
  logs: readonly AsyncIterable<readonly Line[]>[],
): AsyncGenerator<Line[]> {
  const all = logs.map((log) => ({
    batches: log[Symbol.asyncIterator](),
    lines: [] as readonly Line[],
    next: 0,
  }));
  type Source = (typeof all)[number];
  const refill = async (source: Source): Promise<Source | []> => {
    while (source.next === source.lines.length) {
      const { done, value } = await source.batches.next();
      if (done) return [];
      [source.lines, source.next] = [value, 0];
    }
    return source;
  };
  try {
    for (let open = all; ; ) {
      open = (await Promise.all(open.map(refill))).flat();
      if (open.length === 0) return;
      const merged: Line[] = [];
      let first: Source;
      do {
        first = open.reduce((a, b) => (b.lines[b.next]!.time < a.lines[a.next]!.time ? b : a));
        merged.push(first.lines[first.next++]!);
      } while (first.next < first.lines.length && merged.length < batchLines);
      yield merged;
    }
  } finally {
    await Promise.all(all.map(({ batches }) => batches.return?.()));
  }
}

const batchLines = 1000;
