/** Lets the responses of one project wait for a round that begins after them. */
import { AgentError } from "../../../../../base/errors.ts";
import { Instant } from "../../../../../base/ids.ts";
import type { Clock } from "../../../../../base/ports.ts";
import { sleep } from "../../../../../base/sleep.ts";
import { unavailable } from "../../../../../cluster/records/core/service-error.ts";
import { leaseTimings, RoundBudget } from "../core/lease.ts";

interface GateModules {
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Resolves with whether anything was written. Rejects with AgentError. */
  round(): Promise<boolean>;
  /** `isOverdue` has become true. */
  onOverdue(): void;
}

/** Null lets the response pass. */
type Waiter = (error: AgentError | null) => void;

/** The caller then asks again, perhaps another host. */
const waitMsMax = 10_000;
const retryMs = 100;
const waitersMax = 10_000;

export class Gate {
  /** Responses have been waiting for longer than `slowRound`. */
  isOverdue = false;
  readonly #modules: GateModules;
  readonly #budget = new RoundBudget();
  readonly #waiters = new Set<Waiter>();
  #isServing = false;

  constructor(modules: GateModules) {
    this.#modules = modules;
  }

  /** Rejects with ServiceError. */
  wait(): Promise<void> {
    const { clock } = this.#modules;
    if (this.#waiters.size >= waitersMax)
      return Promise.reject(unavailable("too many responses are waiting for the standby"));
    return new Promise((resolve, reject) => {
      const waiter: Waiter = (error) => {
        timer.cancel();
        this.#waiters.delete(waiter);
        if (error) reject(error);
        else resolve();
      };
      const timer = clock.at(Instant(clock.now() + waitMsMax), () =>
        waiter(unavailable("neither the standby nor a majority of the servers responds")),
      );
      this.#waiters.add(waiter);
      if (!this.#isServing) void this.#serve();
    });
  }

  /** Ends every wait without a round. */
  release(error: AgentError | null): void {
    for (const waiter of this.#waiters) waiter(error);
  }

  async #serve(): Promise<void> {
    const { clock, signal } = this.#modules;
    this.#isServing = true;
    while (this.#waiters.size > 0 && !signal.aborted) {
      const waitMs = this.#budget.waitMs(clock.now());
      await (waitMs > 0 ? sleep(clock, waitMs, signal) : this.#serveOnce());
    }
    this.#isServing = false;
  }

  /** Repeats a round until it succeeds, or nobody waits. */
  async #serveOnce(): Promise<void> {
    const { clock, signal, round, onOverdue } = this.#modules;
    const timer = clock.at(Instant(clock.now() + leaseTimings.slowRound), () => {
      this.isOverdue = true;
      onOverdue();
    });
    while (this.#waiters.size > 0 && !signal.aborted) {
      const served = [...this.#waiters];
      try {
        if (await round()) this.#budget.spend(clock.now());
        for (const waiter of served) waiter(null);
        break;
      } catch (error) {
        if (!(error instanceof AgentError || signal.aborted)) throw error;
        await sleep(clock, retryMs, signal);
      }
    }
    timer.cancel();
    this.isOverdue = false;
  }
}
