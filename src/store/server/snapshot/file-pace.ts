/**
 * Decides when a snapshot file is due, and how much of the log stays on disk. The newest file and the log after it can rebuild a damaged
 * database, and so can a complete log alone. A new file only serves to delete old log, so it waits until that log is several times
 * larger than the file would be. A store that only grows never gets one.
 */
import { Index } from "../../../base/ids.ts";

/** Files cost at most one byte for this many bytes of log. */
const logPerDatabase = 4;
/** A file of a database up to this size costs little, and is made after every `bytesMin` of log. */
const smallDatabaseBytes = 4 << 20;
/** Free space is short below twice the database plus this. Files are then made early, while they still fit. */
const spareBytes = 512 << 20;
/** Log after which a file is always due when free space is short: the log's disk may be much smaller than the database. */
const shortLogBytesMax = 1 << 30;

export interface FilePaceOptions {
  /** No file is due after less log than this: `--snapshot-bytes`. */
  readonly bytesMin: number;
  /** Size of the retained log at startup. */
  readonly bytes: number;
}

export interface FileFacts {
  readonly databaseBytes: number;
  readonly freeBytes: number;
  /** Whether the log reaches back to the newest file, or to the first entry if there is no file. */
  readonly canRebuild: boolean;
}

export class FilePace {
  readonly #bytesMin: number;
  #bytes: number;
  #failed = false;

  constructor(options: FilePaceOptions) {
    this.#bytesMin = options.bytesMin;
    this.#bytes = options.bytes;
  }

  /** The log was cut; since the cut before it had grown by `bytes`. */
  grew(bytes: number): void {
    this.#bytes += bytes;
  }

  isDue({ databaseBytes, freeBytes, canRebuild }: FileFacts): boolean {
    if (this.#bytes < this.#bytesMin) return false;
    if (!canRebuild || databaseBytes <= smallDatabaseBytes) return true;
    const isShort = freeBytes < 2 * databaseBytes + spareBytes || freeBytes < this.#bytes;
    if (isShort) return this.#bytes >= Math.min(databaseBytes / 2, shortLogBytesMax);
    return this.#bytes >= databaseBytes * logPerDatabase;
  }

  /** A file was made, or received. */
  made(): void {
    this.#bytes = 0;
    this.#failed = false;
  }

  /** A file could not be made: the log must not grow for want of it. It is tried again after as much log as before. */
  failed(): void {
    this.#bytes = 0;
    this.#failed = true;
  }

  /** Entries behind this one stay in the log on disk when it is cut at `cut`; `newest` is that of the newest file, null if there is none. */
  keepBehind(cut: Index, newest: Index | null): Index {
    return this.#failed ? cut : Index(Math.min(cut, newest ?? 0));
  }
}
