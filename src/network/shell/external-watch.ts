/**
 * The external interface in the course of time. It may come back under another index, or have another MTU or other neighbours. With another address
 * this is another host to all peers, and whoever made this has to begin anew. While there is none, the last one stands. Asked for when it may be
 * another one, and once in a full check's time however busy we are: the answer takes tables of any size.
 */
import { isDeepStrictEqual } from "node:util";
import { Instant } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { Steps } from "../../base/steps.ts";
import { type Family, families } from "../core/address.ts";
import type { BackendSelf } from "../core/backends/backend.ts";
import type { ExternalChoice, ExternalInterface, KernelPort } from "../core/kernel-port.ts";

/** Least time between two searches. */
export const othersEveryMs = 100;
/** Longest time without one. */
export const checkMs = 30_000;

export class ExternalWatch {
  readonly #choice: ExternalChoice;
  readonly #modules: {
    readonly kernel: KernelPort;
    readonly clock: Clock;
    readonly moved: (external: ExternalInterface) => void;
  };
  #self: BackendSelf;
  #problem: string | null = null;
  #isStale = true;
  #askedAt = Instant(Number.NEGATIVE_INFINITY);

  constructor(
    options: { readonly choice: ExternalChoice; readonly self: BackendSelf },
    modules: {
      readonly kernel: KernelPort;
      readonly clock: Clock;
      readonly moved: (external: ExternalInterface) => void;
    },
  ) {
    this.#choice = options.choice;
    this.#self = options.self;
    this.#modules = modules;
  }

  /** This host with the interface as it was last found. */
  get self(): BackendSelf {
    return this.#self;
  }

  /** Why there is no interface now. */
  get problem(): string | null {
    return this.#problem;
  }

  /** It may be another one. Returns in how many milliseconds it can be asked for. */
  suspect(): number {
    this.#isStale = true;
    return this.#untilMs(othersEveryMs);
  }

  /** Asks, if it is time. Returns whether `self` changed. */
  *refresh(): Steps<boolean> {
    if (this.#untilMs(this.#isStale ? othersEveryMs : checkMs) > 0) return false;
    this.#isStale = false;
    this.#askedAt = this.#modules.clock.now();
    const verdict = yield* this.#modules.kernel.externalSteps({
      ...this.#choice,
      inUse: this.#self.external.addresses,
    });
    this.#problem = verdict.ok ? null : verdict.problem;
    return verdict.ok && this.#use(verdict.external);
  }

  #use(external: ExternalInterface): boolean {
    const { networks, external: known } = this.#self;
    const isOther = (family: Family): boolean =>
      networks[family] !== null && external.addresses[family] !== known.addresses[family];
    if (families.some(isOther)) {
      this.#modules.moved(external);
      return false;
    }
    if (isDeepStrictEqual(external, known)) return false;
    this.#self = { ...this.#self, external };
    return true;
  }

  /** How long until `ms` after the last question. */
  #untilMs(ms: number): number {
    return Math.max(0, this.#askedAt + ms - this.#modules.clock.now());
  }
}
