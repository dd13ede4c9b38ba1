/**
 * Settings of V8's collector. A busy store passes its values through the old generation as buffers. By default V8 counts
 * those against a fixed limit of 64 MB, and finishes a collection that reaches it in one long pause. Counted with the heap, they are
 * collected in the background.
 */
import { setFlagsFromString } from "node:v8";
import { residentBytes } from "./memory-limit.ts";

/** How much heap and buffers may grow between full collections. Less saves memory and costs CPU time. */
const growthPercent = { usual: 50, streaming: 150 };
/** So many full collections in a row, each within this time of the last, mean a stream of large values. */
const streaming = { collections: 4, withinMs: 300 };
/** A longer time between two collections ends it. */
const calmMs = 1000;
/** A process beyond this share of its memory limit keeps the usual growth. */
const limitShareMax = 0.25;

/** Lets the heap grow further while full collections follow each other so closely that they take a third of the CPU time. */
export class HeapGrowth {
  percent: number = growthPercent.usual;
  #collectedMs = Number.NEGATIVE_INFINITY;
  #inRow = 0;

  /** `limitShare` is the resident size divided by the memory limit. */
  collected(nowMs: number, limitShare: number): void {
    const elapsedMs = nowMs - this.#collectedMs;
    this.#collectedMs = nowMs;
    this.#inRow = elapsedMs < streaming.withinMs ? this.#inRow + 1 : 0;
    if (elapsedMs > calmMs || limitShare > limitShareMax) this.percent = growthPercent.usual;
    else if (this.#inRow >= streaming.collections) this.percent = growthPercent.streaming;
  }
}

/**
 * For a process that has started and now serves. Not in sea-config.json: V8 rejects code caches that were made under other flags, Node's own
 * among them, and every command would take twice as long to start.
 */
export function paceCollector(limitBytes: number): void {
  setFlagsFromString("--external-memory-accounted-in-global-limit");
  const growth = new HeapGrowth();
  const setGrowth = (): void => setFlagsFromString(`--heap-growing-percent=${growth.percent}`);
  setGrowth();
  afterFullCollections(() => {
    const before = growth.percent;
    growth.collected(performance.now(), residentBytes() / limitBytes);
    if (growth.percent !== before) setGrowth();
  });
  // Else V8 may decide to make some kind of object in the old generation from then on. With a thousand clients' puts, 7 of 10 runs then
  // held the loop for 15 to 20 ms at p99.9; without it all 10 stayed below 13.
  setFlagsFromString("--no-allocation-site-pretenuring");
}

/** Only a full collection finalizes an object. Unlike a timer or a performance observer, this costs nothing in between. */
function afterFullCollections(listener: () => void): void {
  const registry = new FinalizationRegistry<null>(() => {
    registry.register({}, null);
    listener();
  });
  registry.register({}, null);
  // Keeps the registry reachable. Otherwise it would be collected without calling back.
  process.once("exit", () => registry);
}
