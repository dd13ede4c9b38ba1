/** Keeps the logs of units within bounds: two files for each unit, the present one and the one before. */
import { type FSWatcher, renameSync, statSync, watch } from "node:fs";
import { readdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { Instant } from "../../../base/ids.ts";
import type { Clock, Timer } from "../../../base/ports.ts";

/** A log that is longer than this becomes the one before. */
const logBytesMax = 8 * 1024 * 1024;
/** Loggers write at most 16 MB a second, so no log grows far beyond that. */
const lookMs = 1000;
const dayMs = 86_400_000;
/** What a unit that does not run any more has said is kept this long. */
const daysKept = 14;

export interface LogKeeperModules {
  readonly clock: Clock;
  /** Units that may be writing. */
  readonly speaking: () => Iterable<string>;
}

export class LogKeeper {
  readonly #directory: string;
  readonly #modules: LogKeeperModules;
  #timer: Timer | null = null;
  #watcher: FSWatcher | null = null;
  #nextRemoval: Timer | null = null;

  constructor(directory: string, modules: LogKeeperModules) {
    this.#directory = directory;
    this.#modules = modules;
  }

  async open(): Promise<void> {
    await this.#removeOld();
    this.#look();
  }

  close(): void {
    this.#watcher?.close();
    this.#timer?.cancel();
    this.#nextRemoval?.cancel();
  }

  /** Once a day. Never rejects. */
  async #removeOld(): Promise<void> {
    const { clock, speaking } = this.#modules;
    this.#nextRemoval = clock.at(Instant(clock.now() + dayMs), () => void this.#removeOld());
    // Who runs may have been quiet for longer.
    const running = new Set([...speaking()].flatMap((unit) => [unit, `${unit}.1`]));
    const oldest = clock.wallMs() - daysKept * dayMs;
    for (const name of await readdir(this.#directory).catch(() => [])) {
      const path = join(this.#directory, name);
      const found = running.has(name) ? null : await stat(path).catch(() => null);
      if (found && found.mtimeMs < oldest) await rm(path, { force: true }).catch(() => {});
    }
  }

  /** Synchronous: a look at a file that was just written to takes microseconds. */
  #look(): void {
    this.#lookAfterWrite();
    for (const unit of this.#modules.speaking()) {
      const path = join(this.#directory, unit);
      try {
        // Whoever writes opens the file anew for each piece.
        if (statSync(path).size > logBytesMax) renameSync(path, `${path}.1`);
      } catch {
        // It has said nothing yet; or the disk is in trouble, and the next look may find it better.
      }
    }
  }

  /** The watch ends with its first event, because a busy log would cause thousands. Without inotify, this polls. */
  #lookAfterWrite(): void {
    const { clock } = this.#modules;
    const lookLater = (): void => {
      this.#watcher?.close();
      this.#timer?.cancel();
      this.#timer = clock.at(Instant(clock.now() + lookMs), () => this.#look());
    };
    try {
      this.#watcher = watch(this.#directory, { persistent: false }, lookLater).on("error", lookLater);
    } catch {
      lookLater();
    }
  }
}
