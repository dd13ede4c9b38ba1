/**
 * A lease that is kept alive for as long as something is done, and given back at its end: what locks and leaders hold on to. SIGINT and SIGTERM
 * end the session in good order, so that who waits need not wait for the lease to run out.
 */
import { KvError } from "../../../../store/state/errors.ts";
import { CtlError, exitCode } from "../exit.ts";
import { renewals } from "../lease/renewals.ts";
import type { Servers } from "../servers.ts";

const revokeTimeoutMs = 5000;

export interface Session extends Servers {
  readonly lease: bigint;
  /** Rejects as soon as the session is over, without waiting for `step`. */
  whileOpen<Result>(step: Promise<Result>): Promise<Result>;
  /** Resolves to why the session is over. */
  readonly over: Promise<"stopped" | "expired">;
}

export async function withSession<Result>(
  { kv, options }: Servers,
  ttlSeconds: number,
  work: (session: Session) => Promise<Result>,
): Promise<Result> {
  const { ID: lease, TTL } = await kv.leaseGrant({ TTL: ttlSeconds }, options);
  const closed = new AbortController();
  const over = new Promise<"stopped" | "expired">((end) => {
    const stopped = (): void => end("stopped");
    process.once("SIGINT", stopped).once("SIGTERM", stopped);
    closed.signal.addEventListener("abort", () => {
      process.off("SIGINT", stopped).off("SIGTERM", stopped);
    });
    void (async () => {
      for await (const _ of renewals(kv, { ID: lease, TTL }, closed.signal));
      end("expired");
    })();
  });
  const failWhenOver = async (): Promise<never> => {
    throw (await over) === "stopped"
      ? new KvError("kv.canceled")
      : new CtlError(exitCode.failed, "session expired");
  };
  try {
    return await work({
      kv,
      options,
      lease,
      over,
      whileOpen: (step) => Promise.race([step, failWhenOver()]),
    });
  } finally {
    closed.abort();
    // Takes the keys along. If nobody answers, the lease runs out by itself.
    await kv.leaseRevoke({ ID: lease }, { signal: AbortSignal.timeout(revokeTimeoutMs) }).catch(() => {});
  }
}
