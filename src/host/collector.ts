/**
 * When V8 begins a full collection, and how it ends one. A busy store passes some 50 MB of buffers a second through the old generation. By
 * default V8 counts those against a fixed limit of their own, 64 MB, and a collection that meets that limit is rushed: it held the loop for
 * 30 ms. Counted with the heap, they cause half as many collections, and those are marked in the background to their end.
 */
import { setFlagsFromString } from "node:v8";

/** By how much what survived one full collection may grow until the next: the price of short turns, which memory-keeper.ts gets back. */
const growthPercent = 200;

/**
 * For a process that has started and now serves. Not in sea-config.json: V8 rejects code caches that were made under other flags, Node's own
 * among them, and every command would take twice as long to start.
 */
export function paceCollector(): void {
  setFlagsFromString("--external-memory-accounted-in-global-limit");
  setFlagsFromString(`--heap-growing-percent=${growthPercent}`);
  // Else V8 may decide to make some kind of object in the old generation from then on. With a thousand clients' puts, 7 of 10 runs then
  // held the loop for 15 to 20 ms at p99.9; without it all 10 stayed below 13.
  setFlagsFromString("--no-allocation-site-pretenuring");
}
