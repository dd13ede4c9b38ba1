/**
 * The events of one revision as watchers get them. An event is made once and shared by all watchers of its kind; previous
 * pairs are looked up only if somebody asked for them.
 */

import type { Steps } from "../../../base/steps.ts";
import type { Keyspace } from "../mvcc/keyspace.ts";
import type { Change } from "../mvcc/record.ts";
import { EventType, type KeyValue } from "../wire/messages.ts";
import { SharedEvent } from "./event-batch.ts";

export class RevisionEvents {
  readonly main: number;
  /** In order; none before it is whole. */
  changes: readonly Change[];
  /** The size of the events that were made so far, about. */
  eventBytes = 0;
  /** Null once it is whole. */
  #reading: Steps<readonly Change[]> | null = null;
  readonly #keyspace: Keyspace;
  readonly #plain: SharedEvent[] = [];
  readonly #withPrevious: SharedEvent[] = [];

  constructor(main: number, modules: { keyspace: Keyspace }) {
    this.main = main;
    this.#keyspace = modules.keyspace;
    const remembered = modules.keyspace.remembered(main);
    this.changes = remembered ?? [];
    if (remembered === undefined) this.#reading = modules.keyspace.changeSteps(main);
  }

  get isWhole(): boolean {
    return this.#reading === null;
  }

  /** Reads some of the changes, unless they were in memory. Whether it is whole. */
  readOn(): boolean {
    if (this.#reading === null) return true;
    const { done, value } = this.#reading.next();
    if (!done) return false;
    this.changes = value;
    this.#reading = null;
    return true;
  }

  /** Ends reading: compaction need not wait any more. Not to be used afterwards, unless it was whole. */
  letGo(): void {
    this.#reading?.return([]);
  }

  /** The event of the change at place `sub`. */
  event(sub: number, withPrevious: boolean): SharedEvent {
    const made = withPrevious ? this.#withPrevious : this.#plain;
    made[sub] ??= this.#make(this.changes[sub]!, withPrevious);
    return made[sub];
  }

  #make(change: Change, withPrevious: boolean): SharedEvent {
    const prev_kv = withPrevious ? this.#keyspace.before(change.name, this.main)?.kv : undefined;
    const { kv } = change;
    this.eventBytes += bytesOf(kv) + (prev_kv ? bytesOf(prev_kv) : 0);
    return new SharedEvent({ type: change.deleted ? EventType.DELETE : EventType.PUT, kv, prev_kv });
  }
}

/** With an allowance for its numbers and tags. */
function bytesOf({ key, value }: KeyValue): number {
  return key.length + value.length + 32;
}
