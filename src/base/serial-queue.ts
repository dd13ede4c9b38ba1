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
    const result = this.settled(key).then(task);
    const finish = (): void => {
      this.#size--;
      if (this.#last.get(key) === last) this.#last.delete(key);
    };
    const last = result.then(finish, finish);
    this.#size++;
    this.#last.set(key, last);
    return result;
  }

  /** Resolves when the tasks that were queued so far have ended. */
  settled(key = ""): Promise<void> {
    return this.#last.get(key) ?? Promise.resolve();
  }
}
