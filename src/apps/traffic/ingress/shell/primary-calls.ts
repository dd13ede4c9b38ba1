/** The calls of one host's gate to one primary of a project. */
import { messageOf } from "../../../../base/errors.ts";
import { Instant } from "../../../../base/ids.ts";
import type { Clock } from "../../../../base/ports.ts";
import { sleep } from "../../../../base/sleep.ts";
import { bypassRenewalMs, type PeerCalls } from "../../../data/volumes/standby/shell/peer-ports.ts";
import { bypassReportMs, gateWaitMs } from "../core/gate.ts";
import type { Primary } from "../core/primaries.ts";

export interface PrimaryCallsModules {
  readonly confirmWrites: PeerCalls["confirmWrites"];
  readonly clock: Clock;
}

/** A call starts this long after the previous one for each that is running. That limits their number, and none waits for a whole round. */
const spacingMs = 1;

export class PrimaryCalls {
  /** Why the latest call that has ended failed. */
  problem: string | null = null;
  readonly #project: string;
  readonly #primary: Primary;
  readonly #modules: PrimaryCallsModules;
  readonly #running = new Set<AbortController>();
  #next: { isBypass: boolean; result: Promise<boolean> } | null = null;
  #startedAt = Number.NEGATIVE_INFINITY;
  #bypassStatedAt = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(project: string, primary: Primary, modules: PrimaryCallsModules) {
    this.#project = project;
    this.#primary = primary;
    this.#modules = modules;
  }

  /** Resolves with whether a call that started after this one has succeeded. */
  confirm(isBypass: boolean): Promise<boolean> {
    const { clock } = this.#modules;
    if (this.#next) {
      this.#next.isBypass ||= isBypass;
      return this.#next.result;
    }
    const delayMs = this.#startedAt + this.#running.size * spacingMs - clock.now();
    if (delayMs <= 0) return this.#call(isBypass);
    const result: Promise<boolean> = sleep(clock, delayMs).then(() => {
      this.#next = null;
      return this.#call(next.isBypass);
    });
    const next = { isBypass, result };
    this.#next = next;
    return result;
  }

  /** Call it every `bypassReportMs` while writes can pass the gate. */
  renewBypass(): void {
    const dueAt = this.#bypassStatedAt + bypassRenewalMs - bypassReportMs;
    if (this.#modules.clock.now() >= dueAt) void this.confirm(true);
  }

  close(): void {
    this.#isClosed = true;
    for (const call of this.#running) call.abort();
  }

  async #call(isBypass: boolean): Promise<boolean> {
    if (this.#isClosed) return false;
    const { confirmWrites, clock } = this.#modules;
    const { machine, subvolume } = this.#primary;
    const call = new AbortController();
    const startedAt = clock.now();
    const timeout = clock.at(Instant(startedAt + gateWaitMs), () => call.abort());
    this.#startedAt = startedAt;
    this.#running.add(call);
    try {
      await confirmWrites(machine, { project: this.#project, subvolume, isBypass }, call.signal);
      if (isBypass) this.#bypassStatedAt = Math.max(this.#bypassStatedAt, startedAt);
      this.problem = null;
      return true;
    } catch (error) {
      this.problem = messageOf(error);
      return false;
    } finally {
      timeout.cancel();
      this.#running.delete(call);
    }
  }
}
