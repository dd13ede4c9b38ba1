/**
 * Consecutive revisions on their way to the watchers that want them, in slices: a revision of many changes, or ten thousand watchers of one
 * key, must not hold up a heartbeat. First the changes are read and matched against the groups of watchers. Then each watcher gets its events
 * in one response, or falls behind. The hub's cursor passes the revisions when every watcher has had its turn.
 *
 * Watchers come and go between slices. A new one is synced only if it begins after `last`. Lagging watchers have offers of their own
 * (late-offer.ts).
 */
import { rowsPerStep } from "../mvcc/keyspace.ts";
import { EventBatch } from "./event-batch.ts";
import { weightOf } from "./offer-pace.ts";
import type { RevisionEvents } from "./revision-events.ts";
import type { Stream } from "./stream.ts";
import type { Watcher } from "./watcher.ts";
import type { WatcherGroup, WatcherGroups } from "./watcher-groups.ts";

/** From so many changes on, events are encoded as they are matched: at delivery it would be all at once. */
const largeChanges = 1000;
/** Then so many at a time. */
const encodedAtOnce = 64;
/** Events of one response that count as one more unit of work. */
const eventsPerUnit = 16;
/** No further revision joins an offer whose events have this size, so merging cannot take a response far beyond a client's limit. */
const mergedBytesMax = 64 * 1024;

type FallBehind = (stream: Stream, watcher: Watcher) => void;

export interface OfferModules {
  readonly watchers: WatcherGroups;
  /** The next revision after `main` that may join the offer, or null. */
  readonly following?: (main: number) => RevisionEvents | null;
}

export class Offer {
  readonly first: number;
  /** Every watcher has had its turn. */
  isOver = false;
  /** Of the responses sent so far (offer-pace.ts). */
  weight = 0;
  private readonly watchers: WatcherGroups;
  private readonly following: OfferModules["following"];
  /** The revision that is being matched, or else the last one. */
  private revision: RevisionEvents;
  /** The change to match next. */
  private sub = 0;
  private isMatched = false;
  /** Of the events of the revisions that are matched. */
  private bytes = 0;
  private readonly start: EventBatch = EventBatch.empty();
  private readonly matched = new Map<WatcherGroup, EventBatch>();
  private groups: Iterator<[WatcherGroup, EventBatch]> | null = null;
  private members: Iterator<[Watcher, Stream]> | null = null;
  private batch: EventBatch = this.start;

  constructor(revision: RevisionEvents, modules: OfferModules) {
    this.first = revision.main;
    this.revision = revision;
    this.watchers = modules.watchers;
    this.following = modules.following;
  }

  get isFull(): boolean {
    return this.bytes >= mergedBytesMax;
  }

  /** Grows while changes are matched. */
  get last(): number {
    return this.revision.main;
  }

  /**
   * Goes on for about `budget` units: a change read, a match, or a response; one at least. A watcher whose stream is waiting goes to
   * `fallBehind`. Returns the units spent. Sinks may change the state of streams meanwhile, but not call this.
   */
  advance(budget: number, fallBehind: FallBehind): number {
    const limit = Math.max(1, budget);
    let work = 0;
    while (work < limit && !this.isMatched) work += this.matchNext();
    while (work < limit && !this.isOver) work += this.turn(fallBehind);
    return work;
  }

  private matchNext(): number {
    const { revision } = this;
    if (!revision.readOn()) return rowsPerStep;
    if (this.sub < revision.changes.length) return this.match(this.sub++);
    this.bytes += revision.eventBytes;
    const next = this.isFull ? null : this.following?.(revision.main);
    if (next) {
      this.revision = next;
      this.sub = 0;
    } else this.isMatched = true;
    return 0;
  }

  private match(sub: number): number {
    const { name, deleted } = this.revision.changes[sub]!;
    const large = this.revision.changes.length >= largeChanges;
    let work = 1;
    this.watchers.stab(name, (group) => {
      work += 1;
      if (deleted ? !group.wantDeletes : !group.wantPuts) return;
      const event = this.revision.event(sub, group.prevKv);
      const batch = (this.matched.get(group) ?? this.start).with(event);
      if (large && batch.length % encodedAtOnce === 0) batch.encode();
      this.matched.set(group, batch);
    });
    return work;
  }

  private turn(fallBehind: FallBehind): number {
    const next = this.members?.next();
    if (next === undefined || next.done) return this.nextGroup();
    const [watcher, stream] = next.value;
    if (watcher.gone || watcher.next > this.batch.lastRevision) return 1;
    if (stream.flush()) {
      const batch = watcher.next > this.first ? this.batch.since(watcher.next) : this.batch;
      // Set before the delivery, because the sink may act on the stream.
      watcher.next = this.last + 1;
      this.weight += weightOf(batch.length, this.weight);
      stream.deliver(watcher, batch, batch.lastRevision);
    } else if (!watcher.gone) fallBehind(stream, watcher);
    return 1 + Math.floor(this.batch.length / eventsPerUnit);
  }

  private nextGroup(): number {
    this.groups ??= this.matched.entries();
    const next = this.groups.next();
    if (next.done) {
      this.isOver = true;
      return 0;
    }
    const [group, batch] = next.value;
    this.members = group.members.entries();
    this.batch = batch;
    return 0;
  }
}
