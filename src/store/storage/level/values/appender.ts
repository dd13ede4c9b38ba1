/** Appends to the value files of one directory, one file at a time, and makes the appended bytes durable. */
import fs from "node:fs";
import { unlink } from "node:fs/promises";
import { join } from "node:path";
import { syncDirectory } from "../../../../host/sync-directory.ts";
import { shortWrite } from "../../no-space.ts";
import { fileName } from "./format.ts";

/** The operations that change value files. Crash tests interrupt them. */
export interface ValueDisk {
  /** Creates the file, or empties it. */
  create(path: string): Promise<AppendableFile>;
  remove(path: string): Promise<void>;
  syncDirectory(path: string): Promise<void>;
}

export interface AppendableFile {
  writev(buffers: readonly Uint8Array[]): Promise<{ readonly bytesWritten: number }>;
  datasync(): Promise<void>;
  close(): Promise<void>;
}

export const realValueDisk: ValueDisk = {
  create: (path) => fs.promises.open(path, "w", 0o600),
  remove: unlink,
  syncDirectory,
};

/** Calls must not overlap. After a failure, only `close` may be called. */
export class ValueAppender {
  readonly #directory: string;
  readonly #disk: ValueDisk;
  #open: { readonly number: number; readonly file: AppendableFile; isSynced: boolean } | null = null;
  /** The previous file is synced and closed while the next one is written. */
  #sealing: Promise<void> = Promise.resolve();
  #hasNewFile = false;

  constructor(options: { readonly directory: string }, modules: { readonly disk: ValueDisk }) {
    this.#directory = options.directory;
    this.#disk = modules.disk;
  }

  /** A number other than that of the previous call starts a new file. */
  async append(number: number, buffers: readonly Uint8Array[]): Promise<void> {
    if (this.#open?.number !== number) {
      await this.seal();
      const file = await this.#disk.create(join(this.#directory, fileName(number)));
      this.#open = { number, file, isSynced: false };
      this.#hasNewFile = true;
    }
    this.#open.isSynced = false;
    const bytes = buffers.reduce((sum, buffer) => sum + buffer.length, 0);
    const { bytesWritten } = await this.#open.file.writev(buffers);
    if (bytesWritten !== bytes) throw shortWrite();
  }

  /** Makes everything appended so far durable, including the names of new files. */
  async sync(): Promise<void> {
    await this.#sealing;
    if (this.#open?.isSynced === false) {
      await this.#open.file.datasync();
      this.#open.isSynced = true;
    }
    if (this.#hasNewFile) await this.#disk.syncDirectory(this.#directory);
    this.#hasNewFile = false;
  }

  /** Ends the current file. The next `sync` or `seal` reports a failure. */
  async seal(): Promise<void> {
    await this.#sealing;
    if (this.#open === null) return;
    const { file, isSynced } = this.#open;
    this.#open = null;
    this.#sealing = (isSynced ? Promise.resolve() : file.datasync()).finally(() => file.close());
    this.#sealing.catch(() => {});
  }

  async close(): Promise<void> {
    await this.#sealing.catch(() => {});
    await this.#open?.file.close();
    this.#open = null;
  }
}
