/**
 * Key index: for every key, where in history its versions are. In memory, since every read starts here; values stay in the
 * records. This file is what the rest of the store sees; the order is key-tree.ts, one key's part key-leaf.ts and, for keys
 * with a past, generation.ts.
 *
 * Worked example, one key, (main, sub) written main.sub:
 *
 *   put 2.0, put 5.0, delete 6.0, put 8.0        generations, newest first:  {8.0}   {2.0 5.0 6.0 ended}
 *   at 5 -> 5.0    at 6 -> none (deleted)    at 7 -> none    at 9 -> 8.0
 *
 *   compact 5   {8.0} {5.0 6.0 ended}            2.0 dropped: 5.0 answers every read from 5 on
 *   compact 6   {8.0} {6.0 ended}                the tombstone at exactly 6 stays: a watch may start at 6
 *   compact 7   {8.0}                            nothing before 8 can be seen any more
 *   compact 9   {8.0}                            the newest put stays, however old
 */
import { assert } from "../../../base/assert.ts";
import type { Interval } from "../interval.ts";
import { type Position, revisionKeyBytes } from "../tables.ts";
import type { Live, Mark } from "./generation.ts";
import { Leaf } from "./key-leaf.ts";
import { KeyTree, leafKeysMax } from "./key-tree.ts";

export type { Live } from "./generation.ts";

/** "The present": larger than every revision. */
export const latest: number = Number.MAX_SAFE_INTEGER;

/** What a row is counted for beside the key's name and the value: its row key, field tags, revisions, the storage's own. */
export const rowAccountBytes: number = revisionKeyBytes + 32;
/** A count that is not to stop. */
const allLeaves = Number.MAX_SAFE_INTEGER;

export class KeyIndex {
  private readonly tree = new KeyTree();
  private byteCount = 0;
  private rowCount = 0;
  private nameByteCount = 0;
  /** What `restore` has made: not in the tree yet. */
  private leaves: Leaf[] = [];

  /** Keys with any history, deleted ones included. */
  get size(): number {
    return this.tree.size;
  }

  /** Keys that exist at present. */
  get liveKeys(): number {
    return this.tree.live;
  }

  /**
   * What the changes that the index knows take in storage, by an account that all members keep alike: per row its key, the
   * key's name, the value and a fixed overhead. Compaction lowers it.
   */
  get bytes(): number {
    return this.byteCount;
  }

  /** Changes that the index knows. */
  get rows(): number {
    return this.rowCount;
  }

  /** The length of all names together. */
  get nameBytes(): number {
    return this.nameByteCount;
  }

  clear(): void {
    this.tree.clear();
    this.byteCount = 0;
    this.rowCount = 0;
    this.nameByteCount = 0;
    this.leaves = [];
  }

  /** Records a put that just happened, and sets its `created` and `version`. */
  put(name: string, mark: Mark & { created: number; version: number }): void {
    this.byteCount += rowBytes(name, mark.valueBytes);
    this.rowCount++;
    const leaf = this.tree.leafOf(name);
    const at = leaf.names.search(name);
    const { main } = mark;
    if (at < 0) {
      this.nameByteCount += name.length;
      leaf.insert(~at, name, mark, main, 1);
      this.tree.noted(leaf, main, 1);
      this.tree.inserted(leaf, ~at);
      mark.created = main;
      mark.version = 1;
      return;
    }
    const isNew = !leaf.isLive(at);
    if (isNew) leaf.begin(at, mark, { created: main, version: 1, ended: false });
    else leaf.extend(at, mark);
    this.tree.noted(leaf, main, isNew ? 1 : 0);
    ({ created: mark.created, version: mark.version } = leaf.liveOf(at));
  }

  /**
   * Records deletions that just happened together, the first of them at the given place. The names are sorted, and all are
   * live. Names that follow each other are mostly neighbours in a leaf, so only the first of each leaf is searched for.
   */
  tombstones(names: readonly string[], { main, sub }: Position): void {
    for (let i = 0; i < names.length; ) {
      const leaf = this.tree.leafOf(names[i]!);
      let at = leaf.find(names[i]!);
      assert(at >= 0, "only an existing key may be deleted");
      const first = i;
      for (; i < names.length; i++) {
        const name = names[i]!;
        // A name that is the same string is found equal at once; comparing looks at all of it.
        while (at < leaf.size && leaf.names.at(at) !== name && leaf.names.at(at) < name) at++;
        if (!leaf.holds(at, name)) break;
        this.byteCount += rowBytes(name, 0);
        leaf.end(at, { main, sub: sub + i, valueBytes: 0 });
      }
      this.rowCount += i - first;
      this.tree.noted(leaf, main, first - i);
    }
  }

  /**
   * Takes a stored change. They come in the order of names, those of one name in the order of history, into an empty index, and can
   * be seen after `restored`.
   */
  restore(name: string, mark: Mark, change: Restored): void {
    this.byteCount += rowBytes(name, mark.valueBytes);
    this.rowCount++;
    let leaf = this.leaves[this.leaves.length - 1];
    if (leaf?.holds(leaf.size - 1, name)) {
      restoreNext(leaf, mark, change);
      return;
    }
    this.nameByteCount += name.length;
    if (leaf === undefined || leaf.size === leafKeysMax) {
      leaf = new Leaf();
      this.leaves.push(leaf);
    }
    // A tombstone whose puts are gone already: compaction kept it, or was interrupted before it.
    if (change.deleted) leaf.insertEnded(leaf.size, name, mark);
    else leaf.insert(leaf.size, name, mark, change.created, change.version);
    leaf.noted(mark.main, change.deleted ? 0 : 1);
  }

