/**
 * One revision in the making: puts and deletions of one command, which become visible to each other at once and to everyone
 * else together (etcd.md 4.1). Decisions that can refuse are made before the first change; nothing here throws KvError
 * except what `Evaluation` has checked before.
 */

import type { LeaseId } from "../../../base/ids.ts";
import type { Steps } from "../../../base/steps.ts";
import { headerOf } from "../header.ts";
import { intervalOf } from "../interval.ts";
import type { LeaseTable } from "../lease/lease-table.ts";
import type { StoreWrite } from "../storage.ts";
import { isPath } from "../v2/paths.ts";
import type * as wire from "../wire/messages.ts";
import { keyName, PutView } from "../wire/put-view.ts";
import { latest } from "./key-index.ts";
import type { Keyspace } from "./keyspace.ts";
import { memoryOf } from "./recent.ts";
import { Deletion, type NewChange, Put, type V2Mark } from "./record.ts";
import type { NewRevision } from "./revision-rows.ts";

const noChanges: NewChange[] = [];
const skippedResponse: wire.PutResponse = Object.freeze({ header: undefined, prev_kv: undefined });

export class Revision implements NewRevision {
  readonly main: number;
  /** This field and the next two are changed by this class only. */
  changes: NewChange[] = noChanges;
  /** v2's index of the last change that it shows (v2/tree.ts). */
  eventIndex: number;
  bytes = 0;
  private readonly keyspace: Keyspace;
  private readonly leases: LeaseTable;
  private readonly skipsResponse: boolean;

  /** `skipsResponse`: the responses will not be used, so they lack previous key-values, and those of puts are empty. */
  constructor(modules: { keyspace: Keyspace; leases: LeaseTable }, skipsResponse = false) {
    this.skipsResponse = skipsResponse;
    this.keyspace = modules.keyspace;
    this.leases = modules.leases;
    this.main = this.keyspace.newest + 1;
    this.eventIndex = this.keyspace.newestEventIndex;
    this.keyspace.open(this);
  }

  /** What the header of an answer given now says. */
  get revision(): number {
    return this.changes.length > 0 ? this.main : this.main - 1;
  }

  /** `mark` is what v2 has to say of it beyond a put; `name` is that of the key. */
  put(
    request: wire.PutRequest,
    mark: V2Mark | null = null,
    name: string = keyName(request),
  ): wire.PutResponse {
    const returnsPrevious = request.prev_kv && !this.skipsResponse;
    const previous = returnsPrevious || request.ignore_value ? this.live(name) : undefined;
    const put = new Put(name, this.main, this.changes.length, this.nextIndex(name), mark);
    if (request.ignore_value) put.setValue(previous!.value);
    else if (request instanceof PutView)
      put.setValue(request.buffer, request.valueStart, request.valueLength);
    else put.setValue(request.value);
    put.lease = request.ignore_lease ? this.leases.leaseOf(name) : request.lease;
    this.keyspace.index.put(name, put);
    this.add(put);
    this.leases.attach(name, put.lease as LeaseId | 0n);
    if (this.skipsResponse) return skippedResponse;
    return { header: headerOf(this.main), prev_kv: returnsPrevious ? previous : undefined };
  }

  *deleteSteps(request: wire.DeleteRangeRequest): Steps<wire.DeleteRangeResponse> {
    const { low, high } = intervalOf(request.key, request.range_end);
    const { index, keysPerStep } = this.keyspace;
    const pairs: wire.KeyValue[] = [];
    const before = this.changes.length;
    for (let from: string | null = low; from !== null; ) {
      const names: string[] = [];
      from = index.walkSome({ low: from, high }, latest, keysPerStep, ({ main, sub }, name) => {
        names.push(name);
        if (request.prev_kv && !this.skipsResponse) pairs.push(this.keyspace.read(main, sub).kv);
        return true;
      });
      this.delete(names, null);
      if (from !== null) yield;
    }
    return { header: headerOf(this.revision), deleted: this.changes.length - before, prev_kvs: pairs };
  }

  /** Deletes sorted keys, all of them live. */
  delete(names: readonly string[], mark: V2Mark | null): void {
    this.deleteKey(names, mark);
    for (const name of names) this.leases.attach(name, 0n);
  }

  /** The same for keys that went with their directory: v2 has one event for all of them. */
  deleteSilently(names: readonly string[]): void {
    this.keyspace.index.tombstones(names, { main: this.main, sub: this.changes.length });
    for (const name of names) {
      this.add(new Deletion(name, this.main, 0, null));
      this.leases.attach(name, 0n);
    }
  }

  /** Deletes all keys of a lease, given in order; the caller then removes the lease. */
  *deleteLeasedSteps(names: readonly string[], mark: V2Mark | null): Steps<void> {
    const { keysPerStep } = this.keyspace;
    for (let from = 0; from < names.length; from += keysPerStep) {
      const some = names.slice(from, from + keysPerStep);
      this.deleteKey(some, mark);
      for (const name of some) this.leases.deleted(name);
      yield;
    }
  }

  /** Ends the revision: appends its rows, or leaves no trace if nothing changed. */
  close(writes: StoreWrite[]): void {
    this.keyspace.close(this, writes);
  }

  private deleteKey(names: readonly string[], mark: V2Mark | null): void {
    this.keyspace.index.tombstones(names, { main: this.main, sub: this.changes.length });
    for (const name of names) this.add(new Deletion(name, this.main, this.nextIndex(name), mark));
  }

  /** Of a key that v2 does not see: 0. */
  private nextIndex(name: string): number {
    return isPath(name) ? ++this.eventIndex : 0;
  }

  private add(change: NewChange): void {
    // Most revisions have one change, and `push` on an empty array makes room for 17.
    if (this.changes === noChanges) this.changes = [change];
    else this.changes.push(change);
    this.bytes += memoryOf(change);
  }

  private live(name: string): wire.KeyValue | undefined {
    const at = this.keyspace.index.live(name);
    return at === null ? undefined : this.keyspace.read(at.main, at.sub).kv;
  }
}
