/**
 * Keeps the disk of a member from running full under it. While less is free than the reserve, the disk is low,
 * long before a write to the log or to level would fail. If the disk is full all the same,
 * because somebody else filled it within a moment, a reserve file is given back, and writers that still find no room wait
 * here. Nothing is lost and nothing stops; when room is back, everything goes on by itself.
 *
 *     free >= reserve                 ok
 *     free < reserve                  low: writes are rejected if the quorum needs this member (disk-alarm.ts)
 *     ENOSPC for a new log segment    half of the reserve file goes; then the log waits here, as level does
 *     free >= 1.5 reserve             ok again, unless a writer waits for more; the reserve file is made anew
 */
import { messageOf } from "../../../base/errors.ts";
import { Instant } from "../../../base/ids.ts";
import type { Clock, Logger, Timer } from "../../../base/ports.ts";
import { alignedTick } from "../../../base/repeat.ts";
import { isNoSpace } from "../../storage/no-space.ts";

/** The disk, as storage/disk-room has it, or the simulation. Every call may throw what a file system says. */
export interface DiskPort {
  space(): Promise<{ readonly freeBytes: number; readonly totalBytes: number }>;
  hasReserve(): Promise<boolean>;
  makeReserve(bytes: number): Promise<void>;
  dropReserve(part?: "half"): Promise<void>;
  /** Throws unless this much can really be written. */
  probe?(bytes: number): Promise<void>;
  wasLow(): Promise<boolean>;
  setLow(low: boolean): Promise<void>;
}

/** What others than the writers want of it. */
export type DiskWatch = Pick<
  DiskSpace,
  "isLow" | "isBlocking" | "freeBytes" | "onLook" | "settled" | "wasLow" | "close"
>;

const mebi = 1024 * 1024;
/** What has to stay free: a sixteenth of the disk, within these bounds. */
const reserveBytesMin = 8 * mebi;
const reserveBytesMax = 256 * mebi;
/** The file that is given back when it comes to the worst: a 32nd of the disk, within these bounds. */
const reserveFileBytesMin = mebi;
const reserveFileBytesMax = 16 * mebi;
/** The log makes segments of its usual size only while this share of what is free beyond the reserve allows it. */
const segmentShare = 1 / 4;
const segmentBytesMin = mebi;
/** Beside twice its own bytes, what level finds free before it is given a batch: it writes a full buffer (4 MiB) to a file, and merges files. */
const levelSlackBytes = 6 * mebi;

/** The reserve file is not made by a start, which has better things to do with the disk. */
const reserveAfterMs = 3000;
const pollMs = 1000;
const lowPollMs = 250;
/** With this many reserves free, the disk is checked less often. Each batch for level still measures the space. */
const ample = { reserves: 16, pollMs: 5000 };

export class DiskSpace {
  readonly #clock: Clock;
  readonly #port: DiskPort;
  readonly #logger: Logger;
  readonly #listeners = new Set<() => void>();
  readonly #waiting = new Set<{ readonly bytes: () => number; readonly done: () => void }>();
  #reserveBytes = reserveBytesMin;
  #reserveFileBytes = reserveFileBytesMin;
  #hasReserve = false;
  /** The start has released only a part of the reserve. */
  #hasRest = false;
  #reserveAt: Instant = Instant(0);
  #timer: Timer | null = null;
  /** The look that the timer began last. */
  #looking: Promise<void> | null = null;
  #closed = false;
  #blockedWriters = 0;
  /** A write has failed, so the reported free space does not count until a probe succeeds: quotas and inodes are not part of it. */
  #needsProbe = false;
  #probing: Promise<void> | null = null;
  /** Bytes free at the last look. */
  freeBytes = 0;
  /** Less than the reserve is free. */
  isLow = false;

  /** Looks at the disk for the first time. A full one gives half of its reserve back at once, so that the member can be opened. */
  static async open(modules: { clock: Clock; port: DiskPort; logger: Logger }): Promise<DiskSpace> {
    const space = new DiskSpace(modules);
    await space.#begin();
    return space;
  }

  private constructor(modules: { clock: Clock; port: DiskPort; logger: Logger }) {
    this.#clock = modules.clock;
    this.#port = modules.port;
    this.#logger = modules.logger;
  }

  /** The log, or the installation of a snapshot, waits in `full`. */
  get isBlocking(): boolean {
    return this.#blockedWriters > 0;
  }

  /** Calls `listener` after every look at the disk, and when a writer begins to wait. */
  onLook(listener: () => void): void {
    this.#listeners.add(listener);
  }

  /** The alarm is down: the next process need not take it down. */
  async settled(): Promise<void> {
    await this.#port.setLow(false).catch(() => {});
  }

  /** Whether the disk is low now, or was when the last process stopped. */
  wasLow(): Promise<boolean> {
    return this.#port.wasLow().catch(() => false);
  }

