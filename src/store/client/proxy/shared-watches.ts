/**
 * The watch streams of many clients over one stream to the store, where watchers of the same keys become one.
 *
 * Each watcher begins with a source of its own, a watcher in the store, so that it starts exactly where its client said. A source that
 * stands nowhere before another of its kind gives its watchers away to that one, and ends:
 *
 *     source 1, next 7: ann, bob     source 2, next 9: eve     ->     source 1: ann, bob, eve (shown nothing before 9)
 *
 * A client that takes no more leaves its sources with the next event, and begins with new ones where it was when it goes on: nobody waits
 * for it, and nothing is kept for it here.
 */

import { assert } from "../../../base/assert.ts";
import type {
  EncodedEvents,
  Event,
  Init,
  KvError,
  WatchResponse,
  WatchSink,
  WatchStream,
} from "../../state/kv.ts";
import {
  WatchResponse as Response,
  type ResponseHeader,
  type WatchCreateRequest,
} from "../../state/wire/messages.ts";
import type { Source } from "./client-watch.ts";
import { ClientWatch, type SharedWatcher } from "./client-watch.ts";

export interface SharedWatchesModules {
  readonly openStore: (sink: WatchSink) => WatchStream;
  /** Nobody watches any more; not to be used again. */
  readonly unused: () => void;
}

export class SharedWatches {
  readonly #modules: SharedWatchesModules;
  readonly #store: WatchStream;
  readonly #clients = new Set<ClientWatch>();
  /** In the order of their creation, in which the store answers. */
  readonly #creating: Source[] = [];
  readonly #sources = new Map<number, Source>();
  readonly #kinds = new Map<string, Set<Source>>();
  /** Of the last answer that had one: for those that are given here. */
  header: ResponseHeader | undefined;

