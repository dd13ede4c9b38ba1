/** When a replica's Primary= check is due, and what its results mean. Unlike a health check, it never restarts anything. */
import type { HealthProbe } from "../../../spec/model/spec.ts";

/** A failover waits for the next check. An exec check starts podman, so it runs less often. */
const intervalMs = { port: 500, exec: 2000 } as const;
/** One slow response must not close all connections to a busy primary. */
const timeoutsMax = 3;

export class PrimaryCheck {
  readonly #intervalMs: number;
  #timeouts = 0;
  #run: AbortController | null = null;
  /** Undefined for an adopted replica until its first result. */
  result: boolean | undefined = false;
  /** Why the check failed. Never contains the output of a command. */
  failure: string | undefined;
  wakeAt: number = Number.POSITIVE_INFINITY;

  constructor({ type }: HealthProbe) {
    this.#intervalMs = intervalMs[type === "exec" ? "exec" : "port"];
  }

  /** The process may have been the primary under an earlier agent. */
  adopt(): void {
    this.result = undefined;
  }

  observe(isRunning: boolean, now: number): void {
    if (!isRunning) {
      this.#run?.abort();
      this.#run = null;
      this.result = false;
      this.failure = undefined;
      this.wakeAt = Number.POSITIVE_INFINITY;
    } else if (!this.#run) {
      this.#run = new AbortController();
      this.wakeAt = now;
    }
  }

  /** Null unless a check is due. The signal aborts when its result becomes obsolete. */
  next(now: number): AbortSignal | null {
    if (now < this.wakeAt) return null;
    this.wakeAt = Number.POSITIVE_INFINITY;
    return this.#run!.signal;
  }

  checked(failure: { readonly problem: string; readonly isTimeout?: boolean } | null, now: number): void {
    this.#timeouts = failure?.isTimeout ? this.#timeouts + 1 : 0;
    if (!failure?.isTimeout || this.#timeouts >= timeoutsMax) {
      this.result = failure === null;
      this.failure = failure?.problem;
    }
    this.wakeAt = now + this.#intervalMs;
  }
}
