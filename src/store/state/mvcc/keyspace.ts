/**
 * The multi-version keyspace: index, recent past and records together, and the two revisions that bound what can be read.
 * Everything that changes a key goes through a `Revision` opened here (mvcc/revision.ts), one at a time.
 */
import { assert } from "../../../base/assert.ts";
import { asBuffer, emptyBytes } from "../../../base/bytes.ts";
import type { LeaseId } from "../../../base/ids.ts";
import type { Steps } from "../../../base/steps.ts";
import { KvError } from "../errors.ts";
import type { StoreRecords, StoreWrite } from "../storage.ts";
import { revisionKey, revisionOf } from "../tables.ts";
import { EventLog } from "../v2/event-log.ts";
import { isPath } from "../v2/paths.ts";
import type { KeyValue } from "../wire/messages.ts";
import { ChunkCache } from "./chunk-cache.ts";
import { KeyIndex } from "./key-index.ts";
import { KvPieces } from "./kv-pieces.ts";
import { LoadedChanges } from "./loaded-changes.ts";
import { type Pin, Pins } from "./pins.ts";
import { changeOf, type Kept, Recent, type RecentOptions } from "./recent.ts";
import { type Change, decodeChange, withoutValue } from "./record.ts";
import { type NewRevision, RowWriter } from "./revision-rows.ts";
import { RowScan } from "./row-scan.ts";

/** Main revision of an empty store (etcd.md 4.1). */
export const firstRevision = 1;

/** What a range is filtered and sorted by. */
export interface Facts {
  readonly created: number;
  readonly version: number;
  readonly value: Uint8Array;
}

/** Rows read between two steps: about a millisecond's work. */
export const rowsPerStep = 256;

/** `newest` and `eventIndex` are what nobody but the entry sees; the others, what everybody goes on to see. */
interface Hidden {
  newest: number;
  eventIndex: number;
  readonly bytes: number;
  readonly liveKeys: number;
}

/** A chosen size: the names of older revisions are read from their rows. */
const notedRevisions = 1024;
const notedNamesMax = 8;

const noFacts: Facts = { created: 0, version: 0, value: emptyBytes };

export interface KeyspaceOptions extends RecentOptions {
  /** Keys that an entry changes between two steps: less than a millisecond's work. */
  readonly keysPerStep: number;
  /** Of each of the two caches of encoded lists: with values, and without. */
  readonly listCacheBytesMax: number;
}

export class Keyspace {
  readonly index: KeyIndex = new KeyIndex();
  readonly keysPerStep: number;
  private readonly records: StoreRecords;
  private readonly recent: Recent;
  private rows = new RowWriter();
  /** Of the latest revisions, by number modulo their count: the keys that it changed, or null for many. */
  private readonly notedNames = new Array<string | string[] | null>(notedRevisions).fill(null);
  private readonly scan = new RowScan();
  private readonly keyChunks: ChunkCache;
  private readonly valueChunks: ChunkCache;
  private readonly loadedChanges = new LoadedChanges();
  /** Revisions that are being read in steps. */
  readonly pins: Pins;
  /** The newest revision; the header of every answer. */
  revision: number = firstRevision;
  /** v2's index: one for each event that it shows, and never below the revision (v2/tree.ts). */
  eventIndex: number = firstRevision;
  /** What happened, as v2 tells it. */
  readonly events: EventLog = new EventLog();
  /** Reads below are refused. 0: never compacted. */
  compactRevision = 0;
  /** The batch that apply is filling, and the first revision in it: not yet readable through records. */
  private batch: readonly StoreWrite[] | null = null;
  private batchFrom: number = firstRevision + 1;
  /** While an entry is applied in steps: what it has made, which nobody reads yet, and figures from before it. */
  private hidden: Hidden | null = null;

  /** `unpinned` is called when a reader in steps has finished: compaction may go on. */
  constructor(
    options: KeyspaceOptions,
    modules: { records: StoreRecords; unpinned?: (() => void) | undefined },
  ) {
    this.keysPerStep = options.keysPerStep;
    this.records = modules.records;
    this.pins = new Pins({ ended: modules.unpinned ?? (() => {}) });
    const liveKeys = (): number => this.liveKeys;
    this.keyChunks = new ChunkCache({ bytesMax: options.listCacheBytesMax }, { liveKeys });
    this.valueChunks = new ChunkCache({ bytesMax: options.listCacheBytesMax }, { liveKeys });
    this.recent = new Recent(options);
    this.recent.reset(firstRevision + 1);
  }

