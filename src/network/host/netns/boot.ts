/** This boot of the host: what was given to containers before it belongs to nobody any more. */
import { readFileSync } from "node:fs";
import { uptime } from "node:os";

export interface Boot {
  /** The kernel's name for it. */
  readonly id: string;
  /** Wall milliseconds; wrong on a host whose clock was set since. */
  readonly at: number;
}

export function thisBoot(): Boot {
  const id = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  return { id, at: Date.now() - uptime() * 1000 };
}
