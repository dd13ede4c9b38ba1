/**
 * What the records of the log add up to: the raft state that was durable. Records come in file order; an entry whose
 * index is not behind the last one replaces the tail from there, as a follower does (Raft paper 5.3).
 *
 *     entries 1 2 3 (term 1), entry 2 (term 2)        -> 1 2'
 *     entries 1 2 3, snapshot 2 (term 1)              -> 3        the log goes on behind the snapshot
 *     entries 1 2 3 (term 1), snapshot 3 (term 2)     -> nothing  another history: Raft paper 7
 *     entries 1 2 3, snapshot 9                       -> nothing, the next entry is 10
 */
import { asBuffer } from "../../../base/bytes.ts";
import { Index, Term } from "../../../base/ids.ts";
import { Entries, EntryWriter } from "../../raft/entries.ts";
import type { Entry, HardState, SnapshotMeta } from "../../raft/entry.ts";
import { entryRecordBytes, type WalRecord } from "./record-body.ts";

/** The raft state of a member, as recovered or as a new log begins. */
export interface WalState {
  readonly hardState: HardState;
  readonly snapshot: SnapshotMeta;
  /** Consecutive, the first has index snapshot.index + 1. */
  readonly entries: Entries;
  /** What these entries take in the log. */
  readonly bytes: number;
  /** The newest snapshot that the log records: `snapshot` itself, unless the replay began at an older one. */
  readonly recorded: SnapshotMeta;
}

/** Before anything was ever written. */
export const emptyHardState: HardState = { term: Term(0), vote: null, commit: Index(0) };
export const emptySnapshot: SnapshotMeta = {
  index: Index(0),
  term: Term(0),
  configuration: { voters: [], votersOutgoing: [], learners: [] },
};

export class Replay {
  #hardState = emptyHardState;
  #snapshot = emptySnapshot;
  #recorded = emptySnapshot;
  #taken = Entries.none;
  /** The entries behind `#taken`. */
  readonly #added = new EntryWriter();
  /** The index that follows the last entry; null without entries. */
  #next: number | null = null;
  readonly #hasBase: boolean;

  /**
   * `base` is an older snapshot to begin at, in place of those that the log records: for a member whose state was lost and that
   * has a snapshot file. Entries that it covers are passed over, and all later ones are kept.
   */
  constructor(base: SnapshotMeta | null = null) {
    this.#hasBase = base !== null;
    if (base !== null) this.#snapshot = base;
  }

  /** Takes the next record, and copies an entry. Returns what makes it impossible at this place, or null. */
  add(record: WalRecord): string | null {
    switch (record.type) {
      case "entry":
        return this.#addEntry(record.entry);
      case "hard-state":
        this.#hardState = record.hardState;
        return null;
      case "snapshot":
        return this.#addSnapshot(record.meta);
      default:
        return null;
    }
  }

  /**
   * With a base: removes and returns the entries up to the last recorded snapshot, which are committed, and makes that snapshot the
   * base. Returns nothing if they are incomplete; `gap` reports that.
   */
  takeCommitted(): Entries {
    const count = this.#recorded.index - this.#snapshot.index;
    if (count <= 0 || this.#entries.at(0)?.index !== this.#snapshot.index + 1) return Entries.none;
    if (this.#entries.at(count - 1)?.term !== this.#recorded.term) return Entries.none;
    this.#snapshot = this.#recorded;
    const committed = this.#entries.slice(0, count);
    this.#entries = this.#entries.slice(count);
    return committed;
  }

  /** Why the entries do not join the snapshot, or null. Asked once, at the end: a later snapshot may close a gap. */
  gap(): string | null {
    const first = this.#entries.at(0);
    const last = this.#entries.at(-1)?.index ?? this.#snapshot.index;
    if (last < this.#recorded.index) return `entries ${last + 1} to ${this.#recorded.index} are missing`;
    if (first === undefined || first.index === this.#snapshot.index + 1) return null;
    return `entries ${this.#snapshot.index + 1} to ${first.index - 1} are missing`;
  }

  state(): WalState {
    const last = this.#entries.at(-1)?.index ?? this.#snapshot.index;
    let bytes = 0;
    for (const entry = this.#entries.cursor(); entry.next(); )
      bytes += entryRecordBytes(entry.end - entry.start);
    // Commit is written without a sync of its own, and the snapshot implies one.
    const commit = Index(
      Math.max(this.#recorded.index, this.#snapshot.index, Math.min(this.#hardState.commit, last)),
    );
    return {
      hardState: { ...this.#hardState, commit },
      snapshot: this.#snapshot,
      entries: this.#entries,
      bytes,
      recorded: this.#recorded,
    };
  }

  get #entries(): Entries {
    this.#taken = this.#taken.concat(this.#added.take());
    return this.#taken;
  }

  set #entries(entries: Entries) {
    this.#added.take();
    this.#taken = entries;
    this.#next = entries.length === 0 ? null : entries.firstIndex + entries.length;
  }

  #addEntry(entry: Entry): string | null {
    if (entry.index <= this.#snapshot.index) {
      if (!this.#hasBase) return `entry ${entry.index} is at or before the snapshot index`;
      this.#entries = Entries.none;
      return null;
    }
    const next = this.#next ?? entry.index;
    if (entry.index > next) return `entries ${next} to ${entry.index - 1} are missing`;
    if (entry.index < next)
      this.#entries = this.#entries.slice(0, Math.max(0, entry.index - this.#entries.firstIndex));
    this.#added.add(entry.type, asBuffer(entry.data), entry.index, entry.term);
    this.#next = entry.index + 1;
    return null;
  }

  #addSnapshot(meta: SnapshotMeta): string | null {
    if (meta.index < this.#recorded.index)
      return `snapshot ${meta.index} is recorded after newer snapshot ${this.#recorded.index}`;
    this.#recorded = meta;
    if (this.#hasBase) return this.#passSnapshot(meta);
    this.#snapshot = meta;
    const first = this.#entries.at(0);
    if (first === undefined || first.index > meta.index) return null;
    const covered = this.#entries.at(meta.index - first.index);
    this.#entries =
      covered?.term === meta.term ? this.#entries.slice(meta.index - first.index + 1) : Entries.none;
    return null;
  }

  /** The entries stay. A snapshot of another history, or ahead of them, was received and replaced the log: then there is a gap. */
  #passSnapshot(meta: SnapshotMeta): null {
    const first = this.#entries.at(0);
    if (meta.index <= this.#snapshot.index) return null;
    const covered =
      first === undefined || first.index > meta.index
        ? undefined
        : this.#entries.at(meta.index - first.index);
    if (covered?.term !== meta.term) this.#entries = Entries.none;
    return null;
  }
}
