/**
 * Settings of V8's collector. A busy store passes its values through the old generation as buffers. By default V8 counts
 * those against a fixed limit of 64 MB, and finishes a collection that reaches it in one long pause. Counted with the heap, they are
 * collected in the background.
 */
import { setFlagsFromString } from "node:v8";

/** How much heap and buffers may grow between full collections. Less saves memory and costs CPU time. */
const growthPercent = 50;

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
