/**
 * Events on their way to watchers, encoded once for all who get the same. A batch is a list that grows at its end and is
 * shared by its beginnings: appending the same event to the same batch gives the same batch again. So watchers that are shown
 * equal events, whatever their intervals and filters, end up with one object, one array and one encoding.
 *
 *   empty --a--> [a] --b--> [a b]        a third watcher that wants only b has    empty --b--> [b]
 */
import { type Event, WatchResponse } from "../wire/messages.ts";

/** One event as it is shown to watchers of one kind. Not to be altered. */
export class SharedEvent {
  readonly event: Event;
  private cachedEncoding: Uint8Array | null = null;

  constructor(event: Event) {
    this.event = event;
  }

  /** The event as it stands in an encoded WatchResponse, its tag included. */
  get encoded(): Uint8Array {
    this.cachedEncoding ??= WatchResponse.encode({ events: [this.event] });
    return this.cachedEncoding;
  }
}

/** What a piece of a cut response holds besides its events: header, watch id, flags. */
const responseBytes = 80;

/** So much of small events is copied into one piece. What is longer by itself is not copied. */
const joinedBytesMax = 64 * 1024;

/** The events of one response. Not to be altered. */
export class EventBatch {
  readonly length: number;
  private readonly before: EventBatch | null;
  private readonly last: SharedEvent | null;
  /** Nearly all batches grow in one way only; the map is for the others. */
  private grown: EventBatch | null = null;
  private otherwise: Map<SharedEvent, EventBatch> | null = null;
  private cachedEvents: Event[] | null = null;
  /** Its events behind those of `beginning`, which is encoded, too; all of them once it was delivered. */
  private cachedEncoding: readonly Uint8Array[] | null = null;
  private beginning: EventBatch | null = null;
  private cachedPieces: EventBatch[] | null = null;

  private constructor(before: EventBatch | null, last: SharedEvent | null) {
    this.before = before;
    this.last = last;
    this.length = before === null ? 0 : before.length + 1;
  }

  /** A beginning of its own: only batches that grew from the same one are shared. */
  static empty(): EventBatch {
    return new EventBatch(null, null);
  }

  /** This batch and `event` behind it. */
  with(event: SharedEvent): EventBatch {
    if (this.grown === null) {
      this.grown = new EventBatch(this, event);
      return this.grown;
    }
    if (this.grown.last === event) return this.grown;
    this.otherwise ??= new Map();
    let grown = this.otherwise.get(event);
    if (grown === undefined) {
      grown = new EventBatch(this, event);
      this.otherwise.set(event, grown);
    }
    return grown;
  }

  /** The revision of its last event. It must not be empty. */
  get lastRevision(): number {
    return this.last!.event.kv!.mod_revision;
  }

  /** Its events from `revision` on. */
  since(revision: number): EventBatch {
    const later = this.shared().filter(({ event }) => event.kv!.mod_revision >= revision);
    return later.length === this.length
      ? this
      : later.reduce((batch, event) => batch.with(event), EventBatch.empty());
  }

  get events(): Event[] {
    this.cachedEvents ??= this.shared().map((shared) => shared.event);
    return this.cachedEvents;
  }

  /** As EncodedEvents has them. */
  get encoded(): readonly Uint8Array[] {
    this.encode();
    if (this.beginning !== null) {
      const parts = [this.cachedEncoding!];
      for (let at: EventBatch | null = this.beginning; at !== null; at = at.beginning)
        parts.push(at.cachedEncoding!);
      this.cachedEncoding = parts.reverse().flat();
      this.beginning = null;
    }
    return this.cachedEncoding!;
  }

  /**
   * Encodes what no beginning has encoded yet. Who lets a batch grow to very many events calls it now and then on the way, and has little
   * to do at the end.
   */
  encode(): void {
    if (this.cachedEncoding !== null) return;
    let beginning = this.before;
    while (beginning !== null && beginning.cachedEncoding === null) beginning = beginning.before;
    this.cachedEncoding = joined(this.shared(beginning?.length).map((shared) => shared.encoded));
    this.beginning = beginning;
  }

  /**
   * The same events in pieces whose responses have at most `bytesMax`, or one event where that alone is longer (etcd.md 5.11).
   * `bytesMax` is the same at every call.
   */
  pieces(bytesMax: number): readonly EventBatch[] {
    this.cachedPieces ??= this.cut(bytesMax - responseBytes);
    return this.cachedPieces;
  }

  private cut(bytesMax: number): EventBatch[] {
    const pieces: EventBatch[] = [];
    let piece = EventBatch.empty();
    let bytes = 0;
    for (const shared of this.shared()) {
      const more = shared.encoded.length;
      if (piece.length > 0 && bytes + more > bytesMax) {
        pieces.push(piece);
        piece = EventBatch.empty();
        bytes = 0;
      }
      piece = piece.with(shared);
      bytes += more;
    }
    if (pieces.length === 0) return [this];
    pieces.push(piece);
    return pieces;
  }

  /** Those behind the first `from`. */
  private shared(from = 0): SharedEvent[] {
    const list: SharedEvent[] = new Array(this.length - from);
    let at: EventBatch = this;
    while (at.length > from) {
      list[at.length - 1 - from] = at.last!;
      at = at.before!;
    }
    return list;
  }
}

function joined(events: readonly Uint8Array[]): readonly Uint8Array[] {
  if (events.length === 1) return events;
  const pieces: Uint8Array[] = [];
  for (let at = 0; at < events.length; ) {
    const from = at;
    let bytes = 0;
    do bytes += events[at++]!.length;
    while (at < events.length && bytes + events[at]!.length <= joinedBytesMax);
    pieces.push(at === from + 1 ? events[from]! : Buffer.concat(events.slice(from, at), bytes));
  }
  return pieces;
}
