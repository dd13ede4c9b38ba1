/**
 * Runs asynchronous tasks one at a time, in the order of the calls. Tasks with different keys do not wait for each other. A failure
 * reaches only its caller. A caller that takes unlimited input must check `size`.
 */
export class SerialQueue {
  readonly #last = new Map<string, Promise<void>>();
  #size = 0;

  /** The number of tasks that are running or waiting. */
  get size(): number {
    return this.#size;
  }

  run<Result>(task: () => Result | Promise<Result>, key = ""): Promise<Result> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const result = this.settled(key).then(task);
    this.#size++;
    this.#last.set(key, promise);
    // The rejection stays unhandled unless the caller handles it, so that a bug is not hidden.
    return result.finally(() => {
      this.#size--;
      if (this.#last.get(key) === promise) this.#last.delete(key);
      resolve();
    });
  }

  /** Like `run`, but rejects with the signal's reason if that aborts before the task's turn. The task is then skipped. */
  runUnlessAborted<Result>(task: () => Promise<Result>, signal: AbortSignal, key = ""): Promise<Result> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const giveUp = (): void => reject(signal.reason);
      signal.addEventListener("abort", giveUp);
      const begin = (): Promise<Result> => {
        signal.removeEventListener("abort", giveUp);
        signal.throwIfAborted();
        return task();
      };
      this.run(begin, key).then(resolve, reject);
    });
  }

  /** Resolves when the tasks that were queued so far have ended. */
  settled(key = ""): Promise<void> {
    return this.#last.get(key) ?? Promise.resolve();
  }
}
