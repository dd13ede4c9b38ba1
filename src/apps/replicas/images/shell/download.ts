/** One download into the content store. Any number of readers follow it while it is written, and it ends when the last one leaves. */
import { crc32 } from "node:zlib";
import { shortDigest } from "../../../spec/model/image.ts";
import { hasCode, ImageError } from "../core/errors.ts";
import type { Descriptor } from "../core/manifest.ts";
import { type ContentStore, type ContentWriter, chunkBytes, mismatch } from "./content-store.ts";
import type { Source } from "./transfer.ts";

/** Of a source that keeps dropping the connection without getting further. */
const attemptsMax = 2;

export class Download {
  readonly #wanted: Descriptor;
  readonly #store: ContentStore;
  readonly #abort = new AbortController();
  #writer: ContentWriter | null = null;
  #changed = Promise.withResolvers<void>();
  #readers = 0;
  #outcome: { readonly error: unknown } | "stored" | null = null;
  /** Never rejects. */
  readonly ended: Promise<void>;

  /** The sources are tried in order, and the error of the last one counts. */
  constructor(wanted: Descriptor, sources: AsyncIterable<Source>, store: ContentStore) {
    this.#wanted = wanted;
    this.#store = store;
    this.ended = this.#run(sources);
  }

  get isAbandoned(): boolean {
    return this.#abort.signal.aborted;
  }

  /**
   * The last byte follows only when the digest has been verified. A reader that got bytes from a damaged source fails instead, but only
   * after the download, so that its next attempt finds the file.
   */
  async *read(start: number, signal: AbortSignal): AsyncGenerator<Buffer> {
    let [offset, checksum] = [start, 0];
    const buffer = Buffer.allocUnsafe(Math.min(this.#wanted.size, chunkBytes));
    const wake = (): void => this.#notify();
    signal.addEventListener("abort", wake);
    this.#readers++;
    try {
      while (this.#outcome === null) {
        signal.throwIfAborted();
        const length = Math.min(
          Math.min(this.#writer?.size ?? 0, this.#wanted.size - 1) - offset,
          chunkBytes,
        );
        if (length <= 0) {
          await this.#changed.promise;
          continue;
        }
        const { bytesRead } = await this.#writer!.file.read(buffer, 0, length, offset);
        offset += bytesRead;
        checksum = crc32(buffer.subarray(0, bytesRead), checksum);
        yield buffer.subarray(0, bytesRead);
      }
      await this.ended;
      if (this.#outcome !== "stored") throw this.#outcome.error;
      if (this.#writer!.wasRewound && checksum !== (await this.#storedChecksum(start, offset)))
        throw mismatch(this.#wanted.digest);
      yield* this.#store.read(this.#wanted.digest, offset);
    } finally {
      signal.removeEventListener("abort", wake);
      if (--this.#readers === 0) this.#abort.abort();
    }
  }

  async #storedChecksum(start: number, end: number): Promise<number> {
    let checksum = 0;
    for await (const chunk of this.#store.read(this.#wanted.digest, start)) {
      if (start >= end) break;
      checksum = crc32(chunk.subarray(0, end - start), checksum);
      start += chunk.length;
    }
    return checksum;
  }

  async #run(sources: AsyncIterable<Source>): Promise<void> {
    try {
      this.#writer = await this.#store.writer(this.#wanted.size);
      await this.#fetch(sources, this.#writer);
      this.#outcome = "stored";
    } catch (error) {
      this.#outcome = { error };
    }
    await this.#writer?.[Symbol.asyncDispose]().catch(() => {});
    this.#notify();
  }

  async #fetch(sources: AsyncIterable<Source>, writer: ContentWriter): Promise<void> {
    let failure: unknown = new ImageError(
      "images.missing",
      `no reachable host has ${shortDigest(this.#wanted.digest)}; start the hosts that are down, or push the image again`,
    );
    for await (const source of sources) {
      let hasForeignBytes = writer.size > 0;
      for (let attempt = 1, reached = writer.size; attempt <= attemptsMax; attempt++) {
        try {
          if (writer.size < this.#wanted.size) await this.#copy(source, writer);
          return await writer.commit(this.#wanted.digest);
        } catch (error) {
          if (this.isAbandoned || hasCode(error, "images.disk") || !(error instanceof ImageError))
            throw error;
          failure = error;
        }
        if (hasCode(failure, "images.corrupt")) {
          writer.rewind();
          // The damage may be in what an earlier source sent.
          if (!hasForeignBytes) break;
          [attempt, reached, hasForeignBytes] = [0, 0, false];
        } else if (!hasCode(failure, "images.unreachable", "images.stalled") || writer.size === 0) break;
        if (writer.size > reached) [attempt, reached] = [0, writer.size];
      }
    }
    throw failure;
  }

  async #copy(source: Source, writer: ContentWriter): Promise<void> {
    const { digest, size } = this.#wanted;
    const done = new AbortController();
    try {
      const { offset, chunks } = await source(
        writer.size,
        AbortSignal.any([this.#abort.signal, done.signal]),
      );
      if (offset !== writer.size && offset !== 0) throw mismatch(digest);
      if (offset === 0) writer.rewind();
      for await (const chunk of chunks) {
        if (writer.size + chunk.length > size) throw mismatch(digest);
        await writer.write(chunk);
        this.#notify();
      }
    } finally {
      done.abort();
    }
    if (writer.size < size)
      throw new ImageError(
        "images.corrupt",
        `${shortDigest(digest)} is truncated: it has ${writer.size} of ${size} bytes`,
      );
  }

  #notify(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }
}
