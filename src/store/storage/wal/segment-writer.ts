/**
 * The segment that is being written: preallocated and opened O_DSYNC, so that one write is write and sync in a
 * single trip to the thread pool.
 */
import { join } from "node:path";
import { errnoOf } from "../../../base/errors.ts";
import { shortWrite } from "../no-space.ts";
import { StorageError } from "./errors.ts";
import type { DurableFile, LogFiles } from "./log-files.ts";
import type { RecordPlace } from "./record.ts";
import { type SegmentName, segmentFile } from "./segment-name.ts";

export class SegmentWriter {
  readonly path: string;
  readonly name: SegmentName;
  readonly #file: DurableFile;
  #offset: number;

  /** Continues an existing segment at `offset`. */
  constructor(
    options: { directory: string; name: SegmentName; offset: number },
    modules: { files: LogFiles },
  ) {
    this.name = options.name;
    this.path = join(options.directory, segmentFile(options.name));
    this.#file = modules.files.openDurable(this.path);
    this.#offset = options.offset;
  }

  /** Where the next record goes. */
  get place(): RecordPlace {
    return { sequence: this.name.sequence, offset: this.#offset };
  }

  /** Whether `bytes` more fit into what was preallocated. */
  fits(bytes: number): boolean {
    return this.#offset + bytes <= this.#file.size;
  }

  get halfFull(): boolean {
    return this.#offset * 2 > this.#file.size;
  }

  /** One write, durable when it resolves. Throws StorageError; what is on disk is unknown then. */
  async write(bytes: Uint8Array, mayBlock = false): Promise<void> {
    let written: number;
    try {
      if (mayBlock) {
        // Peer connections flush in microtasks that are already queued. Followers must write while this member does, not afterwards.
        await Promise.resolve();
        written = await this.#file.writeBlocking(bytes, this.#offset);
      } else written = await this.#file.write(bytes, this.#offset);
    } catch (cause) {
      throw writeFailed(this.path, cause);
    }
    if (written !== bytes.length) throw writeFailed(this.path, shortWrite());
    this.#offset += written;
  }

  close(): void {
    this.#file.close();
  }
}

/**
 * Gives the prepared file `temporary` its head and then its name. After a crash at any point there is either no such
 * segment or one with a whole head. All writes wait meanwhile, and under load each `await` takes an event-loop iteration, so there are few.
 */
export async function nameSegment(
  files: LogFiles,
  segment: {
    readonly directory: string;
    readonly temporary: string;
    readonly name: SegmentName;
    readonly head: Uint8Array;
  },
  withSpace: (write: () => Promise<void>) => Promise<void> = (write) => write(),
): Promise<void> {
  const path = join(segment.directory, segmentFile(segment.name));
  try {
    const file = files.openDurable(segment.temporary);
    try {
      await withSpace(async () => {
        if ((await file.write(segment.head, 0)) !== segment.head.length) throw shortWrite();
      });
    } finally {
      file.close();
    }
    await withSpace(() => files.rename(segment.temporary, path));
    await files.syncDirectory(segment.directory);
  } catch (cause) {
    throw writeFailed(path, cause);
  }
}

export function writeFailed(path: string, cause: unknown): StorageError {
  const errno = errnoOf(cause);
  return new StorageError(
    `cannot write ${path}${errno ? ` (${errno})` : ""}; the member is stopping. Check the disk and restart the member`,
    { code: "storage.write-failed", path },
    { cause },
  );
}
