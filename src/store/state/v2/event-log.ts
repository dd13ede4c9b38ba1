/**
 * v2's history (etcd.md 14.5): the last thousand events, in order. A change of a key is held as its place in history and made into an
 * event when somebody asks; what has no place, since it concerns a directory, is held as it is. What v2's watchers have not
 * been shown yet stays beyond the thousand.
 *
 *     oldest                     next       numbers of events, counted up; slot = number modulo the number of slots
 *       | 7/0 /a | 8 rmdir | 9/0 |          index: v2's own, growing, not without gaps
 */

import { bisect } from "../../../base/bisect.ts";
import type { Change } from "../mvcc/record.ts";
import { Action } from "./actions.ts";
import type { V2Event, V2Node } from "./v2-client.ts";

/** etcd's. */
const windowMax = 1000;
/** What watchers may be behind; past that they have lost their place. */
export const backlogMax: number = 1 << 16;
const slotsMin = 1024;
/** Numbers of one event: index, main, sub. */
const cellSize = 3;

/** No path, so no watcher's. */
const nobody = " ";
const nothing: V2Event = {
  action: "get",
  node: {
    ...{ path: "", isDirectory: false, value: null, expiresMs: null },
    ...{ createdIndex: 0, modifiedIndex: 0, nodes: null },
  },
  previous: null,
};

/** One change, or one event of a directory. */
export interface LoggedEvent {
  readonly index: number;
  readonly main: number;
  readonly sub: number;
  /** What happened to whom: matched with watchers before an event is made. */
  readonly name: string;
  /** Null: to be read at its place. */
  readonly event: V2Event | null;
}

/** All changes of one revision, or an event of a directory. */
type Published =
  | { readonly main: number; readonly changes: readonly Change[] }
  | { readonly index: number; readonly main: number; readonly name: string; readonly event: V2Event };

export class EventLog {
  #slots = slotsMin;
  #cells = new Float64Array(slotsMin * cellSize);
  #names = new Array<string>(slotsMin).fill("");
  #events = new Array<V2Event | null>(slotsMin).fill(null);
  /** Number of the oldest event, and of the one that comes next. */
  oldest = 0;
  next = 0;
  /** The lowest index that can be waited for: everything from it on is here. */
  from = 0;
  /** Events from this number on are still to be shown to somebody. */
  held: number = Number.POSITIVE_INFINITY;
  /** While an entry is applied in steps: what it has made. */
  #hidden: Published[] | null = null;

  /** Empty. Only events with indexes from `from` on can be asked for. */
  reset(from: number): void {
    this.oldest = this.next;
    this.#events.fill(null);
    this.#hidden = null;
    this.from = from;
  }

  hide(): void {
    this.#hidden = [];
  }

  show(): void {
    const hidden = this.#hidden ?? [];
    this.#hidden = null;
    for (const published of hidden) this.#publish(published);
  }

