/**
 * Giving up on something under way. AbortController makes four objects and a listener table for each signal (1.2 KB and a tenth
 * of a put's time, measured); a call that nobody cancels must not pay that.
 */

/** Who is told: a function, or an object that is there anyway. */
export type CancelListener = (() => void) | { handleEvent(): void };

/** The part of AbortSignal that our own code needs; every AbortSignal is one. */
export interface CancelSignal {
  readonly aborted: boolean;
  addEventListener(type: "abort", listener: CancelListener, options?: { once: boolean }): void;
  removeEventListener(type: "abort", listener: CancelListener): void;
}

/** A signal and the switch to it in one. Listeners run once, in the order in which they were added. */
export class Cancellation implements CancelSignal {
  private isAborted = false;
  /** Nearly always there is one, and a list would be three times as large. */
  private first: CancelListener | null = null;
  private others: CancelListener[] | null = null;

  get aborted(): boolean {
    return this.isAborted;
  }

  addEventListener(_type: "abort", listener: CancelListener): void {
    if (this.isAborted) return;
    if (this.first === null && this.others === null) this.first = listener;
    else {
      this.others ??= [];
      this.others.push(listener);
    }
  }

  removeEventListener(_type: "abort", listener: CancelListener): void {
    if (this.first === listener) {
      this.first = null;
      return;
    }
    const at = this.others?.indexOf(listener) ?? -1;
    if (at >= 0) this.others!.splice(at, 1);
  }

  /** Fires the signal. Idempotent. */
  abort(): void {
    if (this.isAborted) return;
    this.isAborted = true;
    const [first, others] = [this.first, this.others];
    this.first = null;
    this.others = null;
    if (first !== null) tell(first);
    for (const listener of others ?? []) tell(listener);
  }
}

function tell(listener: CancelListener): void {
  if (typeof listener === "function") listener();
  else listener.handleEvent();
}

/** The same signal for an API of the platform that insists on its own kind. */
export function abortSignalOf(signal: CancelSignal): AbortSignal {
  if (signal instanceof AbortSignal) return signal;
  const controller = new AbortController();
  if (signal.aborted) controller.abort();
  else signal.addEventListener("abort", () => controller.abort(), { once: true });
  return controller.signal;
}
