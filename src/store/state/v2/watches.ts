/**
 * v2's watchers (etcd.md 14.5). Events come from the log, in order, and each is shown to all who wait for it before the next one is
 * looked at; that may take several calls of `pump`. A watcher is found by its path, so an event costs by the depth of its own.
 *
 *     late ---has seen all that is behind the cursor---> live ---its event, or a slow client---> (gone)
 *
 * Late is who begins in the past. Events that somebody waits for are held in the log.
 */
import { ShortLivedMap } from "../../../base/short-lived-map.ts";
import { V2Error } from "./errors.ts";
import type { EventLog, LoggedEvent } from "./event-log.ts";
import { type EventModules, eventOfChange } from "./event-of-change.ts";
import { isHidden, nameOf } from "./paths.ts";
import type { V2Event, V2WatchRequest, V2WatchSink } from "./v2-client.ts";

/** Events that a client may leave unread; etcd's. */
const unreadMax = 100;
/** Places that a late watcher looks at for the price of one delivery. */
const placesPerDelivery = 256;
/** Bytes of values that are made into events, before compaction takes them, in one slice; and in all. */
const keptBytesPerSlice = 64 * 1024;
const keptBytesMax = 4 * 1024 * 1024;

/** Why the watcher may not be shown anything any more, or null. */
export type V2Permit = () => Error | null;

interface Watcher {
  readonly name: string;
  readonly hash: number;
  readonly recursive: boolean;
  readonly stream: boolean;
  /** The first index that it wants. */
  readonly since: number;
  readonly sink: V2WatchSink;
  readonly permit: V2Permit | null;
  /** While it is late: the number of the next event that it looks at. */
  next: number;
  unread: number;
  /** Place in its group, or in the list of the late ones; negative once it is gone. */
  place: number;
}

/** An event on its way to those who wait for it. */
interface Offer {
  readonly event: V2Event;
  readonly watchers: readonly Watcher[];
  next: number;
}

export class V2Watches {
  readonly #modules: EventModules & { readonly wake: () => void };
  /** Live watchers by the hash of their name; names that share one share a group. */
  readonly #groups = new ShortLivedMap<number, Watcher[]>();
  #late: Watcher[] = [];
  #live = 0;
  /** Number of the first event that live watchers have not been shown. */
  #cursor = 0;
  #offer: Offer | null = null;
  /** The event made last: those who are late mostly want the same. */
  #made: { readonly number: number; readonly event: V2Event | null } = { number: -1, event: null };

  /** `wake` asks for a `pump`. */
  constructor(modules: EventModules & { readonly wake: () => void }) {
    this.#modules = modules;
  }

  get size(): number {
    return this.#live + this.#late.length;
  }

  /** Throws V2Error 401 if not everything from `waitIndex` on is known any more. Returns how to end it. */
  watch(request: V2WatchRequest, sink: V2WatchSink, permit: V2Permit | null): () => void {
    const { eventIndex } = this.#modules.keyspace;
    const log = this.#log;
    const { waitIndex, recursive, stream } = request;
    if (waitIndex > 0 && waitIndex < log.from) {
      const cause = `the requested history has been cleared [${log.from}/${waitIndex}]`;
      throw new V2Error(401, cause, eventIndex);
    }
    if (this.size === 0) this.#cursor = log.next;
    const name = nameOf(request.path);
    const since = waitIndex === 0 ? eventIndex + 1 : waitIndex;
    const state = { next: log.find(since), unread: 0, place: 0 };
    const watcher: Watcher = { name, hash: hashOf(name), recursive, stream, since, sink, permit, ...state };
    // What lies between the cursor and the present is not for it, unless it asked for the past.
    if (watcher.next < this.#cursor) {
      watcher.place = this.#late.push(watcher) - 1;
      this.#modules.wake();
    } else this.#join(watcher);
    this.#hold();
    return () => {
      this.#remove(watcher);
      if (this.size === 0) this.#hold();
    };
  }

