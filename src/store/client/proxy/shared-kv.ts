/**
 * A remote store for many clients: those who watch the same keys share a watcher there (shared-watches.ts), and keepalives of one
 * lease that come together are one. All else is passed on as it is.
 */

import {
  type Caller,
  type CallOptions,
  type Init,
  KvError,
  type WatchSink,
  type WatchStream,
} from "../../state/kv.ts";
import type { LeaseKeepAliveRequest, LeaseKeepAliveResponse } from "../../state/wire/messages.ts";
import { RemoteKv } from "../remote-kv.ts";
import { SharedWatches } from "./shared-watches.ts";

export class SharedKv extends RemoteKv {
  /** By caller and lease. */
  readonly #keepAlives = new Map<string, Promise<LeaseKeepAliveResponse>>();
  /** By caller: what one may see, another may not. */
  readonly #watches = new Map<string, SharedWatches>();

  /** Watchers that the store has for all clients. */
  get storeWatchers(): number {
    return [...this.#watches.values()].reduce((sum, watches) => sum + watches.storeWatchers, 0);
  }

  /** Who comes while one is under way gets its answer: the lease then lives a round trip less than by a keepalive of his own. */
  override async leaseKeepAlive(
    request: Init<LeaseKeepAliveRequest>,
    { caller, signal }: CallOptions = {},
  ): Promise<LeaseKeepAliveResponse> {
    const key = `${keyOf(caller)} ${request.ID}`;
    let answer = this.#keepAlives.get(key);
    if (answer === undefined) {
      answer = super.leaseKeepAlive(request, caller ? { caller } : {});
      this.#keepAlives.set(key, answer);
      const done = (): void => void this.#keepAlives.delete(key);
      answer.then(done, done);
    }
    if (signal === undefined) return answer;
    const gaveUp = Promise.withResolvers<never>();
    const aborted = (): void => gaveUp.reject(new KvError("kv.canceled"));
    signal.addEventListener("abort", aborted, { once: true });
    if (signal.aborted) aborted();
    return Promise.race([answer, gaveUp.promise]).finally(() => signal.removeEventListener("abort", aborted));
  }

  override openWatch(sink: WatchSink, options: Pick<CallOptions, "caller"> = {}): WatchStream {
    const key = keyOf(options.caller);
    let watches = this.#watches.get(key);
    if (watches === undefined) {
      const openStore = (own: WatchSink): WatchStream => super.openWatch(own, options);
      watches = new SharedWatches({ openStore, unused: () => void this.#watches.delete(key) });
      this.#watches.set(key, watches);
    }
    return watches.open(sink);
  }
}

/** The proxy itself is somebody else than a client without a token: the store knows it by its certificate. */
function keyOf(caller: Caller | undefined): string {
  const whose = caller?.isRelayed ? "client" : "own";
  return `${whose} ${caller?.requiresLeader ? "leader" : "any"} ${caller?.token ?? ""}`;
}