  /** For the log: how large a new segment may be that would be `wanted` bytes. */
  segmentBytes(wanted: number): number {
    const share = Math.floor((this.freeBytes - this.#reserveBytes) * segmentShare);
    return Math.max(Math.min(wanted, segmentBytesMin), Math.min(wanted, share));
  }

  /** A write has failed for lack of space. */
  writeFailed(): void {
    this.#needsProbe = true;
    this.#setLow();
  }

  /**
   * For who was refused with ENOSPC while making a file of `bytes`: resolves when it is worth another try, at once if the
   * reserve could be given back. Rejects when the member stops.
   */
  async full(bytes: number): Promise<void> {
    this.writeFailed();
    if (this.#hasReserve || this.#hasRest) return this.#releaseHalf();
    this.#blockedWriters++;
    await this.#wait(() => bytes);
    this.#blockedWriters--;
    if (this.#closed) throw Object.assign(new Error("the member is stopping"), { code: "ENOSPC" });
  }

  /**
   * For level: resolves when there is room for a batch of `bytes`, which grows meanwhile, or when the member stops. Never rejects. The reserve
   * file stays for the log and for a restart: the program that filled the disk would take its space at once. Calls `waiting` before it waits.
   */
  async room(bytes: () => number, waiting: () => void = () => {}): Promise<void> {
    const wanted = (): number => 2 * bytes() + levelSlackBytes;
    await this.#measure();
    if (this.freeBytes >= wanted() || this.#closed) return;
    this.#setLow();
    waiting();
    await this.#wait(wanted);
  }

  /** Who waits for room is let go: `full` rejects, `room` resolves. Resolves when nothing is written any more. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#timer?.cancel();
    for (const { done } of this.#waiting) done();
    this.#waiting.clear();
    await this.#looking;
  }

  async #begin(): Promise<void> {
    const { totalBytes } = await this.#port.space();
    this.#reserveBytes = within(totalBytes / 16, reserveBytesMin, reserveBytesMax);
    this.#reserveFileBytes = within(totalBytes / 32, reserveFileBytesMin, reserveFileBytesMax);
    this.#hasReserve = await this.#port.hasReserve();
    this.#reserveAt = Instant(this.#clock.now() + reserveAfterMs);
    await this.#measure();
    // The program that filled the disk takes what this start leaves, and the next start needs space too.
    if (this.freeBytes < levelSlackBytes) {
      await this.#releaseHalf();
      this.#hasRest = true;
    }
    await this.#look();
  }

  async #look(): Promise<void> {
    await this.#measure();
    const wanted = [...this.#waiting].map(({ bytes }) => bytes());
    if (this.freeBytes < this.#reserveBytes) this.#setLow();
    else if (this.freeBytes >= Math.max(1.5 * this.#reserveBytes, ...wanted)) await this.#setOk();
    for (const one of [...this.#waiting]) {
      if (this.freeBytes < one.bytes()) continue;
      this.#waiting.delete(one);
      one.done();
    }
    for (const listener of this.#listeners) listener();
    if (this.#closed) return;
    const isAmple = this.#hasReserve && this.freeBytes > ample.reserves * this.#reserveBytes;
    const next = isAmple
      ? alignedTick(this.#clock, ample.pollMs)
      : Instant(this.#clock.now() + (this.isLow ? lowPollMs : pollMs));
    this.#lookAt(next);
  }

  #lookAt(at: Instant): void {
    this.#timer = this.#clock.at(at, () => {
      this.#timer = null;
      this.#looking = this.#look();
    });
  }

  async #measure(): Promise<void> {
    try {
      const { freeBytes } = await this.#port.space();
      const isInDoubt = (): boolean => this.#needsProbe && freeBytes >= reserveBytesMin;
      if (isInDoubt()) await this.#probe();
      this.freeBytes = isInDoubt() ? 0 : freeBytes;
    } catch (error) {
      // What was seen last stands; a disk that does not answer shows itself at the next write.
      this.#logger.warn({ error: messageOf(error) }, "failed to read free disk space");
    }
  }

  #probe(): Promise<void> {
    this.#probing ??= (async () => {
      const error = await Promise.resolve(this.#port.probe?.(levelSlackBytes)).catch(
        (cause: unknown) => cause,
      );
      this.#needsProbe = isNoSpace(error);
      this.#probing = null;
    })();
    return this.#probing;
  }

  #setLow(): void {
    if (this.isLow) return;
    this.isLow = true;
    const fields = { freeBytes: this.freeBytes, reserveBytes: this.#reserveBytes };
    this.#logger.error(fields, "disk almost full; free some space");
    void this.#port.setLow(true).catch(() => {});
  }

  async #setOk(): Promise<void> {
    if (this.isLow) {
      this.isLow = false;
      this.#logger.info({ freeBytes: this.freeBytes }, "disk space recovered");
    }
    const needed = 1.5 * this.#reserveBytes + this.#reserveFileBytes;
    if (this.#closed || this.#hasReserve || this.freeBytes < needed || this.#clock.now() < this.#reserveAt)
      return;
    try {
      await this.#port.makeReserve(this.#reserveFileBytes);
      this.#hasReserve = true;
    } catch (error) {
      this.#logger.warn({ error: messageOf(error) }, "failed to create the disk reserve file");
      await this.#port.dropReserve().catch(() => {});
    }
  }

  /** The other half stays, because LevelDB needs space to open. */
  async #releaseHalf(): Promise<void> {
    this.#hasReserve = false;
    this.#hasRest = false;
    try {
      await this.#port.dropReserve("half");
      this.#logger.warn({}, "disk full; released half of what is left of the disk reserve");
    } catch (error) {
      this.#logger.warn({ error: messageOf(error) }, "failed to release the disk reserve");
    }
  }

  #wait(bytes: () => number): Promise<void> {
    if (this.#closed) return Promise.resolve();
    this.#logger.warn({ bytes: bytes(), freeBytes: this.freeBytes }, "disk full; waiting for free space");
    // The next look may have been planned for a disk with ample space.
    if (this.#timer) {
      this.#timer.cancel();
      this.#lookAt(Instant(this.#clock.now() + lowPollMs));
    }
    for (const listener of this.#listeners) listener();
    return new Promise((done) => void this.#waiting.add({ bytes, done }));
  }
}

function within(value: number, min: number, max: number): number {
  return Math.floor(Math.max(min, Math.min(max, value)));
}
