/** This host's manifests and layers: one file per digest in DATA/images. A file gets its name only after it was verified and synced. */

import { createHash, type Hash, randomBytes } from "node:crypto";
import { type FileHandle, mkdir, open, readdir, rename, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import type { Clock } from "../../../../base/ports.ts";
import { assertSpace, DiskReserveError } from "../../../../host/disk-reserve.ts";
import { GarbageMeter } from "../../../../host/garbage-meter.ts";
import { syncDirectory } from "../../../../host/sync-directory.ts";
import { type ImagePin, isDigest, shortDigest } from "../../../spec/model/image.ts";
import { diskFull, fromDisk, hasCode, ImageError } from "../core/errors.ts";
import {
  type Descriptor,
  type ImageDocument,
  imageLimits,
  parseDocument,
  partsOf,
  tooLarge,
} from "../core/manifest.ts";

const spaceCheckBytes = 4 * 2 ** 20;
/** How long content is kept that no record refers to yet, such as the layers of a push. */
const leaseMs = 3_600_000;
/** For files that the first cleanup after a start finds unused. After a reset or a restore, they may be the last copy of an image. */
const foundMs = 7 * 24 * 3_600_000;
export const chunkBytes = 128 * 1024;

/**
 * Throughout this subsystem, a chunk is valid only until the next one is requested, because its buffer is reused. A new buffer for each
 * would outlive the young generation while it waits for a slow reader, and stay until a full collection.
 */
export type Chunks = AsyncIterable<Buffer> | Iterable<Buffer>;

export function digestOf(bytes: Uint8Array): string {
  return `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
}

export function mismatch(digest: string): ImageError {
  return new ImageError("images.corrupt", `the content of ${shortDigest(digest)} does not match its digest`);
}

/** Reads a manifest, an index or a configuration. */
export async function readDocument(chunks: Chunks): Promise<Buffer> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    if (bytes > imageLimits.documentBytes) throw tooLarge();
    parts.push(Buffer.from(chunk));
  }
  return Buffer.concat(parts);
}

/** Methods reject with ImageError. */
export class ContentStore {
  readonly directory: string;
  readonly host: string;
  /** Node allocates each received byte twice, for the socket and for the body. */
  readonly garbage = new GarbageMeter(2 * 2 ** 20);
  readonly #clock: Clock;
  readonly #leases = new Map<string, number>();
  readonly #holds = new Set<{ readonly image: string; readonly until: number }>();
  #found: { readonly digests: ReadonlySet<string>; readonly until: number } | null = null;
  #uncheckedBytes = 0;
  #emptied: Promise<void> | null = null;

  constructor({ directory, host }: { directory: string; host: string }, clock: Clock) {
    this.directory = directory;
    this.host = host;
    this.#clock = clock;
  }

  pathOf(digest: string): string {
    return join(this.directory, "blobs", digest.slice("sha256:".length));
  }

  /** Null if it is not stored. */
  async sizeOf(digest: string): Promise<number | null> {
    return (await stat(this.pathOf(digest)).catch(() => null))?.size ?? null;
  }

  /** Keeps the content for an hour, or until a cleanup finds a record that refers to it. */
  lease(digest: string): void {
    this.#leases.set(digest, this.#clock.now() + leaseMs);
  }

  /** Keeps a whole image until the result is disposed of or the time has passed, whatever happens to the records meanwhile. */
  hold(image: string, ms = Number.POSITIVE_INFINITY): Disposable {
    const hold = { image, until: this.#clock.now() + ms };
    this.#holds.add(hold);
    return { [Symbol.dispose]: () => void this.#holds.delete(hold) };
  }

  /** Whether it is stored. A file of another size is verified, and deleted if it is damaged. */
  async has({ digest, size }: Descriptor): Promise<boolean> {
    const stored = await this.sizeOf(digest);
    if (stored === null || stored === size) return stored !== null;
    if (!(await this.verify(digest))) return false;
    throw new ImageError(
      "images.invalid",
      `the image's manifest has a wrong size for ${shortDigest(digest)}`,
    );
  }

  /** Reads a whole file. False if it was damaged, and is now deleted. */
  async verify(digest: string): Promise<boolean> {
    try {
      for await (const _ of this.read(digest));
      return true;
    } catch (error) {
      if (hasCode(error, "images.corrupt")) return false;
      throw error;
    }
  }

  /** Deletes a damaged file, so that it is fetched again. The last chunk follows only after the check. */
  async *read(digest: string, offset = 0): AsyncGenerator<Buffer> {
    const hash = offset === 0 ? createHash("sha256") : null;
    try {
      await using file = await open(this.pathOf(digest));
      const { size } = await file.stat();
      const buffer = Buffer.allocUnsafe(Math.min(size, chunkBytes));
      for (let isLast = false; !isLast; ) {
        const { bytesRead } = await file.read(buffer, 0, buffer.length, offset);
        const chunk = buffer.subarray(0, bytesRead);
        offset += bytesRead;
        isLast = offset >= size || bytesRead === 0;
        hash?.update(chunk);
        if (isLast && hash && `sha256:${hash.digest("hex")}` !== digest) {
          await rm(this.pathOf(digest), { force: true });
          throw mismatch(digest);
        }
        if (bytesRead > 0) yield chunk;
      }
    } catch (error) {
      throw fromDisk(this.host, error);
    }
  }

  /** Null if it is not stored, or was damaged. */
  async document(digest: string): Promise<ImageDocument | null> {
    if ((await this.sizeOf(digest)) === null) return null;
    try {
      return parseDocument(await readDocument(this.read(digest)));
    } catch (error) {
      if (hasCode(error, "images.corrupt")) return null;
      throw error;
    }
  }

  async add(digest: string, chunks: Chunks): Promise<void> {
    await using writer = await this.writer();
    for await (const chunk of chunks) await writer.write(chunk);
    await writer.commit(digest);
  }

  /** A new path for temporary files. The first call deletes those of the previous agent. */
  async temporaryPath(): Promise<string> {
    const partial = join(this.directory, "partial");
    this.#emptied ??= rm(partial, { recursive: true, force: true }).catch(() => {});
    await this.#emptied;
    try {
      // Every time, because an operator may delete the directory to free space.
      for (const path of [partial, join(this.directory, "blobs")])
        if (await mkdir(path, { recursive: true, mode: 0o700 }))
          for (const parent of [".", ".."]) await syncDirectory(join(this.directory, parent));
    } catch (error) {
      throw fromDisk(this.host, error);
    }
    return join(partial, randomBytes(16).toString("hex"));
  }

  async writer(expectedBytes = 0): Promise<ContentWriter> {
    const path = await this.temporaryPath();
    await this.assertSpace(expectedBytes);
    const file = await open(path, "wx+", 0o600).catch((error) => Promise.reject(fromDisk(this.host, error)));
    return new ContentWriter(this, path, file);
  }

  /** Counts the bytes of all writers together, so that many of them cannot pass one check each and fill the reserve. */
  async willWrite(bytes: number): Promise<void> {
    this.#uncheckedBytes += bytes;
    if (this.#uncheckedBytes < spaceCheckBytes) return;
    await this.assertSpace(spaceCheckBytes);
    this.#uncheckedBytes = 0;
  }

  /** Lets the next sweep delete the files that were found unused at the start. */
  releaseFound(): void {
    this.#found = { digests: new Set(), until: 0 };
  }

  async assertSpace(bytes: number): Promise<void> {
    await assertSpace(this.directory, bytes).catch((error: unknown) => {
      throw error instanceof DiskReserveError ? diskFull(this.host) : fromDisk(this.host, error);
    });
  }

  /** A copy of a pushed index needs all its architectures, because no registry has them. A file that cannot be read counts as missing. */
  async hasImage({ digest, source }: Pick<ImagePin, "digest" | "source">): Promise<boolean> {
    try {
      const root = source === "pushed" ? await this.document(digest) : null;
      const needed =
        root?.type === "index" ? root.entries.filter((each) => each.architecture !== null) : [{ digest }];
      for (const each of needed) if (!(await this.survey(each.digest)).isComplete) return false;
      return true;
    } catch (error) {
      if (error instanceof ImageError) return false;
      throw error;
    }
  }

  /** The stored digests that an image consists of. It is complete if one of its manifests has all its layers. */
  async survey(digest: string, isEntry = false): Promise<{ digests: string[]; isComplete: boolean }> {
    // An index may list something that is no manifest, which must not stop every cleanup.
    const document = await this.document(digest).catch((error) =>
      isEntry && hasCode(error, "images.invalid") ? null : Promise.reject(error),
    );
    if (!document || (isEntry && document.type === "index")) return { digests: [], isComplete: false };
    const digests = [digest];
    if (document.type === "manifest") {
      const parts = new Map(partsOf(document).map((part) => [part.digest, part.size]));
      for (const [part, size] of parts) if ((await this.sizeOf(part)) === size) digests.push(part);
      return { digests, isComplete: digests.length > parts.size };
    }
    let isComplete = false;
    for (const entry of document.entries) {
      const found = await this.survey(entry.digest, true);
      digests.push(...found.digests);
      isComplete ||= found.isComplete && entry.architecture !== null;
    }
    return { digests, isComplete };
  }

  /** Deletes what is neither leased, held nor part of the images that `kept` returns. Returns the number of bytes. */
  async sweep(kept: () => Promise<Iterable<string>>): Promise<number> {
    const names = await readdir(join(this.directory, "blobs")).catch(() => []);
    const unused = new Set(names.map((name) => `sha256:${name}`).filter(isDigest));
    const before = new Map(this.#leases);
    for (const image of await kept())
      for (const digest of (await this.survey(image)).digests) {
        unused.delete(digest);
        if (this.#leases.get(digest) === before.get(digest)) this.#leases.delete(digest);
      }
    for (const hold of this.#holds)
      if (hold.until < this.#clock.now()) this.#holds.delete(hold);
      else for (const digest of (await this.survey(hold.image)).digests) unused.delete(digest);
    for (const [digest, until] of this.#leases) if (until < this.#clock.now()) this.#leases.delete(digest);
    this.#found ??= {
      digests: new Set([...unused].filter((digest) => !this.#leases.has(digest))),
      until: this.#clock.now() + foundMs,
    };
    let bytes = 0;
    for (const digest of unused) {
      if (this.#found.digests.has(digest) && this.#clock.now() < this.#found.until) continue;
      const size = await this.sizeOf(digest);
      if (this.#leases.has(digest)) continue;
      await rm(this.pathOf(digest), { force: true });
      bytes += size ?? 0;
    }
    return bytes;
  }
}

/** Disposing of it deletes the file unless it was committed. */
export class ContentWriter {
  readonly #store: ContentStore;
  readonly #path: string;
  readonly file: FileHandle;
  #hash: Hash = createHash("sha256");
  size = 0;
  wasRewound = false;

  constructor(store: ContentStore, path: string, file: FileHandle) {
    this.#store = store;
    this.#path = path;
    this.file = file;
  }

  async write(chunk: Buffer): Promise<void> {
    if (this.size + chunk.length > imageLimits.layerBytes)
      throw new ImageError(
        "images.invalid",
        `a layer is larger than the limit of ${imageLimits.layerBytes / 2 ** 30} GiB`,
      );
    try {
      await this.#store.willWrite(chunk.length);
      for (let at = 0; at < chunk.length; )
        at += (await this.file.write(chunk, at, chunk.length - at, this.size + at)).bytesWritten;
    } catch (error) {
      throw fromDisk(this.#store.host, error);
    }
    this.#hash.update(chunk);
    this.#store.garbage.add(chunk.length);
    this.size += chunk.length;
  }

  /** Starts again at the first byte. */
  rewind(): void {
    this.wasRewound ||= this.size > 0;
    this.#hash = createHash("sha256");
    this.size = 0;
  }

  async commit(digest: string): Promise<void> {
    if (`sha256:${this.#hash.copy().digest("hex")}` !== digest) throw mismatch(digest);
    this.#store.lease(digest);
    try {
      await this.file.truncate(this.size);
      await this.file.sync();
      await rename(this.#path, this.#store.pathOf(digest));
      await syncDirectory(join(this.#store.directory, "blobs"));
    } catch (error) {
      throw fromDisk(this.#store.host, error);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.file.close();
    await rm(this.#path, { force: true });
  }
}
