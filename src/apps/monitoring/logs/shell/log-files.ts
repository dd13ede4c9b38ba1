/** Reads the log files of the embedded supervisor (units/supervisor/host/log-keeper.ts) in chunks. */

import { type FileHandle, open, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf, messageOf, unlessMissing } from "../../../../base/errors.ts";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import {
  type LogLine as FileLine,
  LineDecoder,
  wholeFrameBytes,
} from "../../../../units/supervisor/host/log-frame.ts";
import { type LogLine, shortened } from "../core/records.ts";
import { Tail } from "../core/tail.ts";
import { covers, type LogTarget } from "../core/target.ts";
import { mergeByTime } from "./by-time.ts";
import type { LogBatch, LogReader } from "./ports.ts";

/** Larger than any frame. */
const chunkBytes = 128 * 1024;
/** Only the replicas with the highest serials are read. */
const unitsMax = 256;

export class LogFilesReader implements LogReader {
  readonly #options: { readonly directory: string; readonly target: LogTarget; readonly since: number };
  #logs = new Map<string, UnitLog>();

  constructor(options: { readonly directory: string; readonly target: LogTarget; readonly since: number }) {
    this.#options = options;
  }

  async read(limits: { readonly lines: number; readonly bytes: number }): Promise<LogBatch> {
    const { directory, since } = this.#options;
    const tail = new Tail<LogLine>(limits.lines);
    let count = 0;
    let hasSkipped = false;
    try {
      const units = await this.#units();
      this.#logs = new Map(
        units.map((unit) => [unit, this.#logs.get(unit) ?? new UnitLog(join(directory, unit))]),
      );
      for (const [unit, log] of this.#logs) {
        const skippedUntil = await log.read(limits.bytes, (lines) => {
          const wanted = lines.filter(({ wallMs }) => wallMs >= since);
          count += wanted.length;
          for (const { wallMs, text } of wanted.slice(Math.max(0, wanted.length - limits.lines)))
            tail.add({ time: wallMs, unit, text: shortened(text) });
        });
        if (skippedUntil !== null && skippedUntil >= since) hasSkipped = true;
      }
    } catch (error) {
      if (errnoOf(error) === undefined) throw error;
      throw unavailable(`cannot read the logs in ${directory}: ${messageOf(error)}`);
    }
    const lines = tail.lines();
    return { lines, isCut: hasSkipped || count > lines.length };
  }

  async *search(): AsyncGenerator<readonly LogLine[]> {
    const { directory } = this.#options;
    try {
      yield* mergeByTime((await this.#units()).map((unit) => wholeLog(join(directory, unit), unit)));
    } catch (error) {
      if (errnoOf(error) === undefined) throw error;
      throw unavailable(`cannot read the logs in ${directory}: ${messageOf(error)}`);
    }
  }

  async #units(): Promise<string[]> {
    const { directory, target } = this.#options;
    const files = (await unlessMissing(readdir(directory))) ?? [];
    const units = new Set(
      files.map((file) => file.replace(/\.1$/, "")).filter((unit) => covers(target, unit)),
    );
    return [...units].sort((a, b) => a.length - b.length || (a < b ? -1 : 1)).slice(-unitsMax);
  }
}

interface OpenFile {
  readonly handle: FileHandle;
  readonly inode: number;
  readonly size: number;
}

/** Adds the rotated and the current file to `files`, which the caller closes also after an error. */
async function openFiles(currentPath: string, files: OpenFile[]): Promise<void> {
  // In this order, a rotation between the two calls opens one file twice instead of missing one.
  for (const path of [currentPath, `${currentPath}.1`]) {
    const handle = await unlessMissing(open(path));
    const { ino: inode = 0, size = 0 } = (await handle?.stat()) ?? {};
    if (handle) files.unshift({ handle, inode, size });
  }
}

async function* wholeLog(path: string, unit: string): AsyncGenerator<LogLine[]> {
  const files: OpenFile[] = [];
  const decoder = new LineDecoder();
  const lineOf = ({ wallMs, text }: FileLine): LogLine => ({ time: wallMs, unit, text: shortened(text) });
  try {
    await openFiles(path, files);
    for (const { handle, size } of new Map(files.map((file) => [file.inode, file])).values())
      for (let offset = 0; offset < size; ) {
        const frames = await framesAt(
          handle,
          offset,
          Buffer.allocUnsafe(Math.min(chunkBytes, size - offset)),
        );
        if (frames.length === 0) break;
        offset += frames.length;
        yield decoder.push(frames).map(lineOf);
      }
    yield decoder.flush().map(lineOf);
  } finally {
    for (const { handle } of files) await handle.close();
  }
}

async function framesAt(handle: FileHandle, offset: number, buffer: Buffer): Promise<Buffer> {
  const { bytesRead } = await handle.read(buffer, 0, buffer.length, offset);
  return buffer.subarray(0, wholeFrameBytes(buffer.subarray(0, bytesRead)));
}

/** A position in the current and the rotated log file of one unit. */
class UnitLog {
  readonly #path: string;
  #inode: number | null = null;
  #offset = 0;
  #decoder = new LineDecoder();

  constructor(path: string) {
    this.#path = path;
  }

  /** Passes on the lines of the newest `bytes` that are unread. If there were more, gives the time at which the lines resume. */
  async read(bytes: number, take: (lines: readonly FileLine[]) => void): Promise<number | null> {
    const isFirst = this.#inode === null;
    const current = await unlessMissing(stat(this.#path));
    const isIdle = current?.ino === this.#inode && current.size === this.#offset;
    const files: OpenFile[] = [];
    try {
      if (!isIdle) await openFiles(this.#path, files);
      const skippedUntil = await this.#readFiles(files, bytes, take);
      // A line without a newline is shown once the program has stopped writing it.
      if (isFirst || isIdle) take(this.#decoder.flush());
      return skippedUntil;
    } finally {
      for (const { handle } of files) await handle.close();
    }
  }

  async #readFiles(
    files: readonly OpenFile[],
    bytes: number,
    take: (lines: readonly FileLine[]) => void,
  ): Promise<number | null> {
    const known = files.findIndex(({ inode, size }) => inode === this.#inode && size >= this.#offset);
    if (known < 0 && files.length > 0) this.#offset = 0;
    const unread = files.slice(Math.max(0, known));
    let excess = unread.reduce((sum, { size }) => sum + size, -this.#offset) - bytes;
    let isSkipping = false;
    let skippedUntil: number | null = null;
    const buffer = Buffer.allocUnsafe(unread.length > 0 ? chunkBytes : 0);
    for (const { handle, inode, size } of unread) {
      if (inode !== this.#inode) [this.#inode, this.#offset] = [inode, 0];
      while (this.#offset < size) {
        const { length } = await framesAt(handle, this.#offset, buffer);
        if (length === 0) break;
        this.#offset += length;
        excess -= length;
        // Frames can only be found from the start of a file, so skipping also reads them.
        if (excess > 0) {
          [isSkipping, this.#decoder] = [true, new LineDecoder()];
          continue;
        }
        const lines = this.#decoder.push(buffer.subarray(0, length));
        // The first line after a gap may lack its beginning.
        if (isSkipping && skippedUntil === null) skippedUntil = lines.shift()?.wallMs ?? null;
        take(lines);
      }
    }
    return skippedUntil;
  }
}
