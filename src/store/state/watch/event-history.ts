/**
 * The events of the latest revisions that were read, kept for those who read them next: the streams that are a little late
 * get the objects, and the encodings, that the others got. What is not here is made from the keyspace, which has the recent
 * past in memory and the rest in its records.
 */
import { ShortLivedMap } from "../../../base/short-lived-map.ts";
import type { Keyspace } from "../mvcc/keyspace.ts";
import { memoryOf } from "../mvcc/recent.ts";
import type { Change } from "../mvcc/record.ts";
import { RevisionEvents } from "./revision-events.ts";

/** Kept at most. Bytes are those of the changes; encodings, with previous pairs, may be three times that. */
const revisionsMax = 256;
const bytesMax = 4 * 1024 * 1024;

export class EventHistory {
  readonly #keyspace: Keyspace;
  readonly #kept = new ShortLivedMap<number, { readonly revision: RevisionEvents; readonly bytes: number }>();
  /** Revisions that are kept, in the order in which they were first read. */
  #order: number[] = [];
  #bytes = 0;

  constructor(modules: { keyspace: Keyspace }) {
    this.#keyspace = modules.keyspace;
  }

  /** With all its changes, if they are below `changesMax`; null: an offer reads them (offer.ts). */
  few(main: number, changesMax: number): RevisionEvents | null {
    const revision = this.begin(main);
    if (revision.isWhole) return revision.changes.length < changesMax ? revision : null;
    revision.letGo();
    return null;
  }

  /** For who reads on by himself where there are very many. */
  begin(main: number): RevisionEvents {
    const kept = this.#kept.get(main);
    if (kept !== undefined) return kept.revision;
    const revision = new RevisionEvents(main, { keyspace: this.#keyspace });
    if (revision.readOn()) this.#weigh(revision);
    return revision;
  }

  /** The keyspace was replaced, or no watcher needs the kept revisions. */
  clear(): void {
    for (const main of this.#order) this.#kept.delete(main);
    this.#order = [];
    this.#bytes = 0;
  }

  /** Keeps it, unless it is too large. */
  #weigh(revision: RevisionEvents): void {
    const bytes = bytesOf(revision.changes);
    if (bytes >= bytesMax) return;
    this.#kept.set(revision.main, { revision, bytes });
    this.#bytes += bytes;
    this.#order.push(revision.main);
    while (this.#kept.size > revisionsMax || this.#bytes > bytesMax) {
      const oldest = this.#order.shift()!;
      this.#bytes -= this.#kept.get(oldest)!.bytes;
      this.#kept.delete(oldest);
    }
  }
}

/** Memory that they take, about, up to the first that is too much: there may be a hundred thousand. */
function bytesOf(changes: readonly Change[]): number {
  let bytes = 0;
  for (const change of changes) {
    bytes += memoryOf(change);
    if (bytes >= bytesMax) break;
  }
  return bytes;
}
