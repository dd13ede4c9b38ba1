/**
 * Encoded key-values of recent lists, so that clients that list the same keys share the work and the memory. A chunk is identified by the
 * changes in it. A change never differs from one read to the next, so no write has to invalidate anything: a key that was written has
 * another position, and its chunk no longer matches.
 */

/** Consecutive key-values of a RangeResponse. */
export interface Chunk {
  readonly bytes: Uint8Array;
  /** Three numbers for each key-value: its main and sub revision, and where it ends in `bytes`. */
  readonly rows: readonly number[];
}

/** Beyond this many cached rows for each existing key, most are of overwritten values, which lists no longer ask for. */
const rowsPerKeyMax = 2;

interface Chunks {
  /** By `keyOf` the first row, the oldest first. */
  readonly byFirst: Map<number, Chunk>;
  bytes: number;
  rows: number;
}

export class ChunkCache {
  readonly #bytesMax: number;
  readonly #liveKeys: () => number;
  /** Held weakly, so an idle store gives the memory back at the next full collection. */
  #chunks: WeakRef<Chunks> | null = null;

  constructor(options: { readonly bytesMax: number }, modules: { readonly liveKeys: () => number }) {
    this.#bytesMax = options.bytesMax;
    this.#liveKeys = modules.liveKeys;
  }

  /** The caller must compare the rows, because the key is not unique. */
  find(main: number, sub: number): Chunk | undefined {
    return this.#chunks?.deref()?.byFirst.get(keyOf(main, sub));
  }

  add(chunk: Chunk): void {
    let chunks = this.#chunks?.deref();
    if (chunks === undefined) {
      chunks = { byFirst: new Map(), bytes: 0, rows: 0 };
      this.#chunks = new WeakRef(chunks);
    }
    const key = keyOf(chunk.rows[0]!, chunk.rows[1]!);
    remove(chunks, key);
    chunks.byFirst.set(key, chunk);
    chunks.bytes += memoryOf(chunk);
    chunks.rows += rowCountOf(chunk);
    const rowsMax = rowsPerKeyMax * this.#liveKeys();
    for (const oldest of chunks.byFirst.keys()) {
      if (chunks.bytes <= this.#bytesMax && chunks.rows <= rowsMax) break;
      remove(chunks, oldest);
    }
  }

  clear(): void {
    this.#chunks = null;
  }
}

function keyOf(main: number, sub: number): number {
  return (Math.imul(main, 0x9e3779b1) + sub) >> 2;
}

function remove(chunks: Chunks, key: number): void {
  const chunk = chunks.byFirst.get(key);
  if (chunk === undefined) return;
  chunks.byFirst.delete(key);
  chunks.bytes -= memoryOf(chunk);
  chunks.rows -= rowCountOf(chunk);
}

function rowCountOf({ rows }: Chunk): number {
  return rows.length / 3;
}

function memoryOf({ bytes, rows }: Chunk): number {
  return bytes.buffer.byteLength + 8 * rows.length;
}
