/** What the host remembers of its replicas across reboots, as JSON files in DATA/replicas. */
import { mkdir, readdir, readFile, rename, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { unlessMissing } from "../../../../base/errors.ts";
import { jsonOrNull } from "../../../../base/json.ts";
import { syncDirectory } from "../../../../host/sync-directory.ts";
import type { JobResult } from "../core/job-result.ts";
import type { LaunchFacts } from "../core/unit.ts";

export interface ReplicaRecord extends LaunchFacts {
  /** The unit as the registry has it. */
  readonly text: string;
  readonly earlierRestarts: number;
  /** With `mayComplete`: it has run for HealthyFor=, so a later exit does not show that it is a one-shot. */
  readonly wasStable?: boolean;
  /** The Host header that the replica accepts in HTTP checks. A restarted agent needs it before the store has given it the routes. */
  readonly checkHost?: string;
  /** The same for Primary=. */
  readonly primaryHost?: string;
  /** Absent for old replicas. */
  readonly verifiesRedirects?: true;
  /** The names of the podman secrets that hold its variables of several lines. */
  readonly podmanSecrets?: readonly string[];
  /** Jobs only: the order that this unit was started for. A job record of another order belongs to a former unit of this name. */
  readonly jobOrder?: number;
}

/** Written before a job starts. It outlives the unit, which may be unloaded at shutdown and loaded again. */
export interface JobRecord {
  readonly order: number;
  readonly result: JobResult | null;
}

export class Records<Value> {
  readonly #directory: string;
  readonly #isDurable: boolean;
  readonly #writes = new Set<Promise<void>>();
  #isClosed = false;

  constructor(directory: string, { isDurable }: { isDurable: boolean }) {
    this.#directory = directory;
    this.#isDurable = isDurable;
  }

  async units(): Promise<string[]> {
    const names = (await unlessMissing(readdir(this.#directory))) ?? [];
    return names.filter((name) => name.endsWith(".service"));
  }

  /** Null also for a file that a power failure has left incomplete. */
  async read(unit: string): Promise<Value | null> {
    const text = await unlessMissing(readFile(join(this.#directory, unit), "utf8"));
    return jsonOrNull(text);
  }

  async write(unit: string, value: Value): Promise<void> {
    if (this.#isClosed) throw new Error("the agent is stopping");
    const write = this.#replace(unit, value);
    this.#writes.add(write);
    await write.finally(() => this.#writes.delete(write));
  }

  /** Waits for the writes that have begun, such as the result of a job, and rejects later ones. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled(this.#writes);
  }

  async #replace(unit: string, value: Value): Promise<void> {
    const path = join(this.#directory, unit);
    const created = await mkdir(this.#directory, { recursive: true, mode: 0o700 });
    await writeFile(`${path}.new`, JSON.stringify(value), { mode: 0o600, flush: this.#isDurable });
    await rename(`${path}.new`, path);
    if (!this.#isDurable) return;
    for (const directory of created ? [".", "..", "../.."] : ["."])
      await syncDirectory(join(this.#directory, directory));
  }

  remove(unit: string): Promise<void> {
    return rm(join(this.#directory, unit), { force: true });
  }

  async removeOlderThan(wallMs: number, isInUse: (unit: string) => boolean): Promise<void> {
    for (const unit of await this.units()) {
      const { mtimeMs } = await stat(join(this.#directory, unit));
      if (mtimeMs < wallMs && !isInUse(unit)) await this.remove(unit);
    }
  }
}