  /** Changes of one revision. */
  addChanges(main: number, changes: readonly Change[]): void {
    if (this.#hidden === null) this.#addChanges(main, changes);
    else this.#hidden.push({ main, changes });
  }

  /** An event that no change stands for; `main` is the newest revision. */
  addEvent(index: number, main: number, name: string, event: V2Event): void {
    if (this.#hidden === null) this.add(index, main, 0, name, lasting(event));
    else this.#hidden.push({ index, main, name, event: lasting(event) });
  }

  add(index: number, main: number, sub: number, name: string, event: V2Event | null = null): void {
    if (this.next - this.oldest === this.#slots) this.#resize(this.#slots * 2);
    const slot = this.next++ & (this.#slots - 1);
    const cell = slot * cellSize;
    this.#cells[cell] = index;
    this.#cells[cell + 1] = main;
    this.#cells[cell + 2] = sub;
    this.#names[slot] = name;
    if (this.#events[slot] !== event) this.#events[slot] = event;
    if (this.next - this.oldest > windowMax) this.#trim();
  }

  /** A change of a row, in the order of history. `from` says which the rows do not tell whole. */
  load(index: number, main: number, sub: number, name: string, action: number): void {
    if (index < this.from || action === Action.refresh) return;
    // Rows of an etcd, which know no index of ours: several changes of one revision have the same, and could be missed.
    if (this.next > this.oldest && index <= this.get(this.next - 1).index) this.reset(index + 1);
    else this.add(index, main, sub, name);
  }

  /** Rows from before the first event here may be gone. `next`: the index that comes, if there is no event. */
  beginsAt(next: number): void {
    const first = this.next > this.oldest ? this.get(this.oldest).index : next;
    this.from = Math.max(this.from, first);
  }

  get(number: number): LoggedEvent {
    const slot = number & (this.#slots - 1);
    const cell = slot * cellSize;
    return {
      index: this.#cells[cell]!,
      main: this.#cells[cell + 1]!,
      sub: this.#cells[cell + 2]!,
      name: this.#names[slot]!,
      event: this.#events[slot]!,
    };
  }

  /** Number of the first event with this index or a later one. */
  find(index: number): number {
    const { oldest } = this;
    const indexAt = (offset: number): number =>
      this.#cells[((oldest + offset) & (this.#slots - 1)) * cellSize]!;
    return oldest + bisect(this.next - oldest, (offset) => indexAt(offset) >= index);
  }

  /** The event of a place that is about to become unreadable; null: nobody is to see one. */
  keep(number: number, event: V2Event | null): void {
    const slot = number & (this.#slots - 1);
    this.#events[slot] = event === null ? nothing : lasting(event);
    if (event === null) this.#names[slot] = nobody;
  }

  /** Forgets the events before `number`. */
  drop(number: number): void {
    for (; this.oldest < number; this.oldest++) {
      const slot = this.oldest & (this.#slots - 1);
      this.from = this.#cells[slot * cellSize]! + 1;
      if (this.#events[slot] !== null) this.#events[slot] = null;
    }
  }

  #publish(published: Published): void {
    if ("changes" in published) this.#addChanges(published.main, published.changes);
    else this.add(published.index, published.main, 0, published.name, published.event);
  }

  #addChanges(main: number, changes: readonly Change[]): void {
    const first = Math.max(0, changes.length - backlogMax);
    if (first > 0) this.#skip(changes, first);
    for (let sub = first; sub < changes.length; sub++) {
      const { index, name, mark } = changes[sub]!;
      if (index > 0 && mark?.action !== Action.refresh) this.add(index, main, sub, name);
    }
  }

  /** Of very many changes only the last ones stay: nobody keeps his place. */
  #skip(changes: readonly Change[], first: number): void {
    this.drop(this.next);
    this.oldest = ++this.next;
    for (let at = first - 1; at >= 0; at--) {
      if (changes[at]!.index === 0) continue;
      this.from = changes[at]!.index + 1;
      return;
    }
  }

  #trim(): void {
    const least = this.next - backlogMax;
    this.drop(Math.max(least, Math.min(this.next - windowMax, this.held)));
    if (this.#slots > slotsMin * 4 && this.next - this.oldest <= windowMax) this.#resize(slotsMin);
  }

  #resize(slots: number): void {
    const [cells, names, events] = [this.#cells, this.#names, this.#events];
    const before = this.#slots - 1;
    this.#slots = slots;
    this.#cells = new Float64Array(slots * cellSize);
    this.#names = new Array<string>(slots).fill("");
    this.#events = new Array<V2Event | null>(slots).fill(null);
    for (let number = this.oldest; number < this.next; number++) {
      const [from, to] = [number & before, number & (slots - 1)];
      this.#cells.set(cells.subarray(from * cellSize, (from + 1) * cellSize), to * cellSize);
      this.#names[to] = names[from]!;
      this.#events[to] = events[from]!;
    }
  }
}

/** With values of its own: a view would keep all the rows around it in memory. */
function lasting({ action, node, previous }: V2Event): V2Event {
  const own = (of: V2Node): V2Node => (of.value === null ? of : { ...of, value: new Uint8Array(of.value) });
  return { action, node: own(node), previous: previous && own(previous) };
}
