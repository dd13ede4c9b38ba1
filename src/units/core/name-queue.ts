/** Names to be looked at, each once, in order: a binary heap with a set beside it. */
export class NameQueue {
  readonly #heap: string[] = [];
  readonly #queued = new Set<string>();

  get size(): number {
    return this.#heap.length;
  }

  add(name: string): void {
    if (this.#queued.has(name)) return;
    this.#queued.add(name);
    let at = this.#heap.length;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (this.#heap[parent]! <= name) break;
      this.#heap[at] = this.#heap[parent]!;
      at = parent;
    }
    this.#heap[at] = name;
  }

  /** The first name in order, taken out. */
  take(): string | undefined {
    const first = this.#heap[0];
    const last = this.#heap.pop();
    if (first === undefined || last === undefined) return undefined;
    this.#queued.delete(first);
    if (this.#heap.length > 0) this.#sink(last);
    return first;
  }

  /** Puts a name in at the top, where there is a hole, and lets it sink to its place. */
  #sink(name: string): void {
    const heap = this.#heap;
    let at = 0;
    for (let child = 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && heap[child + 1]! < heap[child]!) child++;
      if (name <= heap[child]!) break;
      heap[at] = heap[child]!;
      at = child;
    }
    heap[at] = name;
  }
}