  /** Hands over about `budget` events. True: call again. */
  pump(budget: number): boolean {
    if (this.size === 0) return false;
    const log = this.#log;
    if (this.#cursor < log.oldest) this.end();
    let left = budget;
    while (left > 0 && this.#late.length > 0) left -= this.#catchUp(this.#late[this.#late.length - 1]!);
    while (left > 0 && (this.#offer !== null || this.#cursor < log.next)) left -= this.#deliver(left);
    this.#hold();
    return this.#late.length > 0 || this.#offer !== null || (this.size > 0 && this.#cursor < log.next);
  }

  /** Ends all watchers, without an error: their clients begin again, and learn whether they missed something. */
  end(): void {
    const all = [...this.#late, ...this.#groups.values().flat()];
    for (const watcher of all) this.#finish(watcher, null);
    this.#offer = null;
    this.#made = { number: -1, event: null };
    this.#hold();
  }

  /**
   * Before compaction takes what events up to `revision` are made from: makes them, the newest first, and drops what would be too
   * much to hold. False: call again first.
   */
  keep(revision: number): boolean {
    const log = this.#log;
    let number = log.next - 1;
    while (number >= log.oldest && log.get(number).main > revision) number--;
    for (let [made, kept] = [0, 0]; number >= log.oldest; number--) {
      const place = log.get(number);
      const event = place.event ?? eventOfChange(place, this.#modules);
      const bytes = sizeOf(event);
      kept += bytes;
      if (kept > keptBytesMax && number < log.held) {
        log.drop(number + 1);
        return true;
      }
      if (place.event !== null) continue;
      log.keep(number, event);
      made += bytes;
      if (made > keptBytesPerSlice) return false;
    }
    return true;
  }

  get #log(): EventLog {
    return this.#modules.keyspace.events;
  }

  #event(number: number, place: LoggedEvent): V2Event | null {
    if (place.event !== null) return place.event;
    if (this.#made.number !== number) this.#made = { number, event: eventOfChange(place, this.#modules) };
    return this.#made.event;
  }

  /** Looks for what a late watcher wants. Returns the price. */
  #catchUp(watcher: Watcher): number {
    const log = this.#log;
    if (watcher.next < log.oldest) {
      this.#finish(watcher, null);
      return 1;
    }
    const end = Math.min(this.#cursor, watcher.next + placesPerDelivery);
    while (watcher.next < end) {
      const number = watcher.next++;
      const place = log.get(number);
      if (!wants(watcher, place)) continue;
      const event = this.#event(number, place);
      if (event === null) continue;
      this.#show(watcher, event);
      return 1;
    }
    // An event that is being offered to others is not for it: the cursor is behind it already.
    if (watcher.next === this.#cursor) {
      this.#leave(watcher);
      this.#join(watcher);
    }
    return 1;
  }

  /** Goes on with the event at the cursor. Returns the price. */
  #deliver(budget: number): number {
    this.#offer ??= this.#nextOffer();
    const offer = this.#offer;
    if (offer === null) return 1;
    const end = Math.min(offer.watchers.length, offer.next + budget);
    const price = end - offer.next;
    while (offer.next < end) {
      const watcher = offer.watchers[offer.next++]!;
      if (watcher.place >= 0) this.#show(watcher, offer.event);
    }
    if (offer.next === offer.watchers.length) this.#offer = null;
    return price;
  }

  #nextOffer(): Offer | null {
    const number = this.#cursor++;
    const place = this.#log.get(number);
    const watchers = this.#waitingFor(place);
    const event = watchers.length === 0 ? null : this.#event(number, place);
    return event === null ? null : { event, watchers, next: 0 };
  }

  /** Live watchers of the node, of what is above it and, if it was a directory that went, of what was below it. */
  #waitingFor(place: LoggedEvent): Watcher[] {
    const { name } = place;
    const found: Watcher[] = [];
    const look = (hash: number, length: number): void => {
      for (const watcher of this.#groups.get(hash) ?? [])
        if (watcher.name.length === length && wants(watcher, place)) found.push(watcher);
    };
    let hash = hashOf("");
    for (let at = 0; at < name.length; at++) {
      if (name.charCodeAt(at) === slash) look(hash, at);
      hash = hashedOn(hash, name.charCodeAt(at));
    }
    look(hash, name.length);
    if (!isRemoval(place)) return found;
    const lower = `${name}/`;
    for (const group of this.#groups.values())
      for (const watcher of group)
        if (watcher.name.startsWith(lower) && wants(watcher, place)) found.push(watcher);
    return found;
  }

  #show(watcher: Watcher, event: V2Event): void {
    const refusal = watcher.permit?.() ?? null;
    if (refusal !== null) {
      this.#finish(watcher, refusal);
      return;
    }
    watcher.unread = watcher.sink.event(event) ? 0 : watcher.unread + 1;
    if (!watcher.stream || watcher.unread >= unreadMax) this.#finish(watcher, null);
  }

  #finish(watcher: Watcher, error: Error | null): void {
    if (watcher.place < 0) return;
    this.#remove(watcher);
    watcher.sink.ended(error);
  }

  #remove(watcher: Watcher): void {
    if (watcher.place < 0) return;
    this.#leave(watcher);
    watcher.place = -1;
  }

  #join(watcher: Watcher): void {
    const group = this.#groups.get(watcher.hash);
    if (group === undefined) this.#groups.set(watcher.hash, [watcher]);
    watcher.place = group === undefined ? 0 : group.push(watcher) - 1;
    watcher.next = Number.POSITIVE_INFINITY;
    this.#live++;
  }

  /** Out of the list that it is in; the last of it takes its place. */
  #leave(watcher: Watcher): void {
    const isLive = watcher.next === Number.POSITIVE_INFINITY;
    const list = isLive ? this.#groups.get(watcher.hash)! : this.#late;
    const last = list.pop()!;
    if (last !== watcher) {
      list[watcher.place] = last;
      last.place = watcher.place;
    }
    if (!isLive) return;
    this.#live--;
    if (list.length === 0) this.#groups.delete(watcher.hash);
  }

  /** Tells the log from which event on somebody is waiting. */
  #hold(): void {
    let held = this.size === 0 ? Number.POSITIVE_INFINITY : this.#cursor;
    for (const { next } of this.#late) held = Math.min(held, next);
    this.#log.held = held;
  }
}

const slash = 0x2f;

/** Continues a hash (FNV-1a) by one character; in as many bits as a small integer has. */
function hashedOn(hash: number, code: number): number {
  return Math.imul(hash ^ code, 0x01000193) & 0x3fffffff;
}

function hashOf(name: string): number {
  let hash = 0x011c9dc5;
  for (let at = 0; at < name.length; at++) hash = hashedOn(hash, name.charCodeAt(at));
  return hash;
}

function isRemoval({ event }: LoggedEvent): boolean {
  return event?.node.isDirectory === true && (event.action === "delete" || event.action === "expire");
}

function wants({ name, recursive, since }: Watcher, place: LoggedEvent): boolean {
  if (place.index < since) return false;
  if (place.name === name) return true;
  if (place.name.length < name.length) return isRemoval(place) && name.startsWith(`${place.name}/`);
  const isBelow = recursive && place.name.startsWith(name) && place.name.charCodeAt(name.length) === slash;
  return isBelow && !isHidden(place.name, name.length);
}

function sizeOf(event: V2Event | null): number {
  return 200 + (event?.node.value?.length ?? 0) + (event?.previous?.value?.length ?? 0);
}
