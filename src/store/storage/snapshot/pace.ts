/**
 * Work on a snapshot file of gigabytes, beside a member that serves. It takes the loop and the disk in bursts of a few milliseconds,
 * and leaves both alone for as long after each, while there are clients that write: what they wait for comes through in between.
 */
import type { Clock } from "../../../base/ports.ts";
import { sleep } from "../../../base/sleep.ts";

/** Work in front of a pause, about. */
const burstMs = 3;
/** Longest pause, whatever the burst took. */
const pauseMsMax = 200;

/** The same items, half of the time at most as long as the member is busy: what is done with an item counts, too. */
export async function* halfTime<Item>(
  items: AsyncIterable<Item>,
  isBusy: () => boolean,
  clock: Clock,
): AsyncGenerator<Item> {
  let started = clock.now();
  for await (const item of items) {
    yield item;
    const took = clock.now() - started;
    if (took < burstMs) continue;
    if (isBusy()) await sleep(clock, Math.min(took, pauseMsMax));
    started = clock.now();
  }
}
