/** The copies of other hosts' history files: a directory for each host. */
import { mkdir, readdir, rmdir } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports.ts";
import type { MinutePoints } from "../core/copies.ts";
import type { Series, Window } from "../core/history.ts";
import { HistoryFiles, type Subject } from "./history-files.ts";

export class HistoryCopies {
  readonly #directory: string;
  readonly #clock: Pick<Clock, "now">;
  /** By machine. */
  readonly #lastMinutes = new Map<string, number>();

  constructor(directory: string, clock: Pick<Clock, "now">) {
    this.#directory = directory;
    this.#clock = clock;
  }

  async write(machine: string, recent: readonly MinutePoints[]): Promise<void> {
    // Not recursive, so that a data directory that has been removed does not return.
    await mkdir(this.#directory, 0o700).catch((error: unknown) => {
      if (errnoOf(error) !== "EEXIST") throw error;
    });
    const written = recent.findIndex(({ minute }) => minute === this.#lastMinutes.get(machine));
    for (const { minute, host, services } of recent.slice(written + 1)) {
      await this.#filesOf(machine).write(minute, { host, services: new Map(services) });
      this.#lastMinutes.set(machine, minute);
    }
  }

  read(machine: string, subject: Subject, window: Window): Promise<Series> {
    return this.#filesOf(machine).read(subject, window);
  }

  async prune(wallMs: number): Promise<void> {
    for (const name of await readdir(this.#directory).catch(() => [])) {
      const path = join(this.#directory, name);
      await new HistoryFiles(path, this.#clock).prune(wallMs);
      if ((await readdir(path)).length === 0) await rmdir(path);
    }
  }

  #filesOf(machine: string): HistoryFiles {
    return new HistoryFiles(join(this.#directory, `host-${encodeURIComponent(machine)}`), this.#clock);
  }
}