  /** All stored changes were given to `restore`; idempotent. */
  restored(): void {
    if (this.leaves.length === 0) return;
    assert(this.tree.size === 0, "stored changes must be restored into an empty index");
    this.tree.build(this.leaves);
    this.leaves = [];
  }

  /** What the key is at present, or null. */
  live(name: string): Live | null {
    const leaf = this.tree.leafOf(name);
    const at = leaf.find(name);
    return at >= 0 && leaf.isLive(at) ? leaf.liveOf(at) : null;
  }

  /** What the key was at `revision`, or null if it was absent. */
  at(name: string, revision: number): Live | null {
    const leaf = this.tree.leafOf(name);
    const at = leaf.find(name);
    return at < 0 ? null : leaf.liveAt(at, revision);
  }

  /** The same, and the name behind it, of a key that may be deleted. Also null if that would take another search. */
  withNext(name: string, revision: number): { readonly at: Live; readonly next: string } | null {
    const leaf = this.tree.leafOf(name);
    const place = leaf.find(name);
    const at = place < 0 || place + 1 === leaf.size ? null : leaf.liveAt(place, revision);
    return at === null ? null : { at, next: leaf.names.at(place + 1) };
  }

  /** The size of the value that the key had at `revision`; 0 if it was absent. */
  valueBytes(name: string, revision: number): number {
    const leaf = this.tree.leafOf(name);
    const at = leaf.find(name);
    return at < 0 ? 0 : leaf.valueBytesAt(at, revision);
  }

  /**
   * Visits the keys that existed at `revision`, in key order: a walk for up to `keysMax` keys, those that did not exist
   * included. Returns where the rest begins, or null at the end; `visit` returning false ends it behind that key. The index may not
   * change meanwhile.
   */
  walkSome(
    interval: Interval,
    revision: number,
    keysMax: number,
    visit: (at: Live, name: string, valueBytes: number) => boolean,
  ): string | null {
    let left = keysMax;
    let resume: string | null = null;
    this.tree.walk(interval, (leaf, at) => {
      if (left-- === 0) {
        resume = leaf.names.at(at);
        return false;
      }
      const live = leaf.liveAt(at, revision);
      const name = leaf.names.at(at);
      if (live === null || visit(live, name, leaf.valueBytesAt(at, revision))) return true;
      resume = `${name}\0`;
      return false;
    });
    return resume;
  }

  /** The first key in the interval that existed at `revision`, or null. */
  first(interval: Interval, revision: number): string | null {
    return this.tree.first(interval, revision);
  }

  /** Number of keys in the interval that existed at `revision`. */
  count(interval: Interval, revision: number): number {
    return this.tree.count(interval, revision, allLeaves).count;
  }

  /** The same in parts: `resume` is where the rest begins, null at the end. Looks at about `keysMax` keys. */
  countSome(
    interval: Interval,
    revision: number,
    keysMax: number,
  ): { readonly count: number; readonly resume: string | null } {
    return this.tree.count(interval, revision, Math.ceil(keysMax / keysPerLeaf));
  }

  /**
   * Forgets what a compaction at `revision` hides, for up to `keysMax` keys after `from` (null: from the start). Tells
   * `drop` which changes are no longer needed, oldest first per key. Returns the last key seen, or null at the end.
   */
  compact(
    revision: number,
    from: string | null,
    keysMax: number,
    drop: (main: number, sub: number) => void,
  ): string | null {
    let cursor = from;
    for (let left = keysMax; left > 0; ) {
      const next = this.tree.nextAfter(cursor);
      if (next === null) return null;
      const leaf = this.tree.leafOf(next);
      const before = leaf.size;
      let at = leaf.find(next);
      for (; at < leaf.size && left > 0; left--) {
        const name = leaf.names.at(at);
        cursor = name;
        const kept = leaf.compact(at, revision, (main, sub, valueBytes) => {
          this.byteCount -= rowBytes(name, valueBytes);
          this.rowCount--;
          drop(main, sub);
        });
        if (kept) at += 1;
        else {
          leaf.remove(at);
          this.nameByteCount -= name.length;
        }
      }
      if (leaf.size < before) this.tree.removed(leaf, before - leaf.size);
    }
    return cursor;
  }

  /** Visits, per key, the changes that a finished compaction at `revision` would keep, whether or not it ran. */
  forEachKept(revision: number, visit: (name: string, main: number, sub: number) => void): void {
    this.tree.walk({ low: "", high: null }, (leaf, at) => {
      leaf.forEachKept(at, revision, (main, sub) => visit(leaf.names.at(at), main, sub));
      return true;
    });
  }
}

/** What a stored change made of its key. */
export interface Restored {
  readonly deleted: boolean;
  readonly created: number;
  readonly version: number;
}

/** A further change of the leaf's last key. */
function restoreNext(leaf: Leaf, mark: Mark, { deleted, created, version }: Restored): void {
  const at = leaf.size - 1;
  const wasLive = leaf.isLive(at);
  if (wasLive && deleted) leaf.end(at, mark);
  else if (wasLive && leaf.liveOf(at).created === created) leaf.extend(at, mark, version);
  else if (deleted) leaf.begin(at, mark, { created: mark.main, version: 0, ended: true });
  else leaf.begin(at, mark, { created, version, ended: false });
  leaf.noted(mark.main, (deleted ? 0 : 1) - (wasLive ? 1 : 0));
}

/** Keys of a leaf, about: leaves are between half full and full. */
const keysPerLeaf = 48;

function rowBytes(name: string, valueBytes: number): number {
  return rowAccountBytes + name.length + valueBytes;
}
