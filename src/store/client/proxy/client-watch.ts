/** The watch stream of one client of a proxy: its watchers by their ids, and what waits while it takes no more. */

import type { EncodedEvents, Init, KvError, WatchResponse, WatchSink, WatchStream } from "../../state/kv.ts";
import {
  WatchResponse as Response,
  type ResponseHeader,
  type WatchCreateRequest,
} from "../../state/wire/messages.ts";

/** A watcher of a client. */
export interface SharedWatcher {
  readonly client: ClientWatch;
  readonly id: number;
  readonly request: Init<WatchCreateRequest>;
  /** Events before this revision are not for it, or have been shown; 0 until it is created. */
  next: number;
  /** Null while its client takes nothing. */
  source: Source | null;
  /** Its client has heard that it was created. */
  announced: boolean;
  /** Its client wants to end it, before it was created. */
  canceling: boolean;
}

const duplicateId = "mvcc: duplicate watch ID provided on the WatchStream";

export class ClientWatch implements WatchStream {
  readonly #sink: WatchSink;
  readonly #shared: WatchSharing;
  readonly #watchers = new Map<number, SharedWatcher>();
  /** Creations in their order, in which they are answered; null for one that is refused here. */
  readonly #creating: (SharedWatcher | null)[] = [];
  /** Answers, and the rest of a response in pieces, while the sink says "wait". */
  readonly #waiting: WatchResponse[] = [];
  #paused = false;
  #closed = false;
  #progressWanted = false;
  #nextId = 0;

  constructor({ sink, shared }: { readonly sink: WatchSink; readonly shared: WatchSharing }) {
    this.#sink = sink;
    this.#shared = shared;
  }

  create(request: Init<WatchCreateRequest>): void {
    if (this.#closed) return;
    const id = request.watch_id || this.#freeId();
    if (this.#watchers.has(id)) {
      this.#creating.push(null);
      queueMicrotask(() => this.#refuse());
      return;
    }
    const next = request.start_revision ?? 0;
    const state = { source: null, announced: false, canceling: false };
    const watcher: SharedWatcher = { client: this, id, request, next, ...state };
    this.#watchers.set(id, watcher);
    this.#creating.push(watcher);
    this.#shared.attach(watcher);
  }

  cancel(watchId: number): void {
    const watcher = this.#watchers.get(watchId);
    if (watcher === undefined || this.#closed) return;
    if (!watcher.announced) {
      watcher.canceling = true;
      return;
    }
    this.#watchers.delete(watchId);
    this.#shared.detach(watcher);
    queueMicrotask(() => this.#answer({ watch_id: watchId, canceled: true }));
  }

  requestProgress(): void {
    if (this.#closed) return;
    this.#progressWanted = true;
    this.#shared.requestProgress();
  }

  resume(): void {
    if (this.#closed || !this.#paused) return;
    this.#paused = false;
    while (!this.#paused && this.#waiting.length > 0) this.#send(this.#waiting.shift()!);
    if (this.#paused) return;
    for (const watcher of this.#watchers.values()) if (watcher.source === null) this.#shared.attach(watcher);
    if (this.#progressWanted) this.#shared.requestProgress();
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    for (const watcher of this.#watchers.values()) this.#shared.detach(watcher);
    this.#shared.left(this);
  }

  // What the shared watches tell.

  created(watcher: SharedWatcher, { header }: WatchResponse): void {
    if (watcher.announced) return;
    watcher.announced = true;
    this.#creating.shift();
    this.#deliver(Response.create({ header, watch_id: watcher.id, created: true }));
    this.#refuse();
    if (watcher.canceling) this.cancel(watcher.id);
  }

  refused(watcher: SharedWatcher, response: WatchResponse): void {
    this.#watchers.delete(watcher.id);
    if (watcher.announced) {
      this.#deliver({ ...response, created: false, watch_id: watcher.id });
      return;
    }
    this.#creating.shift();
    // A refused creation uses no id.
    if (!watcher.request.watch_id && watcher.id === this.#nextId - 1) this.#nextId = watcher.id;
    this.#deliver(response);
    this.#refuse();
  }

  canceled(watcher: SharedWatcher, response: WatchResponse): void {
    this.#watchers.delete(watcher.id);
    this.#deliver({ ...response, watch_id: watcher.id });
  }

  /** Whether the client can be shown more; the rest of a response of which it has a piece belongs to that. */
  takes({ source }: SharedWatcher): boolean {
    return !this.#paused || source?.inPieces === true;
  }

  show(watcher: SharedWatcher, response: WatchResponse, events: EncodedEvents | undefined): void {
    this.#deliver({ ...response, watch_id: watcher.id }, events);
  }

  /** It holds for this client only if all its watchers were part of it. */
  progressed(response: WatchResponse): void {
    const isWhole = [...this.#watchers.values()].every((watcher) => watcher.source !== null);
    if (!this.#progressWanted || this.#paused || !isWhole) return;
    this.#progressWanted = false;
    this.#deliver(response);
  }

  ended(error: KvError | null): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#sink.closed(error);
  }

  /** Answers the creations that are refused here and whose turn it is. */
  #refuse(): void {
    while (this.#creating[0] === null) {
      this.#creating.shift();
      this.#answer({ watch_id: -1, created: true, canceled: true, cancel_reason: duplicateId });
    }
  }

  #answer(init: Partial<WatchResponse>): void {
    this.#deliver(Response.create({ header: this.#shared.header, ...init }));
  }

  #deliver(response: WatchResponse, events?: EncodedEvents): void {
    if (this.#paused) this.#waiting.push(response);
    else this.#send(response, events);
  }

  #send(response: WatchResponse, events?: EncodedEvents): void {
    if (!this.#closed && !this.#sink.deliver(response, events)) this.#paused = true;
  }

  #freeId(): number {
    while (this.#watchers.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }
}

/** A watcher in the store. */
export interface Source {
  /** What all its watchers have asked for. */
  readonly kind: string;
  /** Null until the store has created it. */
  id: number | null;
  /** Events before this revision have been shown; 0 until it is created. */
  next: number;
  /** The last response was a piece of one that goes on. */
  inPieces: boolean;
  readonly watchers: Set<SharedWatcher>;
}

/** What a client's stream needs from the set of shared watchers (shared-watches.ts). */
interface WatchSharing {
  readonly header: ResponseHeader | undefined;
  attach(watcher: SharedWatcher): void;
  detach(watcher: SharedWatcher): void;
  requestProgress(): void;
  left(client: ClientWatch): void;
}
