/**
 * A lease that is kept alive for as long as something is done, and given back at its end: what locks and leaders hold on to. SIGINT and SIGTERM
 * end the session in good order, so that who waits need not wait for the lease to run out.
 */
import { setTimeout as pause } from "node:timers/promises";
import { KvError } from "../../../../store/errors.ts";
import type { CallOptions } from "../../../../store/kv.ts";
import type { Servers } from "../servers.ts";

export interface Session extends Servers {
  readonly lease: bigint;
  /** As `options`, and given up when the session ends. */
  readonly whileOpen: CallOptions;
  /** Resolves to why the session is over. */
  readonly over: Promise<"stopped" | "expired">;
}

export async function withSession<Result>(
  { kv, options }: Servers,
  ttlSeconds: number,
  work: (session: Session) => Promise<Result>,
): Promise<Result> {
  const { ID: lease, TTL } = await kv.leaseGrant({ TTL: ttlSeconds }, options);
  const ended = new AbortController();
  const closed = new AbortController();
  const over = new Promise<"stopped" | "expired">((resolve) => {
    const end = (why: "stopped" | "expired"): void => {
      ended.abort();
      resolve(why);
    };
    const stopped = (): void => end("stopped");
    process.once("SIGINT", stopped).once("SIGTERM", stopped);
    closed.signal.addEventListener("abort", () => {
      process.off("SIGINT", stopped).off("SIGTERM", stopped);
    });
    void keepAlive({ kv, options }, { lease, everyMs: (TTL * 1000) / 3, closed: closed.signal }).then(
      (gone) => gone && end("expired"),
    );
  });
  try {
    return await work({ kv, options, lease, over, whileOpen: { ...options, signal: ended.signal } });
  } finally {
    closed.abort();
    // Takes the keys along. If nobody answers, the lease runs out by itself.
    await kv.leaseRevoke({ ID: lease }, options).catch(() => {});
  }
}

/** True when the lease is gone; false when nobody needs it any more. */
async function keepAlive(
  { kv, options }: Servers,
  { lease, everyMs, closed }: { lease: bigint; everyMs: number; closed: AbortSignal },
): Promise<boolean> {
  for (;;) {
    await pause(everyMs, undefined, { signal: closed }).catch(() => {});
    if (closed.aborted) return false;
    try {
      if ((await kv.leaseKeepAlive({ ID: lease }, options)).TTL <= 0) return true;
    } catch (error) {
      // A server that is away for a moment: the next turn tells.
      if (!(error instanceof KvError)) throw error;
    }
  }
}
