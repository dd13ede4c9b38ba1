/**
 * Finds the directory of a deployer's replica that is filling a disk. One instance follows the free bytes, or the free inodes, of one disk.
 *
 * 1. The directories are measured whenever the distance to the floor has halved, so a steady disk causes no measurement.
 * 2. At the floor, the directory that has grown most since the last measurement is to blame, if deployers used most of what was lost.
 * 3. It is spared while another directory has used more of the space below twice the floor, so that production outlives a preview that
 *    has filled the disk. That does not apply to a low priority, or in the last quarter of the floor.
 * 4. The floor then drops to half of what is free.
 */

export interface Level {
  readonly free: number;
  readonly total: number;
}

/** The size of each directory. */
export type Sizes = ReadonlyMap<string, number>;

export class DiskPressure {
  readonly #floorMax: number;
  #level: Level = { free: 0, total: 0 };
  #floor = 0;
  #baseline: { readonly free: number; readonly sizes: Sizes } | null = null;
  /** Since the last measurement at twice the floor or more. */
  #growth: Sizes = new Map();

  constructor(floorMax: number) {
    this.#floorMax = floorMax;
  }

  get #usualFloor(): number {
    return Math.min(this.#level.total / 4, this.#floorMax);
  }

  /** What may be used before the next measurement is due. */
  get spare(): number {
    const distance = (this.#baseline?.free ?? 0) - this.#floor;
    // A baseline close to the floor would show too little growth to judge by.
    const next = distance > this.#floor / 4 ? this.#floor + distance / 2 : this.#floor;
    return this.#level.free - next;
  }

  /** What must be free before a stopped replica starts again. */
  get resumesAt(): number {
    return 1.25 * this.#usualFloor;
  }

  get hasRecovered(): boolean {
    return this.#level.free >= this.resumesAt;
  }

  /** True if the directories have to be measured now. */
  observe(level: Level): boolean {
    this.#level = level;
    const { free } = level;
    const highest = this.hasRecovered ? this.#usualFloor : Math.min(this.#usualFloor, free / 2);
    this.#floor = Math.max(Math.min(this.#floor, this.#usualFloor), highest);
    const hasGained = !this.#baseline || free > 1.25 * this.#baseline.free;
    return hasGained || this.spare < 0;
  }

  /** Returns the directory to blame, if there is one. */
  measured(sizes: Sizes, hasLowPriority: (path: string) => boolean): string | null {
    const [{ free }, before] = [this.#level, this.#baseline];
    this.#baseline = { free, sizes };
    const recent = [...sizes]
      .map(([path, size]) => ({ path, amount: size - (before?.sizes.get(path) ?? size) }))
      .sort((a, b) => b.amount - a.amount);
    const counted = free < 2 * this.#usualFloor ? recent : [];
    this.#growth = new Map(counted.map(({ path, amount }) => [path, amount + (this.#growth.get(path) ?? 0)]));
    if (!before || free >= this.#floor) return null;
    this.#floor = free / 2;
    const [writer] = recent;
    const total = recent.reduce((sum, { amount }) => sum + Math.max(amount, 0), 0);
    if (!writer || total === 0 || 2 * total < before.free - free) return null;
    const isSpared =
      this.#growth.get(writer.path)! < Math.max(...this.#growth.values()) &&
      !hasLowPriority(writer.path) &&
      free >= this.#usualFloor / 4;
    return isSpared ? null : writer.path;
  }
}