  constructor(modules: SharedWatchesModules) {
    this.#modules = modules;
    this.#store = modules.openStore({
      deliver: (response) => {
        this.#receive(response);
        return true;
      },
      closed: (error) => this.#closed(error),
    });
  }

  get storeWatchers(): number {
    return this.#sources.size + this.#creating.length;
  }

  open(sink: WatchSink): WatchStream {
    const client = new ClientWatch({ sink, shared: this });
    this.#clients.add(client);
    return client;
  }

  /** Gives the watcher a source of its own, from where it stands. */
  attach(watcher: SharedWatcher): void {
    const { request, next } = watcher;
    const source: Source = {
      kind: kindOf(request),
      id: null,
      next,
      inPieces: false,
      watchers: new Set([watcher]),
    };
    watcher.source = source;
    this.#creating.push(source);
    this.#store.create({ ...request, watch_id: 0, start_revision: next });
  }

  detach(watcher: SharedWatcher): void {
    const { source } = watcher;
    watcher.source = null;
    source?.watchers.delete(watcher);
    if (source?.watchers.size === 0) this.#end(source);
  }

  requestProgress(): void {
    this.#store.requestProgress();
  }

  left(client: ClientWatch): void {
    this.#clients.delete(client);
    if (this.#clients.size > 0) return;
    this.#store.close();
    this.#modules.unused();
  }

  #receive(response: WatchResponse): void {
    if (response.header?.revision) this.header = response.header;
    const source = this.#sources.get(response.watch_id);
    if (response.created) this.#created(response);
    else if (response.watch_id === -1) this.#progressed(response);
    else if (source && response.canceled) this.#canceled(source, response);
    else if (source) this.#show(source, response);
  }

  #created(response: WatchResponse): void {
    const source = this.#creating.shift();
    assert(source !== undefined, "each watch creation must get exactly one response");
    if (response.canceled) {
      for (const watcher of source.watchers) watcher.client.refused(watcher, response);
      return;
    }
    source.id = response.watch_id;
    source.next ||= (response.header?.revision ?? 0) + 1;
    this.#sources.set(response.watch_id, source);
    const kind = this.#kinds.get(source.kind);
    if (kind) kind.add(source);
    else this.#kinds.set(source.kind, new Set([source]));
    for (const watcher of [...source.watchers]) {
      watcher.next ||= source.next;
      watcher.client.created(watcher, response);
    }
    if (source.watchers.size === 0) this.#end(source);
    else this.#join(source);
  }

  /** Everything up to the answer's revision has been shown, by all sources. */
  #progressed(response: WatchResponse): void {
    for (const source of this.#sources.values()) advance(source, (response.header?.revision ?? 0) + 1);
    for (const client of [...this.#clients]) client.progressed(response);
  }

  #canceled(source: Source, response: WatchResponse): void {
    this.#forget(source);
    for (const watcher of source.watchers) {
      watcher.source = null;
      // The source stood before it, perhaps; the store still has what the watcher wants.
      const isAhead = response.compact_revision > 0 && watcher.next >= response.compact_revision;
      if (isAhead && source.next < watcher.next) this.attach(watcher);
      else watcher.client.canceled(watcher, response);
    }
  }

  #show(source: Source, response: WatchResponse): void {
    const { events, fragment } = response;
    const all = new SharedEvents(events);
    for (const watcher of [...source.watchers]) {
      if (!watcher.client.takes(watcher)) {
        this.detach(watcher);
        continue;
      }
      const isBehind = watcher.next > source.next;
      const own = isBehind ? events.filter((event) => revisionOf(event) >= watcher.next) : events;
      const isNews = events.length === 0 ? !isBehind : own.length > 0;
      if (isNews)
        watcher.client.show(
          watcher,
          { ...response, events: own },
          own.length === events.length ? all : undefined,
        );
    }
    source.inPieces = fragment;
    if (fragment || source.id === null) return;
    const last = events.at(-1);
    advance(source, (last ? revisionOf(last) : (response.header?.revision ?? 0)) + 1);
    this.#join(source);
  }

  /** Gives the watchers of `source` to another of its kind that has shown no more than it. */
  #join(source: Source): void {
    const kind = this.#kinds.get(source.kind);
    if (kind === undefined || kind.size < 2 || source.inPieces) return;
    for (const other of kind) {
      if (other === source || other.inPieces || other.next > source.next) continue;
      for (const watcher of source.watchers) {
        watcher.source = other;
        other.watchers.add(watcher);
      }
      source.watchers.clear();
      this.#end(source);
      return;
    }
  }

  /** Nobody wants it any more. One that is being created is ended when it is. */
  #end(source: Source): void {
    if (source.id === null || !this.#sources.has(source.id)) return;
    this.#forget(source);
    this.#store.cancel(source.id);
  }

  #forget(source: Source): void {
    this.#sources.delete(source.id!);
    const kind = this.#kinds.get(source.kind);
    kind?.delete(source);
    if (kind?.size === 0) this.#kinds.delete(source.kind);
  }

  #closed(error: KvError | null): void {
    this.#modules.unused();
    const clients = [...this.#clients];
    this.#clients.clear();
    for (const client of clients) client.ended(error);
  }
}

/** The source has shown all before `next`. */
function advance(source: Source, next: number): void {
  source.next = Math.max(source.next, next);
  for (const watcher of source.watchers) watcher.next = Math.max(watcher.next, next);
}

function revisionOf(event: Event): number {
  return event.kv?.mod_revision ?? 0;
}

function kindOf({
  key,
  range_end,
  filters = [],
  prev_kv,
  progress_notify,
  fragment,
}: Init<WatchCreateRequest>): string {
  const texts = [key, range_end].map((bytes) => (bytes ? Buffer.from(bytes).toString("latin1") : ""));
  return JSON.stringify([...texts, [...filters].sort(), !!prev_kv, !!progress_notify, !!fragment]);
}

/** The events of a response, encoded once for all who get them. */
class SharedEvents implements EncodedEvents {
  readonly #events: Event[];
  #encoded: readonly Uint8Array[] | null = null;

  constructor(events: Event[]) {
    this.#events = events;
  }

  get encoded(): readonly Uint8Array[] {
    this.#encoded ??= [Response.encode({ events: this.#events })];
    return this.#encoded;
  }
}
