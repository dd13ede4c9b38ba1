/**
 * A replica may adjust its copies of stored files while it starts. They are read-only from then on, because a later write would be lost
 * with the replica. The unit makes them writable again before each start.
 */
import { sleep } from "../../../../base/sleep.ts";
import { hasWritableFiles, type ReplicaUnit } from "../core/unit.ts";
import type { ReplicaHost } from "./replica-host.ts";

/** A file that is open for writing prevents the remount. One that is merely being written is soon closed. */
const attempts = { count: 4, pauseMs: 250 } as const;

export const openFileProblem =
  "it keeps a stored file open for writing, and would lose that data; mount a named volume there";

export class WriteWindow {
  readonly #unit: ReplicaUnit;
  readonly #host: ReplicaHost;
  readonly #ended: (isClosed: boolean) => void;
  /** Of the present run, once that is stable. */
  #closing: { isDone: boolean } | null = null;

  constructor(unit: ReplicaUnit, host: ReplicaHost, ended: (isClosed: boolean) => void) {
    this.#unit = unit;
    this.#host = host;
    this.#ended = ended;
  }

  /** The replica must not be reported as stable meanwhile, or its rollout could end before it fails. */
  get isClosing(): boolean {
    return this.#closing?.isDone === false;
  }

  update(isStable: boolean): void {
    if (!isStable) this.#closing = null;
    else if (!this.#closing && hasWritableFiles(this.#unit.settings)) void this.#close();
  }

  async #close(): Promise<void> {
    const closing = { isDone: false };
    this.#closing = closing;
    const { commands, clock } = this.#host;
    const args = ["-o", "remount,ro", this.#unit.files.storedMount];
    for (let attempt = 0; attempt < attempts.count && !closing.isDone; attempt++) {
      if (attempt > 0) await sleep(clock, attempts.pauseMs);
      if (this.#closing !== closing) return;
      const result = await commands.run("mount", args).catch(() => null);
      closing.isDone = result?.status === 0;
    }
    if (this.#closing === closing) this.#ended(closing.isDone);
  }
}
