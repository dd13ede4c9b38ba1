/**
 * Prepares the file of the next segment while the present one fills, so that a rotation does not wait for
 * it. A preparation that fails is tried again by the rotation, which then reports it; except for a full disk: that is
 * waited out, because nothing of the log has been touched. The rotation needs no room beyond this file.
 */
import { join } from "node:path";
import { isNoSpace } from "../no-space.ts";
import { reserve, writeZeros } from "./fill.ts";
import type { LogFiles } from "./log-files.ts";

/** Who keeps account of the disk. */
export interface LogRoom {
  /** How large a new segment may be that would be `wanted` bytes. */
  segmentBytes(wanted: number): number;
  /** There was no room for a file of `bytes`. Resolves when it is worth another try, rejects to give up. */
  full(bytes: number): Promise<void>;
}

/** Without an account a full disk is a failure like any other. */
export const noAccount: LogRoom = {
  segmentBytes: (wanted) => wanted,
  full: async () => {
    throw Object.assign(new Error("not enough disk space"), { code: "ENOSPC" });
  },
};

/** A segment that is filled with zeros is short, so that few zeros are wasted when the load rises. */
const zeroedBytesMax = 8 * 1024 * 1024;

export class NextSegment {
  readonly path: string;
  readonly #bytes: number;
  readonly #files: LogFiles;
  readonly #room: LogRoom;
  /** The size of the file, 0 if it could not be made. */
  #ready: Promise<number> | null = null;
  #stopped = false;

  constructor(options: { directory: string; bytes: number }, modules: { files: LogFiles; room: LogRoom }) {
    this.path = join(options.directory, "next.tmp");
    this.#bytes = options.bytes;
    this.#files = modules.files;
    this.#room = modules.room;
  }

  /** Begins to prepare, unless that has begun. Written zeros make small writes faster, but double the bytes written. */
  start(withZeros: boolean): void {
    if (this.#ready) return;
    const bytes = this.#room.segmentBytes(withZeros ? Math.min(this.#bytes, zeroedBytesMax) : this.#bytes);
    const fill = withZeros ? writeZeros : reserve;
    this.#ready = fill(this.#files, this.path, { from: 0, to: bytes }, () => this.#stopped).then(
      () => (this.#stopped ? 0 : bytes),
      () => 0,
    );
  }

  /** Resolves when a file of at least `bytesMin` is there; it is the caller's now. Throws what the file system says. */
  async take(bytesMin: number): Promise<string> {
    this.start(false);
    let bytes = (await this.#ready) ?? 0;
    this.#ready = null;
    while (bytes === 0 || bytes < bytesMin) {
      const wanted = Math.max(bytesMin, bytes === 0 ? this.#room.segmentBytes(this.#bytes) : 0);
      try {
        await reserve(this.#files, this.path, { from: bytes, to: wanted }, () => false);
        bytes = wanted;
      } catch (error) {
        if (!isNoSpace(error)) throw error;
        // What was made of it would keep the room that somebody else waits for.
        await this.#files.unlink(this.path).catch(() => {});
        bytes = 0;
        await this.#room.full(wanted);
      }
    }
    return this.path;
  }

  /** Stops preparing and removes the file. */
  async close(): Promise<void> {
    this.#stopped = true;
    if ((await this.#ready) === null) return;
    await this.#files.unlink(this.path).catch(() => {});
  }
}
