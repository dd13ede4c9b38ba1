/**
 * Writes a file from its first byte to its last: appends, syncs now and then so that no mass of dirty pages stands in front of
 * the log's own syncs, and keeps the checksum of all it wrote.
 */
import { crc32c } from "../../../host/crc32c.ts";
import type { FillableFile } from "../wal/log-files.ts";
import type { SnapshotDisk } from "./disk.ts";

/** When a file that grows is synced: what a write of the log may find in front of it on the disk. */
export interface SyncPace {
  /** Written between two syncs. */
  readonly bytes: number;
  /** Whether nothing more is written until the sync is through; else one sync goes on beside what comes next. */
  readonly isAwaited: boolean;
}

export const syncPaces = {
  /** Some milliseconds' worth: clients wait for the log. */
  serving: { bytes: 1024 * 1024, isAwaited: true },
  /** Nobody writes at the moment; who begins to waits for this much once. */
  idle: { bytes: 4 * 1024 * 1024, isAwaited: false },
  /** Nobody waits for a member that is about to get another state. */
  receiving: { bytes: 16 * 1024 * 1024, isAwaited: false },
} as const satisfies Record<string, SyncPace>;

export class FileWriter {
  readonly #file: FillableFile;
  readonly #pace: () => SyncPace;
  #at: number;
  #dirty = 0;
  /** The last sync that was begun. */
  #syncing: Promise<void> = Promise.resolve();
  #checksum: number;

  /** Goes on behind `from.at` bytes that have this checksum; what is behind them is overwritten. */
  static async open(
    { path, pace }: { readonly path: string; readonly pace: () => SyncPace },
    disk: SnapshotDisk,
    from: { readonly at: number; readonly checksum: number } = { at: 0, checksum: 0 },
  ): Promise<FileWriter> {
    return new FileWriter({ ...from, pace }, { file: await disk.openToFill(path) });
  }

  private constructor(
    options: { readonly at: number; readonly checksum: number; readonly pace: () => SyncPace },
    modules: { readonly file: FillableFile },
  ) {
    this.#file = modules.file;
    this.#at = options.at;
    this.#checksum = options.checksum;
    this.#pace = options.pace;
  }

  /** Bytes of the file so far. */
  get bytes(): number {
    return this.#at;
  }

  /** CRC-32C of all of them. */
  get checksum(): number {
    return this.#checksum;
  }

  /** Returns whether a sync has ended or begun. Throws what the disk throws, now or the next time; a short write is its refusal, too. */
  async append(bytes: Uint8Array): Promise<boolean> {
    const written = await this.#file.write(bytes, this.#at);
    if (written !== bytes.length) throw new Error(`only ${written} of ${bytes.length} bytes were written`);
    this.#checksum = crc32c(this.#checksum, bytes);
    this.#at += bytes.length;
    this.#dirty += bytes.length;
    const { bytes: dirtyMax, isAwaited } = this.#pace();
    if (this.#dirty < dirtyMax) return false;
    await this.#beginSync();
    if (isAwaited) await this.#syncing;
    return true;
  }

  /** Makes all of it durable. */
  async sync(): Promise<void> {
    await this.#beginSync();
    await this.#syncing;
  }

  /** Waits for the one before: a refusal must not be passed over. */
  async #beginSync(): Promise<void> {
    await this.#syncing;
    this.#dirty = 0;
    this.#syncing = this.#file.sync();
    // Whoever awaits it next hears of it.
    this.#syncing.catch(() => {});
  }

  async close(): Promise<void> {
    await this.#syncing.catch(() => {});
    await this.#file.close();
  }
}
