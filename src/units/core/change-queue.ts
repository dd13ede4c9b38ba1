/** Names of what changed, each once, in the order of the changes. (To take the first of a Set again and again is slow: it skips all that were.) */
export class ChangeQueue {
  #names: string[] = [];
  #next = 0;
  readonly #queued = new Set<string>();

  get size(): number {
    return this.#queued.size;
  }

  add(name: string): void {
    if (this.#queued.has(name)) return;
    this.#queued.add(name);
    this.#names.push(name);
  }

  take(): string | undefined {
    const name = this.#names[this.#next];
    if (name === undefined) return undefined;
    this.#queued.delete(name);
    this.#next++;
    if (this.#next === this.#names.length) {
      this.#names = [];
      this.#next = 0;
    }
    return name;
  }
}
