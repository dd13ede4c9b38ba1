/** Reads processes and their sockets from /proc; see proc(5). Processes may exit at any moment. */
import { readdirSync, readlinkSync } from "node:fs";
import { readOrEmpty } from "../../host/read-file.ts";

export function processIds(): number[] {
  return readdirSync("/proc").map(Number).filter(Number.isInteger);
}

/** PF_FORKNOEXEC */
const forkedFlag = 0x40;

/** Empty for a process between fork and exec, which still shows the command line of its parent. */
export function commandLineOf(pid: number): string[] {
  // Read first, because the kernel clears the flag only after it has replaced the command line.
  const stat = readOrEmpty(`/proc/${pid}/stat`);
  const flags = Number(stat.slice(stat.lastIndexOf(")") + 2).split(" ")[6]);
  return flags & forkedFlag ? [] : readOrEmpty(`/proc/${pid}/cmdline`).split("\0").slice(0, -1);
}

/** The sockets that listen on a TCP port, named as in /proc/PID/fd. */
export function listenersOn(port: number): Set<string> {
  const rows = (readOrEmpty("/proc/net/tcp") + readOrEmpty("/proc/net/tcp6")).split("\n");
  const listening = rows
    .map((row) => row.trim().split(/\s+/))
    .filter(([, local, , state]) => state === "0A" && Number.parseInt(local!.split(":")[1]!, 16) === port);
  return new Set(listening.map((fields) => `socket:[${fields[9]}]`));
}

export function holdsAny(pid: number, sockets: ReadonlySet<string>): boolean {
  const holds = (descriptor: string): boolean => {
    try {
      return sockets.has(readlinkSync(`/proc/${pid}/fd/${descriptor}`));
    } catch {
      return false;
    }
  };
  try {
    return readdirSync(`/proc/${pid}/fd`).some(holds);
  } catch {
    return false;
  }
}

/** Such as `nginx (process 80)`. */
export function holderOf(sockets: ReadonlySet<string>): string | null {
  const pid = processIds().findLast((each) => holdsAny(each, sockets));
  return pid === undefined ? null : `${readOrEmpty(`/proc/${pid}/comm`).trim()} (process ${pid})`;
}
