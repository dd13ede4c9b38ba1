/** The timeline in the store. Any server adds entries, after the fact and in the background, so that no command waits or fails for one. */
import { utf8 } from "../../../../base/bytes.ts";
import { unlessAgentError } from "../../../../base/errors.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { SharedRun } from "../../../../base/shared-run.ts";
import { sleep } from "../../../../base/sleep.ts";
import { TaskLoop } from "../../../../base/task-loop.ts";
import type { Init, KvClient, RequestOp } from "../../../../store/state/kv.ts";
import type { KeyValue, RangeRequest } from "../../../../store/state/wire/messages.ts";
import { remove } from "../../../../units/core/registry-writes.ts";
import {
  entryId,
  expiredKeys,
  firstKeyAt,
  pairsOf,
  parseEntries,
  type TimelineEntry,
  timelinePrefix,
  timelineWrites,
} from "../core/entries.ts";

export interface TimelineModules {
  readonly kv: Pick<KvClient, "range" | "txn">;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

export interface Selection {
  readonly since?: number;
  /** Revisions of the store. */
  readonly after?: number;
  readonly through?: number;
  readonly isLinearizable?: boolean;
}

/** While the store rejects writes, further entries are dropped. */
const queuedMax = 2000;
const batchSize = 100;
const pageSize = 500;
const pruneEvery = { entries: 200, ms: 3_600_000 } as const;
const settleMs = 1000;
const retryMs = { first: 1000, max: 10_000 } as const;
const rangeEnd = utf8.encode(`${timelinePrefix.slice(0, -1)}0`);

export class TimelineStore {
  readonly #writerId: string;
  readonly #modules: TimelineModules;
  /** A repeated write has the same keys, so one with an unknown outcome makes no duplicate. */
  readonly #queue: { readonly key: string; readonly value: string }[] = [];
  readonly #writes = new SharedRun(() => this.#write());
  #loop: TaskLoop | null = null;
  /** Clients read the whole timeline one at a time, which bounds the memory. */
  #scans: Promise<void> = Promise.resolve();
  #added = 0;
  #pruned = { added: 0, at: Number.NEGATIVE_INFINITY };
  #revision = 0;

  /** `writerId` differs from that of every other process. */
  constructor(writerId: string, modules: TimelineModules) {
    this.#writerId = writerId;
    this.#modules = modules;
  }

  add(entries: readonly TimelineEntry[]): void {
    if (entries.length === 0) return;
    for (const pair of pairsOf(entries, this.#modules.clock.wallMs(), () => this.#nextId())) {
      if (this.#queue.length < queuedMax) this.#queue.push(pair);
      else this.#modules.logger.warn({ event: pair.value }, "dropped an entry of the timeline");
    }
    this.start();
    this.#loop!.wake();
  }

  /** For a caller that stores the entries together with the change that they describe. */
  writesOf(entries: readonly TimelineEntry[]): Init<RequestOp>[] {
    return timelineWrites(pairsOf(entries, this.#modules.clock.wallMs(), () => this.#nextId()));
  }

  /** Call it when entries have been stored without `add`. */
  written(): void {
    this.start();
    if (++this.#added - this.#pruned.added >= pruneEvery.entries) this.#loop!.wake();
  }

  #nextId(): string {
    return entryId(this.#writerId, ++this.#added);
  }

  /** From now on, this agent also deletes expired entries. */
  start(): void {
    const step = async (): Promise<number> => {
      await this.#writes.run();
      await this.#prune();
      return pruneEvery.ms;
    };
    this.#loop ??= new TaskLoop({ action: "update the timeline", retryMs, step }, this.#modules);
  }

  /** Waits briefly for the queued entries, and returns the revision of this agent's last write. Never rejects. */
  async settle(): Promise<number> {
    if (this.#queue.length === 0) return this.#revision;
    const written = unlessAgentError(this.#writes.run());
    await Promise.race([written, sleep(this.#modules.clock, settleMs)]);
    return this.#revision;
  }

  /** In the order in which they were written. By default it needs no quorum. Rejects with KvError. */
  read(selection: Selection, accepts: (entry: TimelineEntry) => boolean): Promise<TimelineEntry[]> {
    if (selection.after || selection.isLinearizable) return this.#read(selection, accepts);
    const result = this.#scans.then(() => this.#read(selection, accepts));
    this.#scans = Promise.allSettled([result]).then(() => {});
    return result;
  }

  async #read(
    { since = 0, after = 0, through = 0, isLinearizable = false }: Selection,
    accepts: (entry: TimelineEntry) => boolean,
  ): Promise<TimelineEntry[]> {
    const found: { entry: TimelineEntry; revision: number }[] = [];
    const options = {
      min_mod_revision: after && after + 1,
      max_mod_revision: through,
      serializable: !isLinearizable,
    };
    for await (const { value, mod_revision: revision } of this.#pairs(firstKeyAt(since), options)) {
      for (const entry of parseEntries(utf8.decode(value)))
        if (entry.time >= since && accepts(entry)) found.push({ entry, revision });
    }
    return found.sort((a, b) => a.revision - b.revision).map(({ entry }) => entry);
  }

  async *#pairs(firstKey: string, options: Init<RangeRequest>): AsyncGenerator<KeyValue> {
    const { kv, signal } = this.#modules;
    for (let key: Uint8Array = utf8.encode(firstKey); ; ) {
      const { kvs, more } = await kv.range(
        { ...options, key, range_end: rangeEnd, limit: pageSize },
        { signal },
      );
      yield* kvs;
      if (!more || kvs.length === 0) return;
      key = Uint8Array.of(...kvs.at(-1)!.key, 0);
    }
  }

  async #write(): Promise<void> {
    const { kv, signal } = this.#modules;
    while (this.#queue.length > 0) {
      const batch = this.#queue.slice(0, batchSize);
      const success = timelineWrites(batch);
      this.#revision = (await kv.txn({ success }, { signal })).header!.revision;
      this.#queue.splice(0, batch.length);
    }
  }

  async #prune(): Promise<void> {
    const { kv, clock, signal } = this.#modules;
    const [added, at] = [this.#added, clock.now()];
    if (added - this.#pruned.added < pruneEvery.entries && at - this.#pruned.at < pruneEvery.ms) return;
    const keys: string[] = [];
    for await (const { key } of this.#pairs(timelinePrefix, { keys_only: true })) keys.push(utf8.decode(key));
    const expired = expiredKeys(keys, clock.wallMs());
    while (expired.length > 0)
      await kv.txn({ success: expired.splice(0, batchSize).map((key) => remove(key)) }, { signal });
    this.#pruned = { added, at };
  }
}
