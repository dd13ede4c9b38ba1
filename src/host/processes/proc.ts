import { readdir, readFile } from "node:fs/promises";
import { readOrEmpty } from "../read-file.ts";

export interface ProcessStat {
  /** At most 15 bytes of it. */
  readonly program: string;
  /** `Z`: it has ended, and its parent has not taken its status. */
  readonly state: string;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  /** In clock ticks since boot. With the PID, it tells a process from a later one. */
  readonly startedAt: number;
}

export async function allPids(): Promise<number[]> {
  return (await readdir("/proc")).filter((name) => /^\d+$/.test(name)).map(Number);
}

/** What it was started with, beginning with its own name. */
export async function wordsOf(pid: number): Promise<string[]> {
  return (await readFile(`/proc/${pid}/cmdline`, "latin1").catch(() => "")).split("\0");
}

export async function statOf(pid: number): Promise<ProcessStat | null> {
  return parseStat(await readFile(`/proc/${pid}/stat`, "latin1").catch(() => ""));
}

/** As `statOf`, for whoever cannot wait. */
export function statNow(pid: number): ProcessStat | null {
  return parseStat(readOrEmpty(`/proc/${pid}/stat`));
}

/** `4711 (any name) S 1 4711 4711 ...`; the name may hold parentheses and blanks, too. */
function parseStat(text: string): ProcessStat | null {
  const end = text.lastIndexOf(")");
  if (end < 0) return null;
  const fields = text.slice(end + 2).split(" ", 20);
  const [parent, group, session] = fields.slice(1, 4).map(Number) as [number, number, number];
  const program = text.slice(text.indexOf("(") + 1, end);
  return { program, state: fields[0]!, parent, group, session, startedAt: Number(fields[19]) };
}
