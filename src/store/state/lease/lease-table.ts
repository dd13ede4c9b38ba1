/**
 * Leases as replicated state (etcd.md 6): what was granted, which keys hang on it, and what remained at the last checkpoint.
 * Time is not in here: deadlines are the leader's and live in lease-clock.ts. Attachments are not stored; they are what the
 * live keys say, and are rebuilt from them.
 */
import { LeaseId } from "../../../base/ids.ts";
import type { StoreWrite } from "../storage.ts";
import { idKey, Table } from "../tables.ts";
import { bool, id64, int64, message } from "../wire/protobuf.ts";

/** A stored lease. */
export const LeaseRecord = message({
  ID: id64(1),
  TTL: int64(2),
  remaining_ms: int64(3),
  /** Made for the TTL of a v2 node. */
  of_node: bool(4),
  expires_ms: int64(5),
});

export interface Lease {
  readonly id: LeaseId;
  readonly ttlSeconds: number;
  /** What remained when it was last checkpointed; 0: the full TTL. */
  remainingMs: number;
  /** Names of the attached keys. Who is not applying an entry asks `keysOf`. */
  readonly keys: Set<string>;
  /** Made for the TTL of a v2 node: goes with the last thing that hangs on it. */
  readonly isOfNode: boolean;
  /** The end that v2 shows of that node: wall clock, milliseconds since 1970. 0: none. */
  readonly expiresMs: number;
  /** The v2 directory that it takes with it, and all below (v2/tree.ts). */
  directory: string | null;
}

/** Told of leases that come, go or are checkpointed, so that the leader's clock can follow. */
export interface LeaseObserver {
  granted(lease: Lease): void;
  removed(id: LeaseId): void;
  checkpointed(lease: Lease): void;
}

export class LeaseTable {
  readonly #leases = new Map<LeaseId, Lease>();
  readonly #leaseOfKey = new Map<string, Lease>();
  /** Between `hide` and `show`: what the keys that moved hung on before. */
  #before: Map<string, Lease | null> | null = null;
  /** Leases of v2 nodes that something was taken from. */
  #released: Lease[] = [];
  readonly #observer: LeaseObserver;

  constructor(modules: { observer: LeaseObserver }) {
    this.#observer = modules.observer;
  }

  get size(): number {
    return this.#leases.size;
  }

  get(id: LeaseId): Lease | undefined {
    return this.#leases.get(id);
  }

  values(): Iterable<Lease> {
    return this.#leases.values();
  }

  /** The names of the keys that hang on a lease, none for an unknown one. Between `hide` and `show`: those that did. */
  keysOf(id: LeaseId): Iterable<string> {
    const lease = this.#leases.get(id);
    if (lease === undefined) return [];
    const before = this.#before;
    if (before === null) return lease.keys;
    const names = [...lease.keys].filter((name) => !before.has(name));
    for (const [name, former] of before) if (former === lease) names.push(name);
    return names;
  }

  directoryOf(id: LeaseId): string | null {
    return this.#leases.get(id)?.directory ?? null;
  }

  /** From here on keys are attached and detached unseen, until `show`. Leases themselves are not to come or go meanwhile. */
  hide(): void {
    this.#before = new Map();
  }

  show(): void {
    this.#before = null;
  }

  /** The lease that a live key is attached to; 0n for none. */
  leaseOf(name: string): LeaseId | 0n {
    return this.#leaseOfKey.get(name)?.id ?? 0n;
  }

