/**
 * Whether somebody works against us. Two signs: one correction after the other finds its work undone, or there is no end of corrections although
 * each stays for some milliseconds, as when another agent on this host wants something else. It is over when a correction stays.
 */
import { Instant } from "../../base/ids.ts";

/** Corrections in a row. */
const inRowMax = 20;
/** Corrections without a pause of `calmMs`. All that one operator breaks in a bad minute is less. */
const restlessMax = 1_000;
const calmMs = 500;

export class Contest {
  #inRow = 0;
  #restless = 0;
  #correctedAt = Instant(Number.NEGATIVE_INFINITY);

  get isOn(): boolean {
    return this.#inRow >= inRowMax || this.#restless >= restlessMax;
  }

  /** Something was not as wanted. */
  corrected(now: Instant): void {
    this.#inRow += 1;
    this.#restless += 1;
    this.#correctedAt = now;
  }

  /** All is as wanted. */
  fine(now: Instant): void {
    this.#inRow = 0;
    if (now - this.#correctedAt >= calmMs) this.#restless = 0;
  }
}
