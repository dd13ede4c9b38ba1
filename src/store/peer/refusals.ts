/** Callers that were refused, and why: one that does not belong here tries every second, and the same again and again is one line of the log. */
import type { MemberId } from "../../base/ids.ts";

/** Callers say themselves who they are, so no more than this are kept. */
const rememberedMax = 64;

export class Refusals {
  readonly #reasons = new Map<MemberId, string>();

  /** Whether this was not the last that was said of the caller. */
  isNews(caller: MemberId, reason: string): boolean {
    if (this.#reasons.get(caller) === reason) return false;
    if (this.#reasons.size >= rememberedMax) this.#reasons.clear();
    this.#reasons.set(caller, reason);
    return true;
  }

  /** The caller was let in. */
  forget(caller: MemberId): void {
    this.#reasons.delete(caller);
  }
}
