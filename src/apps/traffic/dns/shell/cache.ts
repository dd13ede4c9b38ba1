/** Caches forwarded responses, and lets equal queries share one exchange with the host's resolvers. */

import type { Clock } from "../../../../base/ports.ts";
import { cacheKeyOf, lifetimeOf, responseFor, withoutOptions } from "./cache-wire.ts";
import type { Forwarder, Upstream } from "./forwarder.ts";
import type { Query } from "./wire.ts";

export const cacheLimits = { bytes: 4 * 2 ** 20, waitingPerClient: 1024, waiting: 8192 } as const;

const entryOverhead = 400;
/**
 * A replica's resolver moves to its next server after a second, and Go also closes its socket. A slower result is
 * therefore kept, whatever its TTL, until the client has tried the other servers and comes back.
 */
const slowMs = 900;

interface Entry {
  /** Null for a failure. */
  readonly response: Buffer | null;
  readonly receivedAt: number;
  readonly expiresAt: number;
  readonly bytes: number;
}

interface CacheModules {
  readonly forwarder: Pick<Forwarder, "forward">;
  readonly clock: Pick<Clock, "now">;
}

export class ForwardCache {
  /** How long a replica's resolver waits for each of its three servers. */
  clientTimeoutMs = 1000;
  readonly #modules: CacheModules;
  /** The least recently used entry comes first. */
  readonly #entries = new Map<string, Entry>();
  readonly #pending = new Map<string, Promise<Buffer | null>>();
  readonly #waitingByClient = new Map<string, number>();
  #waiting = 0;
  #bytes = 0;

  constructor(modules: CacheModules) {
    this.#modules = modules;
  }

  /** As `Forwarder.forward`. */
  async forward(query: Query, client: string, own: readonly Upstream[] = []): Promise<Buffer | null> {
    const plain = withoutOptions(query);
    if (!plain || own.length > 0) return this.#modules.forwarder.forward(query, client, own);
    const key = cacheKeyOf(plain);
    const now = this.#modules.clock.now();
    const entry = this.#take(key);
    if (entry && now < entry.expiresAt) {
      this.#put(key, entry);
      return (
        entry.response && responseFor(query, entry.response, Math.floor((now - entry.receivedAt) / 1000))
      );
    }
    const pending = this.#pending.get(key);
    const response = await (pending ? this.#wait(pending, client) : this.#fetch(key, plain, client));
    return response ? responseFor(query, response, 0) : null;
  }

  /** Responses to the queries in progress will not be cached either. */
  clear(): void {
    this.#entries.clear();
    this.#pending.clear();
    this.#bytes = 0;
  }

  async #fetch(key: string, query: Query, client: string): Promise<Buffer | null> {
    const { forwarder, clock } = this.#modules;
    const sentAt = clock.now();
    const pending = forwarder.forward(query, client);
    this.#pending.set(key, pending);
    const response = await pending;
    if (this.#pending.get(key) !== pending) return response;
    this.#pending.delete(key);
    const receivedAt = clock.now();
    const retryMs = receivedAt - sentAt >= slowMs ? 3 * this.clientTimeoutMs : 0;
    const keepMs = Math.max(retryMs, response ? 1000 * lifetimeOf(query, response) : 0);
    if (keepMs > 0)
      this.#put(key, {
        // A copy, because a small Buffer would keep its whole pool alive.
        response: response && Buffer.alloc(response.length, response),
        receivedAt,
        expiresAt: receivedAt + keepMs,
        bytes: key.length + (response?.length ?? 0) + entryOverhead,
      });
    return response;
  }

  async #wait(pending: Promise<Buffer | null>, client: string): Promise<Buffer | null> {
    const own = this.#waitingByClient.get(client) ?? 0;
    if (own >= cacheLimits.waitingPerClient || this.#waiting >= cacheLimits.waiting) return null;
    this.#waitingByClient.set(client, own + 1);
    this.#waiting++;
    const response = await pending;
    this.#waiting--;
    const left = this.#waitingByClient.get(client)! - 1;
    if (left > 0) this.#waitingByClient.set(client, left);
    else this.#waitingByClient.delete(client);
    return response;
  }

  #take(key: string): Entry | undefined {
    const entry = this.#entries.get(key);
    this.#entries.delete(key);
    this.#bytes -= entry?.bytes ?? 0;
    return entry;
  }

  #put(key: string, entry: Entry): void {
    this.#entries.set(key, entry);
    this.#bytes += entry.bytes;
    while (this.#bytes > cacheLimits.bytes) this.#take(this.#entries.keys().next().value!);
  }
}
