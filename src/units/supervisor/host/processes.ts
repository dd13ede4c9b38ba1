/** Signals to the processes of a unit: those in its control group, or, without one, all that descend from its keepers. */
import { setTimeout as delay } from "node:timers/promises";
import { SharedRun } from "../../../base/shared-run.ts";
import { allPids, statNow, statOf } from "../../../host/processes/proc.ts";
import { sigkill } from "../core/directives/signals.ts";
import { launcherName } from "./run-directory.ts";
import type { UnitGroup } from "./unit-group.ts";

/** Who forks faster than he is killed meets the limit of his group; where there is none, this many rounds are tried. */
const roundsMax = 100;
const roundMs = 10;

/** The parent of every process of this host, read once for all who ask at the same time. */
export class ProcessTable {
  #parents = new Map<number, number>();
  #others = new Set<number>();
  readonly #reading = new SharedRun(() => this.#read());

  /** Everybody below these, without themselves. */
  async below(ancestors: readonly number[]): Promise<number[]> {
    await this.#reading.run();
    const known = new Map<number, boolean>(ancestors.map((pid) => [pid, true]));
    const belongs = (pid: number): boolean => {
      const answer = known.get(pid);
      if (answer !== undefined) return answer;
      // Answered for now, should a pid that was used anew while we read close a circle.
      known.set(pid, false);
      const parent = this.#parents.get(pid);
      const found = parent !== undefined && belongs(parent);
      known.set(pid, found);
      return found;
    };
    return [...this.#parents.keys()].filter((pid) => belongs(pid) && !this.#others.has(pid));
  }

  /** As it was when `below` was asked last; 0 if it was not there. */
  parentOf(pid: number): number {
    return this.#parents.get(pid) ?? 0;
  }

  async #read(): Promise<void> {
    const parents = new Map<number, number>();
    const others = new Set<number>();
    for (const pid of await allPids()) {
      const stat = await statOf(pid);
      if (!stat) continue;
      // Also of one that has just ended: the kernel may still name it as the parent of those that it leaves.
      parents.set(pid, stat.parent);
      // Keepers and loggers are no processes of a unit.
      if (stat.state === "Z" || stat.program === launcherName) others.add(pid);
    }
    this.#parents = parents;
    this.#others = others;
  }
}

/** Longest line of parents that is followed. */
const generationsMax = 100;

/** Whether it is one of these or below one. Synchronous: a process that has just spoken may be gone in the next turn. */
export function descendsFrom(pid: number, ancestors: readonly number[]): boolean {
  let at = pid;
  for (let generation = 0; at > 1 && generation < generationsMax; generation++) {
    if (ancestors.includes(at)) return true;
    at = statNow(at)?.parent ?? 0;
  }
  return false;
}

/** The processes of one unit at this moment. */
export async function processesOf(
  group: UnitGroup,
  keepers: readonly number[],
  table: ProcessTable,
): Promise<number[]> {
  return group.tracks ? group.pids() : table.below(keepers);
}

/** Ends all of them, however fast they fork. `keepers` is asked anew each time. */
export async function killAll(
  group: UnitGroup,
  keepers: () => readonly number[],
  table: ProcessTable,
): Promise<void> {
  if (await group.kill()) return;
  for (let round = 0; round < roundsMax; round++) {
    const pids = await processesOf(group, keepers(), table);
    if (pids.length === 0) return;
    for (const pid of pids) signal(pid, sigkill);
    await delay(roundMs);
  }
}

/** A process that is gone, or not ours to signal, is no matter. */
export function signal(pid: number, number: number): void {
  try {
    process.kill(pid, number);
  } catch {}
}
