import { existsSync, readFileSync } from "node:fs";

/** Why this machine cannot have the pools of standbys, or undefined. */
export function poolSkipReason(): string | undefined {
  if (process.geteuid?.() !== 0) return "needs root";
  if (!existsSync("/usr/bin/btrfs")) return "needs the package btrfs-progs";
  const hasBtrfs = /\tbtrfs$/m.test(readFileSync("/proc/filesystems", "utf8"));
  return hasBtrfs && existsSync("/dev/loop-control")
    ? undefined
    : "needs a kernel with btrfs and loop devices";
}