  /** A free id, positive and of 63 bits, from the request id, so that every member chooses the same. */
  freeId(requestId: bigint): LeaseId {
    let id = BigInt.asUintN(63, requestId);
    while (id === 0n || this.#leases.has(LeaseId(id))) id = BigInt.asUintN(63, id + 1n);
    return LeaseId(id);
  }

  /** The id must be free. */
  grant(
    id: LeaseId,
    ttlSeconds: number,
    writes: StoreWrite[],
    { isOfNode = false, expiresMs = 0 } = {},
  ): void {
    const lease: Lease = {
      id,
      ttlSeconds,
      remainingMs: 0,
      keys: new Set(),
      isOfNode,
      expiresMs,
      directory: null,
    };
    this.#leases.set(id, lease);
    writes.push(rowOf(lease));
    this.#observer.granted(lease);
  }

  /** Removes the lease itself; its keys must have been deleted or detached before. */
  remove(id: LeaseId, writes: StoreWrite[]): void {
    this.#leases.delete(id);
    writes.push({ type: "del", key: idKey(Table.lease, id) });
    this.#observer.removed(id);
  }

  /** Attaches the key to `id` instead of what it was attached to; 0n detaches. An unknown lease is ignored: see `load`. */
  attach(name: string, id: LeaseId | 0n): void {
    const former = this.#leaseOfKey.get(name);
    if (former === undefined ? id === 0n : former.id === id) return;
    if (this.#before?.has(name) === false) this.#before.set(name, former ?? null);
    if (former !== undefined) {
      former.keys.delete(name);
      this.#leaseOfKey.delete(name);
      if (former.isOfNode) this.#released.push(former);
    }
    if (id === 0n) return;
    const lease = this.#leases.get(id);
    if (lease === undefined) return;
    lease.keys.add(name);
    this.#leaseOfKey.set(name, lease);
  }

  /** An unknown lease is ignored, as by `attach`. */
  attachDirectory(name: string, id: LeaseId | 0n): void {
    const lease = this.#leases.get(id as LeaseId);
    if (lease !== undefined) lease.directory = name;
  }

  detachDirectory(id: LeaseId): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) return;
    lease.directory = null;
    this.#released.push(lease);
  }

  /** At the end of an entry: removes the leases of v2 nodes that nothing hangs on any more. */
  removeReleased(writes: StoreWrite[]): void {
    if (this.#released.length === 0) return;
    const released = new Set(this.#released);
    this.#released = [];
    for (const lease of released) {
      if (lease.keys.size > 0 || lease.directory !== null || this.#leases.get(lease.id) !== lease) continue;
      this.remove(lease.id, writes);
    }
  }

  /** Forgets a key that was deleted with its lease. The lease itself has it until it is removed, which is next. */
  deleted(name: string): void {
    this.#leaseOfKey.delete(name);
  }

  /** Notes what remains of a lease; 0 or less, or more than the TTL, means all of it. Unknown ids are skipped. */
  checkpoint(id: LeaseId, remainingMs: number, writes: StoreWrite[]): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) return;
    lease.remainingMs = remainingMs > 0 && remainingMs < lease.ttlSeconds * 1000 ? remainingMs : 0;
    writes.push(rowOf(lease));
    this.#observer.checkpointed(lease);
  }

  /** Takes one row of the lease table. Rows of keys come later and call `attach`, in the order of history. */
  load(row: Uint8Array): void {
    const { ID, TTL, remaining_ms, of_node, expires_ms } = LeaseRecord.decode(row);
    const lease = {
      ttlSeconds: TTL,
      remainingMs: remaining_ms,
      isOfNode: of_node,
      expiresMs: expires_ms,
      directory: null,
    };
    this.#leases.set(ID as LeaseId, { id: ID as LeaseId, ...lease, keys: new Set() });
  }

  /** All rows are in: what moved on the way was removed long ago. */
  loaded(): void {
    this.#released = [];
  }

  reset(): void {
    this.#released = [];
    for (const id of this.#leases.keys()) this.#observer.removed(id);
    this.#leases.clear();
    this.#leaseOfKey.clear();
  }
}

function rowOf(lease: Lease): StoreWrite {
  const { id: ID, ttlSeconds: TTL, remainingMs: remaining_ms, isOfNode: of_node } = lease;
  const value = LeaseRecord.encode({ ID, TTL, remaining_ms, of_node, expires_ms: lease.expiresMs });
  return { type: "put", key: idKey(Table.lease, lease.id), value };
}
