/** Tells a hung disk from a slow one: a slow disk still completes other writes. */
import { hostTimings } from "../../../../units/core/host-timings.ts";

export interface Mount {
  /** `MAJOR:MINOR`, which all mounts of a file system share. */
  readonly device: string;
  /** Such as `/dev/sda2`. */
  readonly source: string;
  readonly type: string;
}

/** The mount that a resolved path is on. See proc_pid_mountinfo(5). */
export function mountOf(path: string, mountInfo: string): Mount | undefined {
  const escaped = `${path}/`.replace(
    /[ \t\n\\]/g,
    (each) => `\\${each.charCodeAt(0).toString(8).padStart(3, "0")}`,
  );
  const fields = mountInfo
    .split("\n")
    .map((line) => line.split(" "))
    .filter(([, , , , point]) => point === "/" || escaped.startsWith(`${point}/`))
    .sort((a, b) => a[4]!.length - b[4]!.length)
    .at(-1);
  if (!fields) return undefined;
  const [type, source] = fields.slice(fields.indexOf("-") + 1);
  return { device: fields[2]!, source: source!, type: type! };
}

/** From /proc/diskstats. btrfs and ZFS have device numbers of their own, and unless their source names a disk, any disk may be theirs. */
export function completedWrites({ device, source, type }: Mount, diskStats: string): number {
  const all = diskStats
    .trim()
    .split("\n")
    .map((line) => line.trim().split(/ +/));
  const own = all.filter(
    ([major, minor, name]) => `${major}:${minor}` === device || `/dev/${name}` === source,
  );
  const rows = own.length === 0 && (type === "btrfs" || type === "zfs") ? all : own;
  return rows.reduce((sum, fields) => sum + Number(fields[7] ?? 0), 0);
}

/** A write that has not returned. It counts checks and not time, so an agent that was suspended suspects no disk. */
export class PendingWrite {
  checks = 0;
  /** The checks that have seen the same number of completed writes. */
  #idleChecks = 0;
  #completed: number | undefined;

  /** Counts one more check. */
  isHungAfter(completed: number): boolean {
    this.checks++;
    this.#idleChecks = completed === this.#completed ? this.#idleChecks + 1 : 1;
    this.#completed = completed;
    const { check, hungDisk, busyDisk } = hostTimings;
    return this.#idleChecks * check >= hungDisk || this.checks * check >= busyDisk;
  }
}
