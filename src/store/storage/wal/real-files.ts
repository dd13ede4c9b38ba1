/** `LogFiles` on Node's fs. */
import fs from "node:fs";
import { mkdir, open, readdir, rename, unlink } from "node:fs/promises";
import { dirname } from "node:path";
import { performance } from "node:perf_hooks";
import { errnoOf } from "../../../base/errors.ts";
import { syncDirectory } from "../../../host/sync-directory.ts";
import type { BoundedWriter } from "./bounded-write.ts";
import { fallocate } from "./fallocate.ts";
import type { DurableFile, FillableFile, LogFiles, LoopTimes, ReadableFile } from "./log-files.ts";

export const realLoop: LoopTimes = {
  now: () => performance.now(),
  idleMs: () => performance.nodeTiming.idleTime,
};

export const realFiles: LogFiles = {
  async makeDirectory(path) {
    try {
      await mkdir(path, { mode: 0o700 });
    } catch (error) {
      if (errnoOf(error) !== "EEXIST") throw error;
    }
    // Also when it exists: a process before us may have been killed between making and syncing it.
    await syncDirectory(dirname(path));
  },
  list: (directory) => readdir(directory),
  openToRead: (path) => new OpenToRead(path),
  openDurable: (path) => new OpenDurable(path),
  openToFill,
  rename,
  unlink,
  syncDirectory,
};

async function openToFill(path: string): Promise<FillableFile> {
  const handle = await open(path, fs.constants.O_RDWR | fs.constants.O_CREAT, 0o600);
  return {
    write: async (bytes, position) => (await handle.write(bytes, 0, bytes.length, position)).bytesWritten,
    allocate: (position, length) => fallocate(handle.fd, position, length),
    sync: () => handle.sync(),
    close: () => handle.close(),
  };
}

class OpenToRead implements ReadableFile {
  readonly #descriptor: number;
  readonly size: number;

  constructor(path: string) {
    this.#descriptor = fs.openSync(path, "r");
    this.size = fs.fstatSync(this.#descriptor).size;
  }

  read(into: Uint8Array, offset: number, length: number, position: number): number {
    return fs.readSync(this.#descriptor, into, offset, length, position);
  }

  close(): void {
    fs.closeSync(this.#descriptor);
  }
}

class OpenDurable implements DurableFile {
  /** Undefined until it is first needed. Null while it loads, and if it cannot be loaded. */
  #bounded: BoundedWriter | null | undefined;
  readonly #descriptor: number;
  readonly size: number;

  constructor(path: string) {
    this.#descriptor = fs.openSync(path, fs.constants.O_RDWR | fs.constants.O_DSYNC);
    this.size = fs.fstatSync(this.#descriptor).size;
  }

  /** The callback form costs one promise and no FileHandle lookup; this is the way of every put. */
  write(bytes: Uint8Array, position: number): Promise<number> {
    return new Promise((resolve, reject) => {
      fs.write(this.#descriptor, bytes, 0, bytes.length, position, (error, written) => {
        if (error) reject(error);
        else resolve(written);
      });
    });
  }

  writeBlocking(bytes: Uint8Array, position: number): number | Promise<number> {
    if (this.#bounded === undefined) void this.#loadBounded().catch(() => {});
    return this.#bounded?.write(this.#descriptor, bytes, position) ?? this.write(bytes, position);
  }

  async #loadBounded(): Promise<void> {
    this.#bounded = null;
    this.#bounded = new (await import("./bounded-write.ts")).BoundedWriter();
  }

  close(): void {
    fs.closeSync(this.#descriptor);
  }
}
