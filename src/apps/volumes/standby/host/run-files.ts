/** What a host notes about its pools in terms of its uptime. The files outlast a restart of the agent, but not a reboot. */
import { mkdir, readFile, rename, writeFile } from "node:fs/promises";
import { uptime } from "node:os";
import { unlessMissing } from "../../../../base/errors.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";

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

export class RunFiles {
  readonly #directory: string;
  readonly #queue = new SerialQueue();

  constructor(directory: string) {
    this.#directory = directory;
  }

  async confirmationOf(project: string): Promise<Confirmation | null> {
    const [snapshot, at] = await this.#read(project);
    return snapshot ? { snapshot, uptimeMs: Number(at) } : null;
  }

  confirm(project: string, { snapshot, uptimeMs }: Confirmation): Promise<void> {
    return this.#write(project, `${snapshot} ${uptimeMs}`);
  }

  async clockOf(project: string): Promise<SnapshotClock | null> {
    const [offset, skew] = await this.#read(`${project}.clock`);
    return offset ? { offsetMs: Number(offset), skewMs: Number(skew) } : null;
  }

  setClock(project: string, { offsetMs, skewMs }: SnapshotClock): Promise<void> {
    return this.#write(`${project}.clock`, `${offsetMs} ${skewMs}`);
  }

  async #read(name: string): Promise<string[]> {
    return ((await unlessMissing(readFile(`${this.#directory}/${name}`, "utf8"))) ?? "").split(" ");
  }

  #write(name: string, text: string): Promise<void> {
    const path = `${this.#directory}/${name}`;
    return this.#queue.run(async () => {
      await mkdir(this.#directory, { recursive: true, mode: 0o700 });
      await writeFile(`${path}.new`, text);
      await rename(`${path}.new`, path);
    }, name);
  }
}
