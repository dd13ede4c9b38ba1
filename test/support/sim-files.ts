/**
 * A disk in memory, for the real Wal: `LogFiles` with everything a disk can do to it. One `SimDisk` outlives the processes
 * that use it; each start of a process takes new `files` from it.
 *
 *     const disk = new SimDisk({}, { random, clock });
 *     let files = disk.start();                  // a process begins
 *     const { wal } = await Wal.open({ directory: "/wal", ... }, { logger, files });
 *     disk.kill();                               // kill -9: the kernel's cache stays
 *     disk.cut();                                // power cut: what was not synced stays, goes or is torn, sector by sector
 *     files = disk.start();
 *
 * Faults are plain fields, to be set at any moment: `faults` (EIO, short writes, latency), `capacityBytes`, `otherBytes`.
 */
import { dirname } from "node:path";
import { Instant } from "../../src/base/ids.ts";
import type { Clock } from "../../src/base/ports.ts";
import type {
  DurableFile,
  FillableFile,
  LogFiles,
  LoopTimes,
  ReadableFile,
} from "../../src/store/storage/wal/log-files.ts";
import type { SeededRandom } from "./random.ts";
import { SimInode } from "./sim-inode.ts";
import { SimNames } from "./sim-names.ts";

/** Probabilities of one operation, and how long one takes. */
export interface DiskFaults {
  /** A write, durable or not, fails with EIO and leaves any part of itself behind. */
  writeFails: number;
  /** A write takes fewer bytes than it was given. */
  writeShort: number;
  /** A sync, of a file or of a directory, fails with EIO; what it was to sync may be lost although it can be read. */
  syncFails: number;
  /** Every operation takes a time uniform in this range. */
  latencyMs: readonly [low: number, high: number];
}

export interface SimDiskOptions {
  /** Room on the disk; without bound unless given. */
  readonly capacityBytes?: number;
  readonly faults?: Partial<DiskFaults>;
}

/** A write into the cache that was not answered yet. */
interface InFlight {
  readonly inode: SimInode;
  readonly position: number;
  readonly before: Buffer;
  readonly stamp: number;
  readonly taken: number;
  readonly failed: boolean;
  readonly path: string;
}

export class SimDisk {
  readonly names: SimNames = new SimNames();
  readonly random: SeededRandom;
  /** That of the world; a process may bring its own to `start`, which can be frozen. */
  readonly clock: Clock;
  readonly faults: DiskFaults;
  capacityBytes: number;
  /** What others keep on the disk: level, other programs. */
  otherBytes = 0;
  /** While above zero, no operation completes. */
  hangs = 0;
  readonly inFlight: Set<InFlight> = new Set();
  #process: SimProcessFiles | null = null;

  constructor(options: SimDiskOptions, modules: { random: SeededRandom; clock: Clock }) {
    this.random = modules.random;
    this.clock = modules.clock;
    this.capacityBytes = options.capacityBytes ?? Number.POSITIVE_INFINITY;
    this.faults = { writeFails: 0, writeShort: 0, syncFails: 0, latencyMs: [0.1, 0.4], ...options.faults };
  }

