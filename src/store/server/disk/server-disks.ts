/** The room on the disks of a member: the one of its data and, where `--wal-dir` names another, the one of its log. */
import { realpath, stat } from "node:fs/promises";
import type { Clock, Logger } from "../../../base/ports.ts";
import type { DataDirectory } from "../../storage/data-dir/data-directory.ts";
import { DiskRoom } from "../../storage/disk-room.ts";
import { DiskSpace, type DiskWatch } from "./disk-space.ts";

export interface ServerDisks {
  readonly data: DiskSpace;
  /** The same one, if the log has no disk of its own. */
  readonly log: DiskSpace;
  /** Both as one: what fills either is refused. */
  readonly all: DiskWatch;
}

/** Looks at the disks for the first time. Throws what a file system says. */
export async function openDisks(
  directories: Pick<DataDirectory, "path" | "wal">,
  modules: { readonly clock: Clock; readonly logger: Logger },
): Promise<ServerDisks> {
  const open = (directory: string): Promise<DiskSpace> =>
    DiskSpace.open({ port: new DiskRoom({ directory }), ...modules });
  const data = await open(directories.path);
  // A new member has no log yet; with --wal-dir there is a link to its place.
  const wal = await realpath(directories.wal).catch(() => null);
  if (wal === null || (await stat(wal)).dev === (await stat(directories.path)).dev) {
    return { data, log: data, all: data };
  }
  const log = await open(wal);
  return { data, log, all: new BothDisks(data, log) };
}

class BothDisks implements DiskWatch {
  readonly #disks: readonly [DiskSpace, DiskSpace];

  constructor(data: DiskSpace, log: DiskSpace) {
    this.#disks = [data, log];
  }

  get isLow(): boolean {
    return this.#disks.some((disk) => disk.isLow);
  }

  get isBlocking(): boolean {
    return this.#disks.some((disk) => disk.isBlocking);
  }

  /** Of the fuller one. */
  get freeBytes(): number {
    return Math.min(...this.#disks.map((disk) => disk.freeBytes));
  }

  onLook(listener: () => void): void {
    for (const disk of this.#disks) disk.onLook(listener);
  }

  async settled(): Promise<void> {
    for (const disk of this.#disks) await disk.settled();
  }

  async wasLow(): Promise<boolean> {
    const low = await Promise.all(this.#disks.map((disk) => disk.wasLow()));
    return low.includes(true);
  }

  async close(): Promise<void> {
    await Promise.all(this.#disks.map((disk) => disk.close()));
  }
}