  /** Forgets everything, before other rows are loaded. */
  reset(): void {
    this.index.clear();
    this.loadedChanges.reset();
    this.keyChunks.clear();
    this.valueChunks.clear();
    this.pins.reset();
    this.revision = firstRevision;
    this.eventIndex = firstRevision;
    this.events.reset(0);
    this.compactRevision = 0;
    this.batch = null;
    this.hidden = null;
    this.rows = new RowWriter();
    this.recent.reset(firstRevision + 1);
  }

  /** The newest revision that was made. Only who applies an entry asks; to everybody else it is `revision`. */
  get newest(): number {
    return this.hidden?.newest ?? this.revision;
  }

  /** The same of v2's index. */
  get newestEventIndex(): number {
    return this.hidden?.eventIndex ?? this.eventIndex;
  }

  /** The index of an event that no change of a key stands for. */
  nextEventIndex(): number {
    return this.hidden === null ? ++this.eventIndex : ++this.hidden.eventIndex;
  }

  /** What its rows take (KeyIndex.bytes). */
  get bytes(): number {
    return this.hidden?.bytes ?? this.index.bytes;
  }

  /** Keys that exist. */
  get liveKeys(): number {
    return this.hidden?.liveKeys ?? this.index.liveKeys;
  }

  /**
   * What is opened from here on stays unseen until `show`. Readers name the revision that they read, so they need not know:
   * what is in the index by then is of a later one.
   */
  hide(): void {
    const { revision: newest, eventIndex, liveKeys } = this;
    this.hidden = { newest, eventIndex, bytes: this.index.bytes, liveKeys };
    this.events.hide();
  }

  /** All that was hidden is there, at once. */
  show(): void {
    this.revision = this.newest;
    this.eventIndex = this.newestEventIndex;
    this.hidden = null;
    this.events.show();
  }

  /** Takes one row of the revision table; rows come in key order. Returns what the lease table wants to know of it. */
  load(
    key: Uint8Array,
    row: Uint8Array,
    isBrief: boolean,
  ): { readonly name: string; readonly lease: LeaseId | 0n } {
    const { main, sub } = revisionOf(key);
    const scan = this.scan;
    scan.scan(row, isBrief);
    const name = asBuffer(row).toString("latin1", scan.keyFrom, scan.keyTo);
    this.loadedChanges.add(name, { main, sub, valueBytes: scan.valueBytes }, scan);
    this.revision = Math.max(this.revision, main);
    this.loadEvent(name, main, sub, row);
    return { name, lease: scan.lease as LeaseId | 0n };
  }

  /** What is older than a compaction has gaps. */
  private loadEvent(name: string, main: number, sub: number, row: Uint8Array): void {
    const { index, action } = this.scan.own(row);
    this.eventIndex = Math.max(this.eventIndex, index || main);
    if (main > this.compactRevision && isPath(name)) this.events.load(index || main, main, sub, name, action);
  }

  /** All rows are in: puts some of the changes into the index. True: there are more. */
  settle(changes: number): boolean {
    return this.loadedChanges.merge(this.index, changes);
  }

  /** All rows are in. A store that was restored with its revision bumped has no row of its newest one (etcd-file/restored-rows.ts). */
  loaded(): void {
    this.settle(Number.POSITIVE_INFINITY);
    this.revision = Math.max(this.revision, this.compactRevision);
    this.eventIndex = Math.max(this.eventIndex, this.revision);
    if (this.compactRevision > 0) this.events.beginsAt(this.eventIndex + 1);
    this.batchFrom = this.revision + 1;
    this.recent.reset(this.revision + 1);
  }

  /**
   * Tells which array the writes of the next apply go to. Rows of a former array must be readable through records by now;
   * until then their changes are kept here.
   */
  useBatch(writes: readonly StoreWrite[]): void {
    if (this.batch === writes && writes.length > 0) return;
    this.batch = writes;
    this.batchFrom = this.revision + 1;
  }

  /** Opens the next revision. Its changes are visible to `read` at once. */
  open(revision: NewRevision): void {
    this.recent.open(revision);
  }

  /** Ends the opened revision: becomes history if something changed, else it never was. */
  close(revision: NewRevision, writes: StoreWrite[]): void {
    if (revision.changes.length === 0) {
      this.recent.discard();
      return;
    }
    const eventIndex = Math.max(revision.eventIndex, revision.main);
    if (this.hidden === null) {
      this.revision = revision.main;
      this.eventIndex = eventIndex;
    } else {
      this.hidden.newest = revision.main;
      this.hidden.eventIndex = eventIndex;
    }
    const { main, changes } = revision;
    this.notedNames[main % notedRevisions] = namesToNote(changes);
    this.events.addChanges(main, changes);
    this.recent.close(this.rows.append(revision, writes), revision.bytes, this.batchFrom);
  }

  /** One change. It must exist: the index named it. Who knows the `name` of its key saves making that again. */
  read(main: number, sub: number, name?: string): Change {
    return changeOf(this.find(main, sub), name);
  }