  /** The files as a new process sees them; the one before must be gone. Directories other than "/" are made by it. */
  start(clock: Clock = this.clock): LogFiles {
    if (this.#process?.alive) throw new Error("the process before is still alive");
    this.#process = new SimProcessFiles(this, clock);
    return this.#process;
  }

  /** An event loop that sleeps now and then, so that the log alternates between blocking writes and the thread pool. */
  loop(clock: Clock = this.clock): LoopTimes {
    let idleMs = 0;
    return { now: () => clock.now(), idleMs: () => (this.random.chance(0.1) ? ++idleMs : idleMs) };
  }

  /** kill -9: what was asked and not answered happened, happened in the kernel's cache only, or did not happen. */
  kill(): void {
    this.#end();
    for (const one of this.inFlight) {
      const way = this.random.below(3);
      if (way === 0) one.inode.write(one.before, one.position);
      else if (way === 1) one.inode.sync(one.stamp);
    }
    this.inFlight.clear();
  }

  /** The power goes, and with it the process, if there is one. */
  cut(): void {
    this.#end();
    this.inFlight.clear();
    this.names.cut(this.random);
    for (const inode of this.names.inodes()) inode.cut(this.random);
  }

  /** By files with a name, and by others. */
  usedBytes(): number {
    let used = this.otherBytes;
    for (const inode of this.names.inodes()) used += inode.bytes.length;
    return used;
  }

  /** What statfs would say is free. */
  freeBytes(): number {
    return Math.max(0, this.capacityBytes - this.usedBytes());
  }

  /** Turns over one bit of a file, as a medium that rots does. Returns where, or null if there is no such byte. */
  flipBit(chosen: (path: string) => boolean = () => true): { path: string; offset: number } | null {
    const paths = this.names.paths().filter((path) => chosen(path) && this.names.get(path)!.bytes.length > 0);
    if (paths.length === 0) return null;
    const path = this.random.pick(paths.sort());
    const inode = this.names.get(path)!;
    const offset = this.random.below(inode.bytes.length);
    inode.flip(offset, this.random.below(8));
    return { path, offset };
  }

  #end(): void {
    if (this.#process) this.#process.alive = false;
    this.#process = null;
  }
}

class SimProcessFiles implements LogFiles {
  alive = true;
  readonly #disk: SimDisk;
  readonly #clock: Clock;

  constructor(disk: SimDisk, clock: Clock) {
    this.#disk = disk;
    this.#clock = clock;
  }

  async makeDirectory(path: string): Promise<void> {
    await this.#turn();
    this.#disk.names.makeDirectory(path);
  }

  async list(directory: string): Promise<string[]> {
    await this.#turn();
    const { names } = this.#disk;
    if (!names.hasDirectory(directory)) throw refusal("ENOENT", directory);
    return names
      .paths()
      .filter((path) => dirname(path) === directory)
      .map((path) => path.slice(directory.length + 1));
  }

  openToRead(path: string): ReadableFile {
    const inode = this.#existing(path);
    return {
      size: inode.bytes.length,
      read: (into, offset, length, position) => {
        this.#assertAlive();
        const part = inode.bytes.subarray(position, position + length);
        into.set(part, offset);
        return part.length;
      },
      close() {},
    };
  }

  openDurable(path: string): DurableFile {
    const inode = this.#existing(path);
    return {
      size: inode.bytes.length,
      write: (bytes, position) => this.#writeDurable(inode, bytes, position, path),
      writeBlocking: (bytes, position) =>
        this.#disk.hangs > 0 || this.#disk.faults.latencyMs[0] > 5
          ? this.#writeDurable(inode, bytes, position, path)
          : this.#finishWrite(this.#beginWrite(inode, bytes, position, path)),
      close() {},
    };
  }

  async openToFill(path: string): Promise<FillableFile> {
    await this.#turn();
    const { names } = this.#disk;
    let inode = names.get(path);
    if (!inode) {
      if (!names.hasDirectory(dirname(path))) throw refusal("ENOENT", path);
      inode = new SimInode();
      names.change([[path, inode]]);
    }
    return this.#fillable(inode, path);
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#turn();
    this.#disk.names.change([
      [from, undefined],
      [to, this.#existing(from)],
    ]);
  }

  async unlink(path: string): Promise<void> {
    await this.#turn();
    this.#existing(path);
    this.#disk.names.change([[path, undefined]]);
  }

