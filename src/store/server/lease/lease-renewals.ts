/**
 * Keepalives of one turn of the loop, asked of the leader together: one call, and one confirmation of the leadership, for all
 * that came meanwhile. Each caller gets its own TTL.
 */
import { KvError } from "../../state/errors.ts";
import { LeaseRenewals as Request, LeaseRenewed as Response } from "../../state/wire/messages.ts";

/** Leases in one call. */
const leasesPerCallMax = 1000;
/** Keepalives that wait for an answer. */
const waitingMax = 100_000;

/** The leases of one call, and their TTLs in the same order. */
interface Batch {
  readonly ids: bigint[];
  readonly ttls: Promise<readonly number[]>;
}

export class LeaseRenewals {
  readonly #ask: (body: Uint8Array) => Promise<Uint8Array>;
  /** The batch that is not sent yet. */
  #open: Batch | null = null;
  #count = 0;

  /** `ask` brings the body to the leader and its answer back, or rejects with KvError in time. */
  constructor(modules: { ask: (body: Uint8Array) => Promise<Uint8Array> }) {
    this.#ask = modules.ask;
  }

  /** Calls `respond` with the granted TTL in seconds, or 0 for a lease that is unknown or expired. Rejects with KvError. */
  renew<Result>(id: bigint, respond: (ttlSeconds: number) => Result): Promise<Result> {
    if (this.#count >= waitingMax) return Promise.reject(new KvError("kv.too-many-requests"));
    this.#count++;
    if (this.#open === null || this.#open.ids.length === leasesPerCallMax) {
      const ids: bigint[] = [];
      this.#open = { ids, ttls: this.#send(ids) };
    }
    const at = this.#open.ids.push(id) - 1;
    return this.#open.ttls.then((ttls) => respond(ttls[at] ?? 0));
  }

  /** `ids` grows until the end of this event-loop iteration. */
  async #send(ids: bigint[]): Promise<readonly number[]> {
    await new Promise((resolve) => setImmediate(resolve));
    if (this.#open?.ids === ids) this.#open = null;
    try {
      return Response.decode(await this.#ask(Request.encode({ IDs: ids }))).TTLs;
    } finally {
      this.#count -= ids.length;
    }
  }
}
