/**
 * A way through the keys at one revision, some of which are fetched at a time: who reads a tree asks for the next key again and again,
 * mostly for the one behind the last, and every search of the index costs as much as reading a row.
 */
import type { Keyspace } from "../mvcc/keyspace.ts";
import type { Position } from "../tables.ts";

const fetchedAtOnce = 64;

export interface FoundKey extends Position {
  readonly name: string;
}

export class KeyCursor {
  readonly #keyspace: Keyspace;
  readonly #revision: number;
  /** All keys from `low` on, up to the last of these. */
  #keys: FoundKey[] = [];
  #at = 0;
  #low = "";

  constructor(keyspace: Keyspace, revision: number) {
    this.#keyspace = keyspace;
    this.#revision = revision;
  }

  /** The first key in the interval. */
  next(low: string, high: string): FoundKey | null {
    const last = this.#keys[this.#keys.length - 1];
    if (last !== undefined && low >= this.#low && low <= last.name) {
      while (this.#keys[this.#at]!.name < low) this.#at++;
    } else this.#fetch(low, high);
    this.#low = low;
    const found = this.#keys[this.#at];
    return found === undefined || found.name >= high ? null : found;
  }

  /** The key behind the one that was found last, if it is known. */
  get after(): string | null {
    return this.#keys[this.#at + 1]?.name ?? null;
  }

  #fetch(low: string, high: string): void {
    const { index } = this.#keyspace;
    this.#keys = [];
    this.#at = 0;
    // Over what was deleted the index gets without looking at it.
    const first = index.first({ low, high }, this.#revision);
    if (first === null) return;
    index.walkSome({ low: first, high }, this.#revision, fetchedAtOnce, ({ main, sub }, name) => {
      this.#keys.push({ name, main, sub });
      return true;
    });
  }
}
