/**
 * A map for what comes and goes by the thousand in a second: calls, requests, rounds. V8's own Map and Set make a new table now and
 * then, and the old one keeps a pointer to it. Once an old table has got into the old part of the heap, everything that is put into
 * the map later hangs on it until the next full collection, dead or alive, and each small collection copies it: measured here, 10 to 40
 * milliseconds instead of a third of one. This map keeps no value that was deleted.
 */
import { lowHalf } from "./halves.ts";

interface Entry<Key, Value> {
  key: Key;
  value: Value;
  next: Chain<Key, Value>;
}
type Chain<Key, Value> = Entry<Key, Value> | null;

/** Entries per chain at which the table is doubled. */
const chainLength = 2;

/** Keys are counted up, so their lowest bits spread them. No order is kept. */
export class ShortLivedMap<Key extends number | bigint, Value> {
  private chains = emptyChains<Key, Value>(16);
  private entryCount = 0;
  /** Deleted entries, without their values, for the next `set`. Like the table, this list never shrinks. */
  private free: Chain<Key, Value> = null;

  get size(): number {
    return this.entryCount;
  }

  has(key: Key): boolean {
    return this.find(key) !== null;
  }

  get(key: Key): Value | undefined {
    return this.find(key)?.value;
  }

  set(key: Key, value: Value): void {
    const found = this.find(key);
    if (found !== null) {
      found.value = value;
      return;
    }
    if (this.entryCount >= this.chains.length * chainLength) this.grow();
    const at = this.chainOf(key);
    const entry = this.free ?? { key, value, next: null };
    this.free = entry.next;
    entry.key = key;
    entry.value = value;
    entry.next = this.chains[at] ?? null;
    this.chains[at] = entry;
    this.entryCount++;
  }

  delete(key: Key): boolean {
    const at = this.chainOf(key);
    let before: Chain<Key, Value> = null;
    for (let entry = this.chains[at] ?? null; entry !== null; entry = entry.next) {
      if (entry.key === key) {
        if (before === null) this.chains[at] = entry.next;
        else before.next = entry.next;
        entry.value = undefined as Value;
        entry.next = this.free;
        this.free = entry;
        this.entryCount--;
        return true;
      }
      before = entry;
    }
    return false;
  }

  /** As they are now; the map may change while they are looked at. */
  keys(): Key[] {
    return this.entries().map(({ key }) => key);
  }

  values(): Value[] {
    return this.entries().map(({ value }) => value);
  }

  private entries(): Entry<Key, Value>[] {
    const all: Entry<Key, Value>[] = [];
    for (const first of this.chains)
      for (let entry = first; entry !== null; entry = entry.next) all.push(entry);
    return all;
  }

  private find(key: Key): Entry<Key, Value> | null {
    let entry = this.chains[this.chainOf(key)] ?? null;
    while (entry !== null && entry.key !== key) entry = entry.next;
    return entry;
  }

  private chainOf(key: Key): number {
    const low = typeof key === "number" ? key : lowHalf(key);
    return low & (this.chains.length - 1);
  }

  private grow(): void {
    const entries = this.entries();
    this.chains.fill(null);
    this.chains = emptyChains(this.chains.length * 2);
    for (const entry of entries) {
      const at = this.chainOf(entry.key);
      entry.next = this.chains[at] ?? null;
      this.chains[at] = entry;
    }
  }
}

/** Listeners that are added and removed as often, for example one for each stream. */
export class Listeners {
  private readonly byNumber = new ShortLivedMap<number, () => void>();
  private added = 0;

  get size(): number {
    return this.byNumber.size;
  }

  /** Returns the function that removes it. */
  add(listener: () => void): () => void {
    const number = this.added++;
    this.byNumber.set(number, listener);
    return () => void this.byNumber.delete(number);
  }

  /** Removes and calls the oldest listeners, at most `countMax`. */
  callOnce(countMax: number = Number.POSITIVE_INFINITY): void {
    const numbers = this.byNumber.keys().sort((left, right) => left - right);
    for (const number of numbers.slice(0, countMax)) {
      const listener = this.byNumber.get(number);
      this.byNumber.delete(number);
      listener?.();
    }
  }
}

function emptyChains<Key, Value>(length: number): Chain<Key, Value>[] {
  return new Array(length).fill(null);
}
