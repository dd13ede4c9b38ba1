/** What a host notes about its pools in terms of its uptime. The files outlast a restart of the agent, but not a reboot. */
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { uptime } from "node:os";
import { readOrNull } from "../../../../../host/read-file.ts";

/** At that uptime of the standby, the primary had nothing newer than the snapshot. */
export interface Confirmation {
  readonly snapshot: string;
  readonly uptimeMs: number;
}

/** The leader's clock for the names of snapshots (shell/history.ts) is `offsetMs` ahead of the uptime, and `skewMs` behind its wall clock. */
export interface SnapshotClock {
  readonly offsetMs: number;
  readonly skewMs: number;
}

export function uptimeMs(): number {
  return Math.floor(uptime() * 1000);
}

/** The directory is in memory, so a synchronous call cannot wait for a disk, and costs less than the thread pool. */
export class RunFiles {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  confirmationOf(project: string): Confirmation | null {
    const [snapshot, at] = this.#read(project);
    return snapshot ? { snapshot, uptimeMs: Number(at) } : null;
  }

  confirm(project: string, { snapshot, uptimeMs }: Confirmation): void {
    this.#write(project, `${snapshot} ${uptimeMs}`);
  }

  clockOf(project: string): SnapshotClock | null {
    const [offset, skew] = this.#read(`${project}.clock`);
    return offset ? { offsetMs: Number(offset), skewMs: Number(skew) } : null;
  }

  setClock(project: string, { offsetMs, skewMs }: SnapshotClock): void {
    this.#write(`${project}.clock`, `${offsetMs} ${skewMs}`);
  }

  #read(name: string): string[] {
    return (readOrNull(`${this.#directory}/${name}`) ?? "").split(" ");
  }

  #write(name: string, text: string): void {
    const path = `${this.#directory}/${name}`;
    mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
    writeFileSync(`${path}.new`, text);
    renameSync(`${path}.new`, path);
  }
}
