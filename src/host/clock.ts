/** The real clock and real chance (ports of base/ports). */
import { randomBytes } from "node:crypto";
import { Instant } from "../base/ids.ts";
import type { Clock, Random, Timer } from "../base/ports.ts";

/** `setTimeout` takes at most this many milliseconds; later instants are reached in steps. */
const timeoutMaxMs = 2_147_483_647;

/** The monotonic clock of the process and Node's timers. These count whole milliseconds, so one that fires early is armed again. */
export const systemClock: Clock = {
  now: () => Instant(performance.now()),
  wallMs: () => Date.now(),
  at(at, fire): Timer {
    let timer: NodeJS.Timeout;
    const arm = (): void => {
      const wait = Math.ceil(Math.max(0, at - performance.now()));
      timer = setTimeout(wake, Math.min(wait, timeoutMaxMs));
    };
    const wake = (): void => (performance.now() < at ? arm() : fire());
    arm();
    return { cancel: () => clearTimeout(timer) };
  },
};

/** Which turn of the event loop this is; 0 before the first. */
export function loopTurn(): number {
  return performance.nodeTiming.uvMetricsInfo.loopCount;
}

/** Cryptographic randomness, drawn in blocks. */
export class SystemRandom implements Random {
  #block = Buffer.alloc(0);

  uint32(): number {
    if (this.#block.length < 4) this.#block = randomBytes(256);
    const value = this.#block.readUInt32LE(0);
    this.#block = this.#block.subarray(4);
    return value;
  }
}
