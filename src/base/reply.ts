/**
 * The outcome of a call, passed to an object instead of through promises. A chain of three promises allocates about a kilobyte and runs
 * three microtasks, which is too much for each request to the store.
 *
 * A function that takes a reply either throws, or settles the reply exactly once, possibly before it returns.
 */

export interface Reply<Value> {
  resolve(value: Value): void;
  reject(error: unknown): void;
}

/** The promise form of a function that takes a reply. */
export function promised<Value>(start: (reply: Reply<Value>) => void): Promise<Value> {
  return new Promise((resolve, reject) => start({ resolve, reject }));
}

/** Settles the reply as the promise settles. */
export function replyWith<Value>(reply: Reply<Value>, outcome: Promise<Value>): void {
  outcome.then(
    (value) => reply.resolve(value),
    (error: unknown) => reply.reject(error),
  );
}

/** Calls `start` once `ready` has resolved. A failure of either rejects the reply. */
export function startAfter<Value>(
  ready: Promise<Value>,
  reply: Reply<never>,
  start: (value: Value) => void,
): void {
  ready.then(start).catch((error: unknown) => reply.reject(error));
}
