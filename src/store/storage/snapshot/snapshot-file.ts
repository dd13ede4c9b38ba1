/**
 * One whole snapshot file on the disk: to be sent, from any offset, to be read back, and to be turned into rows again. Reads in
 * pieces, so memory is bounded however large the file is.
 */

import type { Index } from "../../../base/ids.ts";
import { crc32c } from "../../../host/crc32c.ts";
import type { SnapshotMeta } from "../../raft/entry.ts";
import { decodeStream } from "../level/stream-format.ts";
import type { ReadFile, SnapshotDisk } from "./disk.ts";
import { damagedFile, diskRefused } from "./errors.ts";
import { decodeHead, decodeTrailer, headBytesMax, type SnapshotHead, trailerBytes } from "./format.ts";

/** Bytes of one piece: half a millisecond of checksum, and large enough for any disk. */
export const pieceBytes: number = 256 * 1024;

export class SnapshotFile {
  readonly path: string;
  readonly head: SnapshotHead;
  /** Of the whole file, and its trailer's checksum. */
  readonly bytes: number;
  readonly checksum: number;
  readonly #disk: SnapshotDisk;
  readonly #headBytes: number;

  /** Looks at head and trailer. Throws SnapshotFileError; `prove` reads what is between. */
  static async open(path: string, disk: SnapshotDisk): Promise<SnapshotFile> {
    try {
      const file = await disk.openToStream(path);
      try {
        const head = decodeHead(path, await file.read(0, headBytesMax));
        const { size } = file;
        const trailer = decodeTrailer(path, await file.read(size - trailerBytes, trailerBytes), size);
        return new SnapshotFile({ path, ...trailer }, { disk, head });
      } finally {
        await file.close();
      }
    } catch (error) {
      throw diskRefused(path, error);
    }
  }

  private constructor(
    options: { path: string; bytes: number; checksum: number },
    modules: { disk: SnapshotDisk; head: ReturnType<typeof decodeHead> },
  ) {
    const { headBytes, ...head } = modules.head;
    this.path = options.path;
    this.bytes = options.bytes;
    this.checksum = options.checksum;
    this.head = head;
    this.#headBytes = headBytes;
    this.#disk = modules.disk;
  }

  get meta(): SnapshotMeta {
    return this.head.meta;
  }

  /** All bytes from `offset` on, to be sent to somebody who has those before. Throws SnapshotFileError. */
  read(offset: number): AsyncGenerator<Buffer, void, undefined> {
    return this.#range(offset, this.bytes);
  }

  /** The stream of rows. Who reads it checks the stream's own checksums. */
  stream(): AsyncGenerator<Buffer, void, undefined> {
    return this.#range(this.#headBytes, this.bytes - trailerBytes);
  }

  /**
   * Reads the whole file, and compares it with its checksum and the index that it is for: enough for one whose rows were checked while it was
   * written. Throws SnapshotFileError. `paced` may hold the reading up.
   */
  async compare(
    paced: (chunks: AsyncIterable<Buffer>) => AsyncIterable<Buffer> = (chunks) => chunks,
  ): Promise<void> {
    let checksum = 0;
    for await (const bytes of paced(this.#range(0, this.bytes - trailerBytes)))
      checksum = crc32c(checksum, bytes);
    if (checksum !== this.checksum) throw damagedFile(this.path, "checksum mismatch");
    for await (const part of decodeStream(this.stream())) {
      if (part.type === "head") this.#checkIndex(part.appliedIndex);
      return;
    }
  }

  /**
   * Reads the whole file and checks everything that can be checked: all checksums, the order and number of rows, the index. Throws
   * SnapshotFileError. Resolves with the number of rows.
   */
  async prove(): Promise<number> {
    let checksum = 0;
    for await (const bytes of this.#range(0, this.#headBytes)) checksum = crc32c(checksum, bytes);
    const whole = (bytes: Uint8Array): void => {
      checksum = crc32c(checksum, bytes);
    };
    let rows = 0;
    try {
      for await (const part of decodeStream(observed(this.stream(), whole))) {
        if (part.type === "rows") rows += part.count;
        else this.#checkIndex(part.appliedIndex);
      }
    } catch (error) {
      throw error instanceof Error && "code" in error && error.code === "level.stream-damaged"
        ? damagedFile(this.path, error.message)
        : error;
    }
    if (checksum !== this.checksum) throw damagedFile(this.path, "checksum mismatch");
    return rows;
  }

  #checkIndex(index: Index): void {
    if (index === this.meta.index) return;
    throw damagedFile(this.path, `applied index is ${index}, expected ${this.meta.index}`);
  }

  #range(from: number, to: number): AsyncGenerator<Buffer, void, undefined> {
    return readRange({ path: this.path, from, to }, this.#disk);
  }
}

/** The bytes of a file in pieces; the next is read while the caller looks at one. Throws SnapshotFileError. */
export async function* readRange(
  { path, from, to }: { readonly path: string; readonly from: number; readonly to: number },
  disk: SnapshotDisk,
): AsyncGenerator<Buffer, void, undefined> {
  if (from >= to) return;
  let file: ReadFile | null = null;
  try {
    file = await disk.openToStream(path);
    let coming = pieceAt(file, from, to);
    for (let at = from; at < to; ) {
      const bytes = await coming;
      if (bytes.length === 0) throw damagedFile(path, "the file was truncated while being read");
      at += bytes.length;
      if (at < to) coming = pieceAt(file, at, to);
      yield bytes;
    }
  } catch (error) {
    throw diskRefused(path, error);
  } finally {
    await file?.close();
  }
}

function pieceAt(file: ReadFile, at: number, to: number): Promise<Buffer> {
  const piece = file.read(at, Math.min(pieceBytes, to - at));
  // Who ends early never awaits what was on its way.
  piece.catch(() => {});
  return piece;
}

async function* observed(
  chunks: AsyncIterable<Buffer>,
  see: (bytes: Uint8Array) => void,
): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    see(chunk);
    yield chunk;
  }
}
