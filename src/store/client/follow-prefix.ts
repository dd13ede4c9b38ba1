/**
 * List, then watch: reads all keys under a prefix and watches them from the next revision. It lists again if the store has compacted
 * the missed revisions or was restored from a backup. The follower sees a reset, then each revision once and in order. While the store
 * is unreachable, the follower's view does not change.
 */

import { backoffMs } from "../../base/backoff.ts";
import { prefixEnd, utf8 } from "../../base/bytes.ts";
import { messageOf } from "../../base/errors.ts";
import { Instant } from "../../base/ids.ts";
import type { Clock, Logger, Timer } from "../../base/ports.ts";
import type { Event, KeyValue, KvClient, WatchStream } from "../state/kv.ts";
import { EventType, type WatchResponse } from "../state/wire/messages.ts";

export interface Follower {
  /** All keys as of `revision`; replaces the previous state. The watch starts when this resolves. */
  reset(pairs: readonly KeyValue[], revision: number, clusterId: bigint): Promise<void> | void;
  /** The events of one or more whole revisions, in order; the last one is `revision`. */
  change(events: readonly Event[], revision: number): void;
  /** The list failed and will be retried. */
  failed(error: unknown): void;
}

export interface FollowOptions {
  readonly prefix: string;
  /** After an interrupted watch: resume it at the next revision, or list again. Resuming suits a prefix with many keys. */
  readonly recovery: "resume" | "list";
  /** The delay before a retry doubles from `first` up to `max`. */
  readonly backoffMs: { readonly first: number; readonly max: number };
}

export interface FollowModules {
  readonly kv: KvClient;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly follower: Follower;
}

/** Starts following, and retries every failure until closed. */
export function followPrefix(options: FollowOptions, modules: FollowModules): { close(): void } {
  const following = new Following(options, modules);
  following.list();
  return following;
}

class Following {
  readonly #options: FollowOptions;
  readonly #range: { readonly key: Uint8Array; readonly range_end: Uint8Array };
  readonly #modules: FollowModules;
  readonly #abort = new AbortController();
  #revision = 0;
  #clusterId = 0n;
  #stream: WatchStream | null = null;
  #timer: Timer | null = null;
  #failures = 0;

  constructor(options: FollowOptions, modules: FollowModules) {
    const key = utf8.encode(options.prefix);
    this.#options = options;
    this.#range = { key, range_end: prefixEnd(key) };
    this.#modules = modules;
  }

  close(): void {
    this.#abort.abort();
    this.#timer?.cancel();
    this.#closeStream();
  }

  list(): void {
    this.#list().catch((error: unknown) => {
      if (this.#abort.signal.aborted) return;
      this.#modules.follower.failed(error);
      this.#listLater(error);
    });
  }

  async #list(): Promise<void> {
    const { kv, follower } = this.#modules;
    const { signal } = this.#abort;
    const { kvs, header } = await kv.range({ ...this.#range }, { signal });
    if (signal.aborted) return;
    this.#revision = header?.revision ?? 0;
    this.#clusterId = header?.cluster_id ?? 0n;
    await follower.reset(kvs, this.#revision, this.#clusterId);
    if (this.#options.recovery === "list") this.#failures = 0;
    if (!signal.aborted) this.#watch();
  }

  #watch(): void {
    const resumes = this.#options.recovery === "resume";
    // Late callbacks of a previous stream are ignored.
    const stream: WatchStream = this.#modules.kv.openWatch({
      deliver: (response) => {
        if (this.#stream === stream) this.#deliver(response);
        return true;
      },
      resumed: (header) => {
        if (this.#stream !== stream) return;
        if (!resumes) this.#listLater("the connection was lost");
        else if (this.#isOtherCluster(header) || (header?.revision ?? 0) < this.#revision) this.#restored();
      },
      closed: (error) => {
        if (this.#stream !== stream) return;
        this.#stream = null;
        this.#retry(error ?? "the store stopped", () => (resumes ? this.#watch() : this.list()));
      },
    });
    this.#stream = stream;
    stream.create({ ...this.#range, start_revision: this.#revision + 1 });
  }

  #deliver(response: WatchResponse): void {
    if (response.canceled) this.#canceled(response);
    else if (this.#isOtherCluster(response.header)) this.#restored();
    else {
      this.#failures = 0;
      if (response.events.length === 0) return;
      this.#revision = response.events.at(-1)!.kv!.mod_revision;
      this.#modules.follower.change(response.events, this.#revision);
    }
  }

  /** The reason is only text. If it is a missing permission, the list fails with the error code. */
  #canceled({ compact_revision, cancel_reason }: WatchResponse): void {
    if (compact_revision > 0 && this.#options.recovery === "resume") {
      this.#closeStream();
      this.list();
    } else this.#listLater(cancel_reason || `compacted at ${compact_revision}`);
  }

  /** A proxy may respond to a create request itself, without a cluster ID. */
  #isOtherCluster(header: WatchResponse["header"]): boolean {
    return header !== undefined && header.cluster_id !== 0n && header.cluster_id !== this.#clusterId;
  }

  /** A restored store reuses revisions for other changes. A lagging member looks the same, and costs one needless list. */
  #restored(): void {
    this.#modules.logger.info(
      { revision: this.#revision },
      `the store has a different cluster ID or an earlier revision; listing ${this.#options.prefix} again`,
    );
    this.#listLater("the store may have been restored");
  }

  #listLater(reason: unknown): void {
    this.#closeStream();
    this.#retry(reason, () => this.list());
  }

  #closeStream(): void {
    const stream = this.#stream;
    this.#stream = null;
    stream?.close();
  }

  #retry(reason: unknown, attempt: () => void): void {
    if (this.#abort.signal.aborted) return;
    const { clock, logger } = this.#modules;
    const { prefix } = this.#options;
    const waitMs = backoffMs(this.#options.backoffMs, ++this.#failures);
    logger.debug({ problem: messageOf(reason), waitMs }, `list or watch of ${prefix} failed; retrying`);
    this.#timer = clock.at(Instant(clock.now() + waitMs), attempt);
  }
}

/** True if the event deletes its key. */
export function isDelete(event: Event): boolean {
  return event.type === EventType.DELETE;
}
