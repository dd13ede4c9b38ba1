/**
 * Spaces the offers of a hub. A response costs a client about ten times as much as one more event in it. So after many responses the next
 * offer waits, and the revisions of that time share one response per watcher. Few responses cause no wait.
 *
 *     1,000 watchers of one key: the first put is delivered at once, and later ones together every 20 to 70 ms
 */

/** A response with several events counts for as many, up to this number: they show that writes outrun the deliveries. */
const weightMax = 4;
/** But only after so many responses of one offer. Clients keep up with fewer, and would only get their events later. */
const plainResponses = 128;
/** The responses that fit in this time may follow each other without a wait. */
const burstMs = 5;
/** The interval at which etcd serves watchers that are behind. */
const waitMsMax = 100;

/** Of a response that follows `earlier` ones in its offer. */
export function weightOf(events: number, earlier: number): number {
  return earlier < plainResponses ? 1 : Math.min(events, weightMax);
}

export class OfferPace {
  /** No offer begins before this time. */
  resumeAt: number = Number.NEGATIVE_INFINITY;
  readonly #responseMs: number;

  constructor(responseMs: number) {
    this.#responseMs = responseMs;
  }

  /** `weight` is the sum of `weightOf` the responses. */
  sent(weight: number, now: number): void {
    const from = Math.max(this.resumeAt, now - burstMs);
    this.resumeAt = Math.min(from + weight * this.#responseMs, now + waitMsMax);
  }

  /** For an offer that had no room for more revisions. Waiting would merge nothing, and the backlog would grow. */
  reset(): void {
    this.resumeAt = Number.NEGATIVE_INFINITY;
  }
}
