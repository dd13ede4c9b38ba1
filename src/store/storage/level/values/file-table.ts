/**
 * Which value files exist, how much of each is live, and which one to empty next. No I/O.
 *
 *     allocate 3 records -> file 1 {length 3, live 3}; release 2 -> {length 3, live 1}, sparse; move the third -> {live 0}, dropped
 */
import { assert } from "../../../../base/assert.ts";
import type { Pointer, ValueFile } from "./format.ts";

/** A file with at most this share of live bytes is emptied, so the files take at most twice their live bytes. */
const sparseShare = 1 / 2;
/** The same while rows are being deleted: a compaction in progress would delete much of what was moved. */
const sparseShareWhileDeleting = 1 / 4;

export class FileTable {
  readonly #fileBytes: number;
  readonly #files: Map<number, ValueFile>;
  readonly #changed = new Set<ValueFile>();
  /** Files that a defragmentation waits for. */
  readonly #forced = new Set<ValueFile>();
  /** The file that takes new records. A file of an earlier process is never continued: its tail may be torn. */
  #active: ValueFile | null = null;
  #lastNumber: number;

  /** `files` are in ascending order. */
  constructor(options: { readonly fileBytes: number; readonly files: readonly ValueFile[] }) {
    this.#fileBytes = options.fileBytes;
    this.#files = new Map(options.files.map((file) => [file.number, file]));
    this.#lastNumber = options.files.at(-1)?.number ?? 0;
  }

  get isEmpty(): boolean {
    return this.#files.size === 0;
  }

  get hasActive(): boolean {
    return this.#active !== null;
  }

  get isDefragmenting(): boolean {
    return this.#forced.size > 0;
  }

  /** The position of a new record. */
  allocate(length: number): Pointer {
    if (this.#active === null || this.#active.length >= this.#fileBytes) {
      this.#active = { number: ++this.#lastNumber, length: 0, live: 0 };
      this.#files.set(this.#lastNumber, this.#active);
    }
    const file = this.#active;
    const offset = file.length;
    file.length += length;
    file.live += length;
    this.#changed.add(file);
    return { file: file.number, offset, length };
  }

  /** No row points to this record any more. */
  release(pointer: Pointer): void {
    const file = this.#files.get(pointer.file);
    assert(file !== undefined && file.live >= pointer.length, "a released record must be live");
    file.live -= pointer.length;
    this.#changed.add(file);
  }

  /** The files changed since the last call. Those without live bytes leave the table. */
  takeChanged(): ValueFile[] {
    const changed = [...this.#changed];
    this.#changed.clear();
    for (const file of changed) {
      if (file.live > 0) continue;
      this.#files.delete(file.number);
      this.#forced.delete(file);
      if (file === this.#active) this.#active = null;
    }
    return changed;
  }

  /** Marks every file that has dead bytes to be emptied. */
  defragment(): void {
    for (const file of this.#files.values()) {
      if (file.live === file.length) continue;
      this.#forced.add(file);
      if (file === this.#active) this.#active = null;
    }
  }

  /** The file to empty next, if any. */
  sparsest(isDeleting: boolean): ValueFile | null {
    let found: ValueFile | null = null;
    let least = isDeleting ? sparseShareWhileDeleting : sparseShare;
    for (const file of this.#files.values()) {
      if (file === this.#active || file.live === 0) continue;
      const share = this.#forced.has(file) ? 0 : file.live / file.length;
      if (share <= least) [found, least] = [file, share];
    }
    return found;
  }
}
