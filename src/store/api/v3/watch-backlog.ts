/**
 * How many creates and cancels of one watch stream wait for their answer, so that a client that sends very many at once is read
 * no faster than the store answers, instead of losing its stream (store/state/options.ts, watchAnswersPendingMax).
 */
import type { WatchRequest, WatchResponse } from "../../state/wire/messages.ts";

/** Reading stops at this many, and goes on at half of it. */
const awaitedMax = 1000;
/** What a watcher costs besides its keys, with its entry in the interval index. */
const watcherBytes = 800;

export class WatchBacklog {
  /** The memory of the watchers, including those not confirmed yet. */
  bytes = 0;
  /** The bytes of each watcher that is not confirmed yet, in order, and of the others by ID. */
  readonly #creates: number[] = [];
  readonly #live = new Map<number, number>();
  readonly #canceling = new Set<number>();
  #full = false;

  /** Whether nothing more is to be read now. */
  get full(): boolean {
    return this.#full;
  }

  requested({ create_request, cancel_request }: WatchRequest): void {
    if (create_request) {
      const bytes = watcherBytes + 3 * (create_request.key.length + create_request.range_end.length);
      this.#creates.push(bytes);
      this.bytes += bytes;
    } else if (cancel_request && this.#live.has(cancel_request.watch_id)) {
      // The store says nothing to the cancel of an id that it does not know.
      this.#canceling.add(cancel_request.watch_id);
    }
    if (this.#awaited >= awaitedMax) this.#full = true;
  }

  answered({ created, canceled, watch_id }: WatchResponse): void {
    if (created) {
      const bytes = this.#creates.shift() ?? 0;
      if (canceled) this.bytes -= bytes;
      else this.#live.set(watch_id, bytes);
    } else if (canceled) {
      this.bytes -= this.#live.get(watch_id) ?? 0;
      this.#live.delete(watch_id);
      this.#canceling.delete(watch_id);
    } else return;
    if (this.#awaited <= awaitedMax / 2) this.#full = false;
  }

  get #awaited(): number {
    return this.#creates.length + this.#canceling.size;
  }
}