  /** Adds the key-value of one change, which must be a put, to `kvs`. Returns the bytes of its key and value. */
  collect(main: number, sub: number, keysOnly: boolean, kvs: KeyValue[]): number {
    const { kv } = changeOf(keysOnly ? this.peek(main, sub) : this.find(main, sub));
    kvs.push(keysOnly ? withoutValue(kv) : kv);
    return kv.key.length + kv.value.length;
  }

  /** Like `find`, for a caller that keeps no view of the row. */
  private peek(main: number, sub: number): Kept {
    return (
      this.recent.peek(main, sub) ?? this.records.peek?.(revisionKey(main, sub)) ?? this.stored(main, sub)
    );
  }

  private find(main: number, sub: number): Kept {
    return this.recent.get(main, sub) ?? this.stored(main, sub);
  }

  private stored(main: number, sub: number): Uint8Array {
    const found = this.records.get(revisionKey(main, sub));
    assert(found !== undefined, "every revision in the key index must have a record");
    return found;
  }

  /** What a put says beside its key and where it is; zeros, if the row is not to be read. */
  facts(main: number, sub: number, fromRow: boolean): Facts {
    if (!fromRow) return noFacts;
    const found = this.find(main, sub);
    if (!(found instanceof Uint8Array)) {
      const { create_revision, version, value } = found.kv;
      return { created: create_revision, version, value };
    }
    this.scan.scan(found);
    const { created, version, valueFrom, valueTo } = this.scan;
    return { created, version, value: found.subarray(valueFrom, valueTo) };
  }

  /** For the key-values of one response. */
  pieces(keysOnly: boolean): KvPieces {
    const cache = keysOnly ? this.keyChunks : this.valueChunks;
    return new KvPieces({ keysOnly }, { read: (main, sub) => this.peek(main, sub), cache });
  }

  /** Keeps what can be read at `revision` until the pin ends. */
  pin(revision: number): Pin {
    return this.pins.add(revision);
  }

  /** For a reader that holds nothing: a check, to be made before each step, that `revision` can still be read. */
  reader(revision: number): () => void {
    const checkState = this.pins.sameState();
    return () => {
      checkState();
      if (revision < this.compactRevision) throw new KvError("kv.compacted");
    };
  }

  /** Whether the changes of a revision are in memory. */
  remembers(main: number): boolean {
    return main >= this.recent.first;
  }

  /** Whether a revision may have changed a watched key; true if it is not in memory or changed many. Most concern no watcher. */
  mayConcern(main: number, watchers: { watch(name: string): boolean }): boolean {
    const isNoted = this.remembers(main) && main <= this.newest && this.newest - main < notedRevisions;
    const names = (isNoted && this.notedNames[main % notedRevisions]) || this.namesInRows(main);
    if (names === undefined) return true;
    if (typeof names === "string") return watchers.watch(names);
    for (const name of names) if (watchers.watch(name)) return true;
    return false;
  }

  private namesInRows(main: number): string[] | undefined {
    return this.recent.peekRows(main)?.map((row) => this.nameIn(row));
  }

  private nameIn(row: Uint8Array): string {
    this.scan.scan(row);
    return asBuffer(row).toString("latin1", this.scan.keyFrom, this.scan.keyTo);
  }

  /** All changes of a revision in order, if they are in memory. */
  remembered(main: number): readonly Change[] | undefined {
    return this.recent.all(main);
  }

  /**
   * The same, read from the records in steps. Complete for every revision from compactRevision on; of that one itself nothing may be
   * left in a store that was restored from etcd's file. Compaction waits for who has begun to read.
   */
  *changeSteps(main: number): Steps<readonly Change[]> {
    const changes: Change[] = [];
    if (main <= firstRevision) return changes;
    let pin: Pin | null = null;
    try {
      for (let sub = 0; ; sub++) {
        const row = this.records.get(revisionKey(main, sub));
        if (row === undefined && sub === 0 && main === this.compactRevision) return changes;
        assert(row !== undefined, "history after the compact revision must have no gaps");
        const { change, last } = decodeChange(row);
        changes.push(change);
        if (last) return changes;
        if (changes.length % rowsPerStep !== 0) continue;
        pin ??= this.pin(main);
        yield;
      }
    } finally {
      pin?.end();
    }
  }

  /** The key's pair just before revision `main`, or null: it was absent, or compaction took it. */
  before(name: string, main: number): Change | null {
    const at = this.index.at(name, main - 1);
    return at === null ? null : this.read(at.main, at.sub);
  }
}

function namesToNote(changes: readonly Change[]): string | string[] | null {
  if (changes.length === 1) return changes[0]!.name;
  return changes.length <= notedNamesMax ? changes.map(({ name }) => name) : null;
}
