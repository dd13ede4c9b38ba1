/** Reads processes and their sockets from /proc; see proc(5). Processes may exit at any moment. */
import { readdirSync, readlinkSync } from "node:fs";
import { readOrEmpty } from "../host/read-file.ts";

export function processIds(): number[] {
  return readdirSync("/proc").map(Number).filter(Number.isInteger);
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
