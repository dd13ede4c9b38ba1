/**
 * Ends the process. A plain `process.exit` can hang forever: it joins V8's compiler threads, and one that finds the heap at its limit waits
 * for the main thread to collect garbage (https://github.com/nodejs/node/issues/54918).
 */
import { garbageCollector } from "./collect-garbage.ts";

const idleWaitMs = 5;

/** The collection releases the threads that wait, and leaves several megabytes of room for the others. */
export function exitNow(code: number): never {
  garbageCollector()();
  process.exit(code);
}

/** Exits with 0. If the event loop is empty, Node shuts V8 down in a safe order, which saves a short command the collection. */
export function exitWhenIdle(): void {
  setTimeout(exitNow, idleWaitMs, 0).unref();
}
