/**
 * All that the log does with files, behind one interface: production runs it on Node's fs (real-files.ts), the simulation
 * on a disk in memory that loses, tears and refuses (test/support/sim-files.ts). So the same Wal runs in both. Errors are
 * those of Node: their `code` is the errno's name (ENOSPC, EIO, ENOENT).
 *
 * What is durable when: bytes after `sync`, or when a `DurableFile` says they are written; names (made, renamed, removed)
 * after `syncDirectory` of their directory, and nothing before that.
 */

export interface LogFiles {
  /** Makes `path`, durably, unless it exists. Its parent exists. */
  makeDirectory(path: string): Promise<void>;
  /** The names in a directory, in no order. */
  list(directory: string): Promise<string[]>;
  /** Opens an existing file to be read, synchronously: nothing else runs before the log is read. */
  openToRead(path: string): ReadableFile;
  /** Opens an existing file for writes that are durable when they resolve (O_DSYNC). Synchronous: once in a segment. */
  openDurable(path: string): DurableFile;
  /** Opens a file for writes that need a sync; makes it, with mode 0600, if it does not exist. */
  openToFill(path: string): Promise<FillableFile>;
  /** Replaces `to` if that exists. */
  rename(from: string, to: string): Promise<void>;
  unlink(path: string): Promise<void>;
  syncDirectory(directory: string): Promise<void>;
}

export interface ReadableFile {
  /** Bytes of the file when it was opened. */
  readonly size: number;
  /** Reads up to `length` bytes at `position` into `into` at `offset`; returns how many, 0 at the end. */
  read(into: Uint8Array, offset: number, length: number, position: number): number;
  close(): void;
}

export interface DurableFile {
  /** Bytes of the file when it was opened. */
  readonly size: number;
  /** One positioned write, durable when it resolves with the bytes written. `bytes` must not change until then. */
  write(bytes: Uint8Array, position: number): Promise<number>;
  /** The same, but the calling thread waits for a few milliseconds. Returns a promise if the write takes longer. */
  writeBlocking(bytes: Uint8Array, position: number): number | Promise<number>;
  close(): void;
}

export interface FillableFile {
  /** One positioned write; resolves with the bytes written, which need `sync`. */
  write(bytes: Uint8Array, position: number): Promise<number>;
  /** Reserves disk space that reads as zeros, without writing it; needs `sync`. False if that failed or is not supported. */
  allocate(position: number, length: number): Promise<boolean>;
  sync(): Promise<void>;
  close(): Promise<void>;
}

/** The clocks of the event loop, in milliseconds. */
export interface LoopTimes {
  now(): number;
  /** Total time spent waiting for events. */
  idleMs(): number;
}
