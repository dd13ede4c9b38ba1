/**
 * One client: makes calls with a timeout of its own and records them. A program (programs/) is a function of its session.
 * Nothing that the store does or fails to do keeps a session waiting beyond its timeout: an answer that never comes
 * (a crashed member of the simulation) is an unknown end.
 */
import { Cancellation } from "../../src/base/cancel.ts";
import { Instant } from "../../src/base/ids.ts";
import type { Clock, Timer } from "../../src/base/ports.ts";
import type { KvClient } from "../../src/store/state/kv.ts";
import type { Call, DeleteCall, End, PutCall, RangeCall, Reply, TxnCall } from "../checker/operation.ts";
import type { SeededRandom } from "../support/random.ts";
import { fateOf } from "./fate.ts";
import type { Recorder } from "./recorder.ts";
import { makeCall } from "./wire-call.ts";

export interface SessionOptions {
  readonly largeValues?: boolean;
  readonly name: string;
  /** Of the client. */
  readonly number: number;
  readonly timeoutMs: number;
  readonly thinkMs: readonly [low: number, high: number];
  readonly leaseTtlSeconds: number;
  readonly watchSilenceMs: number;
}

export interface SessionModules {
  readonly clock: Clock;
  readonly recorder: Recorder;
  readonly random: SeededRandom;
  /** Where to turn now; null: nowhere. */
  readonly kv: () => KvClient | null;
  /** Sends a request instead of `kv`, with its own deadline. */
  readonly send?: ((call: Call) => Promise<End>) | undefined;
}

/** The reply to a call of this type. */
export type ReplyOf<Asked extends Call> = Asked extends RangeCall
  ? Extract<Reply, { type: "range" }>
  : Asked extends PutCall
    ? Extract<Reply, { type: "put" }>
    : Asked extends DeleteCall
      ? Extract<Reply, { type: "delete" }>
      : Asked extends TxnCall
        ? Extract<Reply, { type: "txn" }>
        : Asked extends { type: "lease-grant" | "lease-renew" }
          ? Extract<Reply, { type: "lease" }>
          : Extract<Reply, { type: "done" }>;

/** An acknowledged answer. */
export interface Answer<Asked extends Call> {
  readonly revision: number;
  readonly reply: ReplyOf<Asked>;
}

const nowhere: End = { result: "refused", code: "nowhere to turn to" };

export class Session {
  readonly options: SessionOptions;
  readonly random: SeededRandom;
  readonly clock: Clock;
  readonly recorder: Recorder;
  readonly kv: () => KvClient | null;
  readonly #send: SessionModules["send"];
  readonly #sleeping = new Set<() => void>();
  #stopped = false;
  #abandoned = false;
  #values = 0;

  constructor(options: SessionOptions, modules: SessionModules) {
    this.options = options;
    this.random = modules.random;
    this.clock = modules.clock;
    this.recorder = modules.recorder;
    this.kv = modules.kv;
    this.#send = modules.send;
  }

  get stopped(): boolean {
    return this.#stopped;
  }

  /** Given up: nothing is waited for any more. */
  get abandoned(): boolean {
    return this.#abandoned;
  }

  /** Programs end after the operation under way. */
  stop(): void {
    this.#stopped = true;
    for (const wake of [...this.#sleeping]) wake();
  }

  abandon(): void {
    this.#abandoned = true;
    this.stop();
  }

  /** A value that no other put of the run writes: a read of it tells which put made it. */
  unique(): string {
    const number = this.#values++;
    const isLarge = this.options.largeValues === true && number % 8 === 7;
    return `${this.options.name}.${number}`.padEnd(isLarge ? 1500 : 0, "_");
  }

  /** The wait between two operations. */
  think(): Promise<void> {
    return this.sleep(this.random.between(...this.options.thinkMs));
  }

  /** Resolves after `ms`, or when the session is stopped. */
  sleep(ms: number): Promise<void> {
    return this.#stopped ? Promise.resolve() : this.pause(ms);
  }

  /** As `sleep`, also of use after `stop`. */
  pause(ms: number): Promise<void> {
    if (this.#abandoned) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel();
        this.#sleeping.delete(wake);
        resolve();
      };
      const timer: Timer = this.clock.at(Instant(this.clock.now() + ms), wake);
      this.#sleeping.add(wake);
    });
  }

  /** Makes the call and records it; the answer if it was acknowledged, else null. */
  async ask<const Asked extends Call>(call: Asked): Promise<Answer<Asked> | null> {
    const end = await this.attempt(call);
    return end.result === "ok" ? { revision: end.revision, reply: end.reply as ReplyOf<Asked> } : null;
  }

  /** The same for who wants to know how it failed. */
  async attempt(call: Call): Promise<End> {
    const kv = this.kv();
    if (kv === null) {
      // Nothing was asked, so nothing is recorded; the wait keeps a client without a store from spinning.
      await this.sleep(Math.max(100, this.options.thinkMs[1]));
      return nowhere;
    }
    const begun = this.recorder.begin(this.options.name, call);
    const end = await this.#within(kv, call);
    this.recorder.finish(begun, end);
    return end;
  }

  #within(kv: KvClient, call: Call): Promise<End> {
    const { clock } = this;
    const canceled = new Cancellation();
    return new Promise((resolve, reject) => {
      const timer = clock.at(Instant(clock.now() + this.options.timeoutMs), () => {
        canceled.abort();
        resolve({ result: "unknown", code: "timeout" });
      });
      const ended = (settle: () => void): void => {
        timer.cancel();
        settle();
      };
      if (this.#send) {
        this.#send(call).then((end) => ended(() => resolve(end)), reject);
        return;
      }
      makeCall(kv, call, { signal: canceled }).then(
        (answer) => ended(() => resolve({ result: "ok", ...answer })),
        (error: unknown) =>
          ended(() => {
            try {
              resolve(fateOf(error));
            } catch (bug) {
              reject(bug);
            }
          }),
      );
    });
  }
}
