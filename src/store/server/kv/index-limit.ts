/**
 * Rejects writes before the key index outgrows its share of the memory limit. The check is local and precedes the proposal, so
 * members with different limits still apply the same entries. docs/reference/memory.md has the measurements behind the constants.
 */
import { KvError } from "../../state/errors.ts";
import type { Store } from "../../state/store.ts";
import type { PutRequest, TxnRequest } from "../../state/wire/messages.ts";
import { keyName } from "../../state/wire/put-view.ts";

const keyBytes = 120;
/** A revision besides the key's newest. The first two of a key cost `historyBytes` more. */
const revisionBytes = 40;
const historyBytes = 140;
const leaseBytes = 600;

/** Essential writes are accepted until keys and leases exceed the limit by this factor. */
const essentialFactor = 1.25;
/** The same with history. Deleting every key, the first step of a recovery, multiplies the index by up to 2.5 until compaction. */
const essentialHistoryFactor = 3;
/** Keys that agents write through the client API, and the one that Kubernetes writes before each compaction. */
const essentialKeys = /^(?:\/_coreos\.com\/|\/coreos\.com\/network\/|\/_argosy\/|compact_rev_key$)/;

const message =
  "argosy: the key index has reached its share of the memory limit; delete keys or revoke leases and then compact, or raise --memory-limit";

/** An estimate of the memory that keys, their revisions and leases take. */
export function indexBytes(store: Pick<Store, "keyspace" | "leases">): number {
  const { index } = store.keyspace;
  const older = index.rows - index.size;
  return bytesWithoutHistory(store) + older * revisionBytes + Math.min(older, 2 * index.size) * historyBytes;
}

function bytesWithoutHistory({ keyspace: { index }, leases }: Pick<Store, "keyspace" | "leases">): number {
  return index.size * keyBytes + index.nameBytes + leases.table.size * leaseBytes;
}

export interface IndexLimitModules {
  readonly store: Pick<Store, "keyspace" | "leases">;
  readonly rejected: (bytes: number) => void;
}

/** The checks throw KvError `kv.no-memory`. `isOwn`: the agent itself makes the call, which is never rejected. */
export class IndexLimit {
  readonly #bytesMax: number;
  readonly #modules: IndexLimitModules;
  /**
   * Keys deleted at exactly the compacted revision stay in the index until a later revision is compacted. They do not count, because
   * without another write there would be no later revision.
   */
  #deleted: { readonly compactRevision: number; readonly bytes: number } | null = null;

  constructor(options: { readonly bytesMax: number }, modules: IndexLimitModules) {
    this.#bytesMax = options.bytesMax;
    this.#modules = modules;
  }

  checkPut(put: PutRequest | string, isOwn: boolean): void {
    if (!isOwn && this.#isFull)
      this.#reject(essentialKeys.test(typeof put === "string" ? put : keyName(put)));
  }

  checkTxn({ success, failure }: TxnRequest, isOwn: boolean): void {
    if (!this.#isFull) return;
    for (const { request_put, request_txn } of [...success, ...failure]) {
      if (request_put) this.checkPut(request_put, isOwn);
      else if (request_txn) this.checkTxn(request_txn, isOwn);
    }
  }

  /** Workers need leases too, so grants continue unless leases are a large part of the problem. */
  checkLeaseGrant(isOwn: boolean): void {
    if (isOwn || !this.#isFull) return;
    this.#reject(this.#modules.store.leases.table.size * leaseBytes < this.#bytesMax / 10);
  }

  get #isFull(): boolean {
    const { store } = this.#modules;
    const bytes = indexBytes(store);
    if (bytes < this.#bytesMax) return false;
    const { index, revision, compactRevision } = store.keyspace;
    if (compactRevision === revision && index.size > 0) {
      const deletedShare = 1 - index.liveKeys / index.size;
      this.#deleted = { compactRevision, bytes: bytes * deletedShare };
    }
    const deletedBytes = this.#deleted?.compactRevision === compactRevision ? this.#deleted.bytes : 0;
    return bytes - deletedBytes >= this.#bytesMax;
  }

  #reject(isEssential: boolean): void {
    const { store } = this.#modules;
    const bytes = indexBytes(store);
    const hasReserve =
      bytesWithoutHistory(store) < this.#bytesMax * essentialFactor &&
      bytes < this.#bytesMax * essentialHistoryFactor;
    if (isEssential && hasReserve) return;
    this.#modules.rejected(bytes);
    throw new KvError("kv.no-memory", message);
  }
}
