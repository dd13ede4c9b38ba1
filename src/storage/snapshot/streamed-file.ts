/**
 * The file of a snapshot that the leader streams straight from its database. The receiver adds the header and the trailer, and keeps
 * the file to rebuild a damaged database. The stream cannot be repeated, so a partial file is of no use.
 */
import type { SnapshotDisk } from "./disk.ts";
import { diskRefused } from "./errors.ts";
import { encodeHead, encodeTrailer, type SnapshotHead, trailerBytes } from "./format.ts";
import { SnapshotFile } from "./snapshot-file.ts";
import { FileWriter, syncPaces } from "./writer.ts";

export class StreamedFile {
  /** A stream always starts at its first byte. */
  readonly offset: number = 0;
  readonly #path: string;
  readonly #head: SnapshotHead;
  readonly #disk: SnapshotDisk;
  readonly #writer: FileWriter;

  /** `path` must not exist. Throws what the disk throws. */
  static async create(path: string, head: SnapshotHead, disk: SnapshotDisk): Promise<StreamedFile> {
    const writer = await FileWriter.open({ path, pace: () => syncPaces.receiving }, disk);
    return new StreamedFile({ path, head }, { disk, writer });
  }

  private constructor(
    options: { readonly path: string; readonly head: SnapshotHead },
    modules: { readonly disk: SnapshotDisk; readonly writer: FileWriter },
  ) {
    this.#path = options.path;
    this.#head = options.head;
    this.#disk = modules.disk;
    this.#writer = modules.writer;
  }

  /** Passes `chunks` on, and writes each while the caller verifies and stores its rows. Throws SnapshotFileError, or what `chunks` throws. */
  async *stream(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, undefined> {
    await this.#append(encodeHead(this.#head));
    for await (const chunk of chunks) {
      const writing = this.#append(chunk);
      const settled = writing.catch(() => {});
      try {
        yield chunk;
      } finally {
        await settled;
      }
      await writing;
    }
  }

  /** Completes the file durably, after the caller has verified the whole stream. Throws SnapshotFileError. */
  async finish(): Promise<SnapshotFile> {
    const writer = this.#writer;
    try {
      await writer.append(encodeTrailer({ bytes: writer.bytes + trailerBytes, checksum: writer.checksum }));
      await writer.sync();
    } catch (error) {
      await this.abandon();
      throw diskRefused(this.#path, error);
    }
    await writer.close();
    return SnapshotFile.open(this.#path, this.#disk);
  }

  async abandon(): Promise<void> {
    await this.#writer.close();
    await this.#disk.unlink(this.#path);
  }

  async #append(bytes: Uint8Array): Promise<void> {
    try {
      await this.#writer.append(bytes);
    } catch (error) {
      throw diskRefused(this.#path, error);
    }
  }
}
