/** Limit*= as the kernel takes them. */
import { readFile } from "node:fs/promises";
import type { LimitName, ResourceLimit } from "../core/directives/exec-settings.ts";
import type { Launch } from "./launch.ts";

/** Numbers of RLIMIT_* (getrlimit(2)). */
const numbers: Readonly<Record<LimitName, number>> = {
  CPU: 0,
  FSIZE: 1,
  DATA: 2,
  STACK: 3,
  CORE: 4,
  RSS: 5,
  NPROC: 6,
  NOFILE: 7,
  MEMLOCK: 8,
  AS: 9,
  LOCKS: 10,
  SIGPENDING: 11,
  MSGQUEUE: 12,
  NICE: 13,
  RTPRIO: 14,
  RTTIME: 15,
};

/** systemd's DefaultLimitNOFILE=. Node has raised its own soft limit, and some programs walk through all that they may have. */
const openFiles = { soft: 1024, hard: 524_288 };

export async function kernelLimits(limits: readonly ResourceLimit[]): Promise<Launch["limits"]> {
  const given = limits.map(({ name, soft, hard }) => ({ resource: numbers[name], soft, hard }));
  if (limits.some(({ name }) => name === "NOFILE")) return given;
  const own = await readFile("/proc/self/limits", "latin1").catch(() => "");
  const most = Number(/^Max open files +\S+ +(\d+)/m.exec(own)?.[1] ?? openFiles.hard);
  const hard = Math.min(openFiles.hard, most);
  return [...given, { resource: numbers.NOFILE, soft: Math.min(openFiles.soft, hard), hard }];
}
