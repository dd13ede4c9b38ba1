/**
 * A watcher that survives everything: when its stream ends, falls silent or is given up on purpose, it opens another one, wherever
 * its client turns to then, from the revision after the last that it knows to be whole (etcd.md section 20, "Resumable").
 */
import { utf8 } from "../../src/base/bytes.ts";
import type { WatchResponse, WatchStream } from "../../src/store/state/kv.ts";
import type { WatchEvent } from "../checker/watch-log.ts";
import type { Session } from "./session.ts";
import { pairOf } from "./wire-call.ts";

export interface WatcherOptions {
  readonly key: string;
  readonly end: string;
  /** Revision to begin with; 0: from now. */
  readonly start: number;
  /** Chance to give the stream up at each look, for no reason. Default 0. */
  readonly restless?: number;
}

export class Watcher {
  readonly options: WatcherOptions;
  readonly #session: Session;
  readonly #note: ReturnType<Session["recorder"]["watch"]>;
  #stream: WatchStream | null = null;
  #kv: unknown = null;
  /** Distinguishes the streams: what comes late from one that was given up is not heard. */
  #generation = 0;
  #next: number;
  #heardMs = 0;
  #asked = false;
  #ended = false;

  constructor(options: WatcherOptions, session: Session) {
    this.options = options;
    this.#session = session;
    this.#next = options.start;
    this.#note = session.recorder.watch(session.options.name, options.key, options.end);
    void this.#keep();
  }

  /** Everything up to this revision has been delivered. */
  get seen(): number {
    return this.#next - 1;
  }

  close(): void {
    this.#ended = true;
    this.#lose();
  }

  async #keep(): Promise<void> {
    const { watchSilenceMs } = this.#session.options;
    while (!this.#ended && !this.#session.abandoned) {
      this.#look();
      await this.#session.pause(watchSilenceMs / 4);
    }
    this.close();
  }

  #look(): void {
    const { clock, random, options } = this.#session;
    const silentMs = clock.now() - this.#heardMs;
    const fickle = !this.#session.stopped && random.chance(this.options.restless ?? 0);
    if (this.#stream && (fickle || this.#kv !== this.#session.kv() || silentMs > options.watchSilenceMs)) {
      this.#lose();
    }
    if (this.#stream === null) this.#open();
    else if (!this.#asked || silentMs > options.watchSilenceMs / 2) {
      this.#asked = true;
      this.#stream.requestProgress();
    }
  }

  #lose(): void {
    if (this.#stream === null) return;
    const stream = this.#stream;
    this.#stream = null;
    this.#generation++;
    this.#note({ type: "lost" });
    stream.close();
  }

  #open(): void {
    const kv = this.#session.kv();
    if (kv === null) return;
    const generation = ++this.#generation;
    this.#kv = kv;
    this.#asked = false;
    this.#heardMs = this.#session.clock.now();
    this.#note({ type: "open", start: this.#next });
    const stream = kv.openWatch({
      deliver: (response) => {
        if (generation === this.#generation) this.#hear(response);
        return true;
      },
      closed: () => {
        if (generation === this.#generation) this.#lose();
      },
    });
    this.#stream = stream;
    stream.create({
      key: utf8.encode(this.options.key),
      range_end: utf8.encode(this.options.end),
      start_revision: Math.max(0, this.#next),
      progress_notify: true,
      prev_kv: true,
    });
  }

  #hear(response: WatchResponse): void {
    this.#heardMs = this.#session.clock.now();
    this.#asked = false;
    const revision = response.header?.revision ?? 0;
    if (response.canceled) {
      const compacted = response.compact_revision;
      this.#note({ type: "canceled", compacted });
      this.#next = Math.max(this.#next, compacted);
      this.#lose();
    } else if (response.created) {
      this.#note({ type: "created", revision });
      if (this.#next === 0) this.#next = revision + 1;
    } else if (response.events.length > 0) {
      const events = response.events.map(eventOf);
      this.#note({ type: "events", revision, events });
      this.#next = Math.max(this.#next, events.at(-1)!.pair.mod + 1);
    } else {
      this.#note({ type: "progress", revision });
      this.#next = Math.max(this.#next, revision + 1);
    }
  }
}

function eventOf(event: WatchResponse["events"][number]): WatchEvent {
  return {
    type: event.type === 0 ? "put" : "delete",
    pair: pairOf(event.kv!),
    previous: event.prev_kv ? pairOf(event.prev_kv) : null,
  };
}
