/**
 * Hashes of the most recently compacted revisions. Compaction at R deletes history that the hash of R covers, so the hash is
 * computed first and HashKV answers from it afterwards, as etcd does. They are kept in memory and are no part of replicated state.
 */
import type { HashKv, KvHash } from "./hasher.ts";

/** As many as etcd keeps. */
const keptMax = 10;
/**
 * Each computation reads the whole store, and no space is freed while one is pending. After this many in a row, compactions get no
 * hash until all have finished.
 */
const inARowMax = 4;

export class CompactionHashes {
  readonly #hashKv: HashKv;
  /** By revision, oldest first; null if the computation was interrupted. */
  readonly #hashes = new Map<number, Promise<KvHash | null>>();
  #last: Promise<unknown> = Promise.resolve();
  #running = 0;
  #inARow = 0;

  constructor(modules: { readonly hashKv: HashKv }) {
    this.#hashKv = modules.hashKv;
  }

  /** Call it while the compaction is applied, before any row is deleted. `previous` is the compact revision before it. */
  compacted(revision: number, previous: number): void {
    if (this.#running === 0) this.#inARow = 0;
    if (++this.#inARow > inARowMax) return;
    this.#running++;
    const hash = this.#hashKv(revision, { compactRevision: previous, after: this.#last })
      // A snapshot replaced the state, or the member is stopping. A storage failure is reported by the storage itself.
      .catch(() => null)
      .finally(() => this.#running--);
    this.#last = hash;
    this.#hashes.set(revision, hash);
    if (this.#hashes.size > keptMax) this.#hashes.delete(this.#hashes.keys().next().value!);
  }

  async at(revision: number): Promise<KvHash | null> {
    return this.#hashes.get(revision) ?? null;
  }
}