  async syncDirectory(directory: string): Promise<void> {
    await this.#turn();
    if (this.#disk.random.chance(this.#disk.faults.syncFails)) throw refusal("EIO", directory);
    this.#disk.names.sync(directory);
  }

  #fillable(inode: SimInode, path: string): FillableFile {
    return {
      write: async (bytes, position) => {
        await this.#turn();
        const { taken, failed } = this.#take(inode, bytes, position, path);
        inode.write(bytes.subarray(0, taken), position);
        if (failed) throw refusal("EIO", path);
        return taken;
      },
      allocate: async (position, length) => {
        await this.#turn();
        const missing = Math.max(0, position + length - inode.bytes.length);
        // Some files have no fallocate, and on a full disk it fails after taking what there is.
        if (this.#disk.random.chance(0.2)) return false;
        const taken = Math.min(missing, this.#disk.freeBytes());
        inode.write(Buffer.alloc(taken), inode.bytes.length);
        return taken === missing;
      },
      sync: async () => {
        const { stamp } = inode;
        await this.#turn();
        if (this.#disk.random.chance(this.#disk.faults.syncFails)) {
          inode.failSync(this.#disk.random);
          throw refusal("EIO", path);
        }
        inode.sync(stamp);
      },
      close: () => this.#turn(),
    };
  }

  async #writeDurable(inode: SimInode, bytes: Uint8Array, position: number, path: string): Promise<number> {
    const write = this.#beginWrite(inode, bytes, position, path);
    await this.#turn();
    return this.#finishWrite(write);
  }

  #beginWrite(inode: SimInode, bytes: Uint8Array, position: number, path: string): InFlight {
    this.#assertAlive();
    const { taken, failed } = this.#take(inode, bytes, position, path);
    const before = Buffer.from(inode.bytes.subarray(position, position + taken));
    const stamp = inode.write(bytes.subarray(0, taken), position);
    const inFlight = { inode, position, before, stamp, taken, failed, path };
    this.#disk.inFlight.add(inFlight);
    return inFlight;
  }

  #finishWrite(inFlight: InFlight): number {
    const { inode, stamp, taken, failed, path } = inFlight;
    this.#disk.inFlight.delete(inFlight);
    if (failed || this.#disk.random.chance(this.#disk.faults.syncFails)) {
      inode.failSync(this.#disk.random);
      throw refusal("EIO", path);
    }
    inode.sync(stamp);
    return taken;
  }

  /** How much of a write the disk takes. Throws ENOSPC for one that would take room and finds none. */
  #take(
    inode: SimInode,
    bytes: Uint8Array,
    position: number,
    path: string,
  ): { taken: number; failed: boolean } {
    const { random, faults } = this.#disk;
    const room = Math.max(0, inode.bytes.length - position) + this.#disk.freeBytes();
    if (bytes.length > 0 && room === 0) throw refusal("ENOSPC", path);
    const whole = Math.min(bytes.length, room);
    if (random.chance(faults.writeFails)) return { taken: random.below(whole + 1), failed: true };
    return { taken: random.chance(faults.writeShort) ? random.below(whole) : whole, failed: false };
  }

  #existing(path: string): SimInode {
    this.#assertAlive();
    const inode = this.#disk.names.get(path);
    if (!inode) throw refusal("ENOENT", path);
    return inode;
  }

  /** What is left of a dead process must not touch the disk. */
  #assertAlive(): void {
    if (!this.alive) throw refusal("EOWNERDEAD", "the process is dead");
  }

  /** The time that an operation takes. In a process that died meanwhile it never ends. */
  #turn(): Promise<void> {
    const [low, high] = this.#disk.faults.latencyMs;
    return new Promise((resolve) => {
      if (!this.alive) return;
      const complete = (): void => {
        if (!this.alive) return;
        if (this.#disk.hangs > 0) this.#clock.at(Instant(this.#clock.now() + 250), complete);
        else resolve();
      };
      this.#clock.at(Instant(this.#clock.now() + this.#disk.random.between(low, high)), complete);
    });
  }
}

/** An error as Node throws it. */
function refusal(code: string, path: string): Error {
  return Object.assign(new Error(`${code}: ${path}`), { code, path });
}
