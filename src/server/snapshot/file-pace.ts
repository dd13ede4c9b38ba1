/**
 * When a local snapshot file is due, and which part of the log on disk it lets go. The files and the log together can rebuild a damaged
 * database, so the log is kept back to the newest file. A file is made when the log since the former one has grown to the size of
 * that one: then files cost about as many bytes again as the log itself, whether keys are overwritten or the store grows.
 */
import { Index } from "../../base/ids.ts";

/** Log in front of a file: not less, so that a small store does not write files all the time; not more, so that the log stays bounded. */
const logBytesMax = 1024 * 1024 * 1024;

export interface FilePaceOptions {
  /** Log since the last file at which a small database gets one: `--snapshot-bytes`. */
  readonly bytesMin: number;
  /** What the log holds behind the newest file at the start. */
  readonly bytes: number;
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

  /** Whether a file should be made now; the newest one has `fileBytes`, 0 if there is none. */
  isDue(fileBytes: number): boolean {
    return this.#bytes >= Math.max(this.#bytesMin, Math.min(fileBytes, logBytesMax));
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
