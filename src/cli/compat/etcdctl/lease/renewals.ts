/** Keeps a lease alive across outages of the servers, for as long as it can still exist. */
import { setTimeout as pause } from "node:timers/promises";
import { KvError } from "../../../../store/state/errors.ts";
import type { KvClient } from "../../../../store/state/kv.ts";
import type { LeaseKeepAliveResponse } from "../../../../store/state/wire/messages.ts";

const retryMs = 500;
/** The longest delay that Node's timers accept. */
const timerMaxMs = 2 ** 31 - 1;

/**
 * Yields each renewal of a lease that has just been granted or renewed. Ends when `stop` is aborted, when the lease is gone, or when no
 * renewal has succeeded for a whole TTL: the cluster may then have given its locks to other clients.
 */
export async function* renewals(
  kv: Pick<KvClient, "leaseKeepAlive">,
  { ID, TTL }: { readonly ID: bigint; readonly TTL: number },
  stop: AbortSignal = new AbortController().signal,
): AsyncGenerator<LeaseKeepAliveResponse, void> {
  let ttlMs = Math.min(TTL * 1000, timerMaxMs);
  let expiresAt = performance.now() + ttlMs;
  let pauseMs = ttlMs / 3;
  for (;;) {
    await pause(pauseMs, undefined, { signal: stop }).catch(() => {});
    const leftMs = expiresAt - performance.now();
    if (stop.aborted || leftMs <= 0) return;
    const attempt = new AbortController();
    const timer = setTimeout(() => attempt.abort(), leftMs);
    const response = await kv
      .leaseKeepAlive({ ID }, { signal: AbortSignal.any([stop, attempt.signal]) })
      .catch((error: unknown) => {
        if (!(error instanceof KvError)) throw error;
        return null;
      })
      .finally(() => clearTimeout(timer));
    if (response === null) {
      pauseMs = Math.max(0, Math.min(retryMs, expiresAt - performance.now()));
      continue;
    }
    if (response.TTL <= 0) return;
    ttlMs = Math.min(response.TTL * 1000, timerMaxMs);
    expiresAt = performance.now() + ttlMs;
    pauseMs = ttlMs / 3;
    yield response;
  }
}
