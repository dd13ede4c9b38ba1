/**
 * One slice of catching up for a few lagging watchers of one stream: reads history once, from the one that is furthest behind,
 * and gives each what it asked for in one response of whole revisions. If the sink says "wait" halfway, those who were served
 * go on from the new place and the others from their old one.
 *
 * Watchers take turns in companies of those that are about as far behind, so that the work of a slice is bounded by its
 * budget and not by how many lag. A revision of very many changes is not read here: those who come to one wait before it, and when
 * all of the stream do, the hub offers it to them in slices (late-offer.ts).
 */
import { assert } from "../../../base/assert.ts";
import { EventBatch } from "./event-batch.ts";
import type { EventHistory } from "./event-history.ts";
import { IntervalIndex } from "./interval-index.ts";
import type { Stream } from "./stream.ts";
import { type Watcher, wants } from "./watcher.ts";

export interface CatchUp {
  readonly history: EventHistory;
  readonly compactRevision: number;
  /** The last revision to read: the hub's cursor. */
  readonly through: number;
  /** Revisions to read and events to match, about. */
  readonly budget: number;
  readonly revisionsMax: number;
  readonly bytesMax: number;
  /** A revision with so many changes is wide. */
  readonly wideChangesMin: number;
  /** Called when all who lag wait before wide revisions; with the one whose turn it is. */
  offer(main: number): void;
  /** Called for each watcher that has reached the cursor. */
  done(watcher: Watcher): void;
}

/** Watchers served in one slice. */
const companyMax = 64;
/** Bytes of events that count as one unit of work. Otherwise one slice could read megabytes for each of a thousand streams. */
const bytesPerWork = 4096;

/** Returns the work done, in revisions read and events matched. The stream must be able to take something. */
export function catchUp(stream: Stream, options: CatchUp): number {
  const company = nextCompany(stream, options);
  if (company.length === 0) return 1;
  const from = company.reduce((least, watcher) => Math.min(least, watcher.next), Number.MAX_SAFE_INTEGER);
  assert(from <= options.through, "a lagging watcher must be behind the cursor");
  const { until, isWide, collected, work } = collect(company, from, options);
  for (const watcher of company) {
    if (isWide && watcher.next === until) watcher.beforeWide = true;
    if (watcher.gone || watcher.next >= until) continue;
    const batch = collected.get(watcher);
    if (batch !== undefined) {
      if (stream.blocked) continue;
      stream.deliver(watcher, batch, options.through);
    }
    if (watcher.gone) continue;
    watcher.next = until;
    watcher.beforeWide = isWide;
    // To the end of the queue, or out of it.
    stream.lagging.delete(watcher);
    if (until > options.through) options.done(watcher);
    else stream.lagging.add(watcher);
  }
  return work;
}

/**
 * Whose turn it is, and those who are as far; watchers that compaction has overtaken are canceled on the way. None: it is the turn of
 * a wide revision.
 */
function nextCompany(stream: Stream, options: CatchUp): Watcher[] {
  const company: Watcher[] = [];
  const countMax = Math.min(companyMax, Math.max(1, options.budget));
  let canceled = 0;
  let wide: Watcher | null = null;
  for (const watcher of stream.lagging) {
    if (watcher.next < options.compactRevision) {
      stream.cancelCompacted(watcher, options.compactRevision);
      // At once, so that a stream with many watchers does not run into the maximum of answers that wait.
      if (!stream.flush() || ++canceled >= countMax) return [];
      continue;
    }
    if (watcher.beforeWide) {
      wide ??= watcher;
      continue;
    }
    const first = company[0] ?? watcher;
    if (watcher.next < first.next || watcher.next >= first.next + options.revisionsMax) continue;
    company.push(watcher);
    if (company.length >= countMax) break;
  }
  if (company.length === 0 && wide !== null) options.offer(wide.next);
  return company;
}

/** Events for the company in the revisions from `from` up to, not including, `until`; whether that one is wide. */
function collect(
  company: readonly Watcher[],
  from: number,
  options: CatchUp,
): { until: number; isWide: boolean; collected: Map<Watcher, EventBatch>; work: number } {
  const index = new IntervalIndex<Watcher>();
  for (const watcher of company) index.add(watcher.interval, watcher);
  const start = EventBatch.empty();
  const collected = new Map<Watcher, EventBatch>();
  const stop = Math.min(options.through, from + options.revisionsMax - 1) + 1;
  let work = 0;
  let bytes = 0;
  let main = from;
  for (; main < stop && work < options.budget && bytes < options.bytesMax; main++) {
    const revision = options.history.few(main, options.wideChangesMin);
    if (revision === null)
      return { until: main, isWide: true, collected, work: work + options.wideChangesMin };
    work += 1 + revision.changes.length;
    revision.changes.forEach((change, sub) => {
      index.stab(change.name, (watcher) => {
        if (watcher.next > main || !wants(watcher, change.deleted)) return;
        work += 1;
        bytes += change.kv.key.length + change.kv.value.length;
        const event = revision.event(sub, watcher.prevKv);
        collected.set(watcher, (collected.get(watcher) ?? start).with(event));
      });
    });
  }
  return { until: main, isWide: false, collected, work: work + Math.floor(bytes / bytesPerWork) };
}
