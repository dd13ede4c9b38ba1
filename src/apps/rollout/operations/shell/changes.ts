/** Waits on the leader until a condition holds. All conditions are checked together, shortly after the cluster has changed. */
import { Appointment } from "../../../../base/appointment.ts";
import { utf8 } from "../../../../base/bytes.ts";
import { crc32c } from "../../../../base/crc32c.ts";
import type { Clock } from "../../../../base/ports.ts";
import { ServiceError, unavailable } from "../../../../cluster/records/core/service-error.ts";
import { operationLimits } from "../core/records.ts";

/** The longest pause is for conditions that depend on the time. */
const pauseMs = { min: 20, max: 1000 } as const;
/** The checks take at most this share of the leader's time. */
const loadShare = 0.1;

export type Check<Value> = () => Value | false | null | undefined;

/** What a client has seen, and how long it waits for something else. */
export interface Wait {
  readonly after?: number | undefined;
  readonly waitMs?: number | undefined;
}

export class Changes {
  readonly #clock: Clock;
  readonly #leadership: AbortSignal;
  readonly #waiters = new Set<() => void>();
  readonly #timer: Appointment;
  #gapMs: number = pauseMs.min;
  #clients = 0;

  constructor(clock: Clock, leadership: AbortSignal) {
    this.#clock = clock;
    this.#leadership = leadership;
    this.#timer = new Appointment({ act: () => this.#checkAll() }, { clock });
    leadership.addEventListener("abort", () => this.#checkAll());
  }

  notify(): void {
    this.#checkWithin(this.#gapMs);
  }

  /** Resolves with the first truthy result. Rejects with what `check` throws, or with ServiceError when the leadership ends. */
  until<Value>(check: Check<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      const waiter = (): void => {
        try {
          if (this.#leadership.aborted) throw unavailable("the leader changed; try again");
          const value = check();
          if (!value) return;
          resolve(value);
        } catch (error) {
          reject(error);
        }
        this.#waiters.delete(waiter);
      };
      this.#waiters.add(waiter);
      waiter();
      this.#checkWithin(pauseMs.max);
    });
  }

  /** Responds to a client once `read` gives something that it has not seen, or its time is up. */
  async next<View extends object>(
    read: () => View,
    { after, waitMs = 0 }: Wait,
  ): Promise<View & { cursor: number }> {
    if (waitMs > 0 && this.#clients >= operationLimits.waitingClients)
      throw new ServiceError("services.busy", `${this.#clients} clients are already waiting; try again`);
    const end = this.#clock.now() + Math.min(waitMs, operationLimits.waitMs);
    this.#clients++;
    return this.until(() => {
      const view = read();
      const cursor = crc32c(0, utf8.encode(JSON.stringify(view))) >>> 0;
      return (cursor !== after || this.#clock.now() >= end) && { ...view, cursor };
    }).finally(() => this.#clients--);
  }

  #checkWithin(ms: number): void {
    if (this.#waiters.size > 0) this.#timer.within(ms);
  }

  #checkAll(): void {
    const start = this.#clock.now();
    for (const waiter of this.#waiters) waiter();
    this.#gapMs = Math.max(pauseMs.min, (this.#clock.now() - start) / loadShare);
    this.#timer.cancel();
    this.#checkWithin(pauseMs.max);
  }
}
