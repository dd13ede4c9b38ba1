/**
 * A snapshot file that another member sends, on its way: it grows over as many connections, and starts of either side, as it
 * takes. Its rows may be had while it comes, each frame checked; whoever takes them must not rely on them before the last byte is there
 * and the whole was read back and found good.
 */
import { asBuffer } from "../../../base/bytes.ts";
import { errnoOf } from "../../../base/errors.ts";
import type { ClusterId } from "../../../base/ids.ts";
import type { SnapshotDisk } from "./disk.ts";
import { damagedFile, diskRefused, SnapshotFileError } from "./errors.ts";
import type { FileIdentity } from "./file-name.ts";
import { goodPrefix } from "./good-prefix.ts";
import { readRange, SnapshotFile } from "./snapshot-file.ts";
import { streamPart } from "./stream-part.ts";
import { FileWriter, syncPaces } from "./writer.ts";

export class IncomingFile {
  readonly path: string;
  readonly #of: FileIdentity;
  readonly #clusterId: ClusterId;
  readonly #disk: SnapshotDisk;
  readonly #writer: FileWriter;

  /** Goes on with what is there of that file. Throws SnapshotFileError. */
  static async open(
    options: { readonly path: string; readonly of: FileIdentity; readonly clusterId: ClusterId },
    disk: SnapshotDisk,
  ): Promise<IncomingFile> {
    const { path, of } = options;
    try {
      const from = await goodPrefix(path, disk, of).catch((error) => {
        if (errnoOf(error) === "ENOENT") return undefined;
        throw error;
      });
      if (from === null) await disk.unlink(path);
      return new IncomingFile(options, {
        disk,
        writer: await FileWriter.open({ path, pace: () => syncPaces.receiving }, disk, from ?? undefined),
      });
    } catch (error) {
      throw diskRefused(path, error);
    }
  }

  private constructor(
    options: { readonly path: string; readonly of: FileIdentity; readonly clusterId: ClusterId },
    modules: { readonly disk: SnapshotDisk; readonly writer: FileWriter },
  ) {
    this.path = options.path;
    this.#of = options.of;
    this.#clusterId = options.clusterId;
    this.#disk = modules.disk;
    this.#writer = modules.writer;
  }

  /** Bytes that need not be sent (again). */
  get offset(): number {
    return this.#writer.bytes;
  }

  /**
   * The stream of rows from its beginning: of what is there already, then of `pieces`, which are written on the way, each while its rows
   * are worked on. `synced` hears when the disk has taken a part. Throws SnapshotFileError, or what `pieces` throws.
   */
  stream(
    pieces: AsyncIterable<Uint8Array>,
    synced: () => void = () => {},
  ): AsyncGenerator<Buffer, void, undefined> {
    return streamPart({ path: this.path, size: this.#of.bytes }, this.#growing(pieces, synced));
  }

  async *#growing(
    pieces: AsyncIterable<Uint8Array>,
    synced: () => void,
  ): AsyncGenerator<Buffer, void, undefined> {
    yield* readRange({ path: this.path, from: 0, to: this.offset }, this.#disk);
    for await (const piece of pieces) {
      const writing = this.append(piece);
      // Who ends early does not want to hear of it.
      const written = writing.catch(() => {});
      try {
        yield asBuffer(piece);
      } finally {
        await written;
      }
      if (await writing) synced();
    }
  }

  /** The next bytes of the file. Returns whether the disk has taken a part of what came. Throws SnapshotFileError. */
  async append(bytes: Uint8Array): Promise<boolean> {
    if (this.offset + bytes.length > this.#of.bytes) {
      throw damagedFile(this.path, "received more bytes than announced");
    }
    try {
      return await this.#writer.append(bytes);
    } catch (error) {
      throw diskRefused(this.path, error);
    }
  }

  /** The transfer failed. What came is kept for the next one, unless it is damaged. */
  async abandon(isDamaged: boolean): Promise<void> {
    await this.suspend();
    if (isDamaged) await this.remove();
  }

  /** Stops for now and keeps what came. */
  async suspend(): Promise<void> {
    try {
      await this.#writer.sync();
    } finally {
      await this.#writer.close();
    }
  }

  /**
   * Nothing more comes: makes the file durable, reads it back and proves it. Throws SnapshotFileError; a file that is not what
   * was announced is removed, so that the next attempt begins anew.
   */
  async finish(): Promise<SnapshotFile> {
    try {
      await this.#writer.sync();
      if (this.offset !== this.#of.bytes) throw damagedFile(this.path, "received fewer bytes than announced");
      const file = await SnapshotFile.open(this.path, this.#disk);
      this.#check(file);
      // The rows are checked by whoever takes them, on their way.
      await file.compare();
      return file;
    } catch (error) {
      if (error instanceof SnapshotFileError && error.code !== "snapshot-file.disk") await this.remove();
      throw diskRefused(this.path, error);
    } finally {
      await this.#writer.close();
    }
  }

  async remove(): Promise<void> {
    await this.#disk.unlink(this.path);
  }

  #check({ meta, checksum, head }: SnapshotFile): void {
    const { index, term } = this.#of;
    if (head.clusterId !== this.#clusterId) {
      throw new SnapshotFileError(`${this.path} belongs to another cluster`, {
        code: "snapshot-file.foreign",
        path: this.path,
      });
    }
    if (meta.index !== index || meta.term !== term || checksum !== this.#of.checksum) {
      throw damagedFile(this.path, "the file does not match the announced snapshot");
    }
  }
}
