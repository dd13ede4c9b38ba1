/** A host's side of a reboot. While it is the host's turn, it reports what is in the way, and reboots once that is ordered. */
import type { Clock, Logger } from "../../../../base/ports.ts";
import { TaskLoop } from "../../../../base/task-loop.ts";
import type { Turn } from "../core/reboot.ts";

export interface OwnRebootModules {
  readonly turn: () => Turn | null;
  /** Such as a package upgrade that is running. */
  readonly localObstacle: () => Promise<string | undefined>;
  readonly quorumObstacle: () => Promise<string | undefined>;
  /** Resolves with the reason if systemd has refused. */
  readonly reboot: () => Promise<string | undefined>;
  readonly report: (waitsFor: string | undefined) => void;
  /** Keeps the other servers from counting on this one. */
  readonly setLeaving: (isLeaving: boolean) => void;
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly logger: Logger;
}

const checkMs = 2000;

export class OwnReboot {
  readonly #modules: OwnRebootModules;
  readonly #loop: TaskLoop;
  #waitsFor: string | undefined;
  /** The leader checked the quorum when it gave the order, which is out of date once this host has had to wait. */
  #isOrderDelayed: boolean;
  #isShuttingDown = false;

  constructor(modules: OwnRebootModules) {
    this.#modules = modules;
    // An agent that has restarted finds an order of unknown age.
    this.#isOrderDelayed = modules.turn() === "ordered";
    this.#loop = new TaskLoop({ action: "reboot this host", step: () => this.#step() }, modules);
  }

  wake(): void {
    this.#loop.wake();
  }

  async #step(): Promise<number> {
    if (this.#isShuttingDown) return Number.POSITIVE_INFINITY;
    const turn = this.#modules.turn();
    this.#modules.setLeaving(turn === "ordered");
    const waitsFor = turn === null ? undefined : await this.#attempt(turn);
    this.#isOrderDelayed = turn === "ordered";
    if (waitsFor !== this.#waitsFor) {
      if (waitsFor) this.#modules.logger.info({ problem: waitsFor }, "this host cannot reboot yet");
      this.#modules.report(waitsFor);
    }
    this.#waitsFor = waitsFor;
    return turn === null ? Number.POSITIVE_INFINITY : checkMs;
  }

  /** Returns what is in the way. */
  async #attempt(turn: Turn): Promise<string | undefined> {
    const { localObstacle, quorumObstacle, reboot, logger } = this.#modules;
    const obstacle = (this.#isOrderDelayed && (await quorumObstacle())) || (await localObstacle());
    // The operation may have been cancelled during the checks.
    if (obstacle || turn !== "ordered" || this.#modules.turn() !== "ordered") return obstacle;
    const refusal = await reboot();
    this.#isShuttingDown = refusal === undefined;
    if (this.#isShuttingDown) logger.info({}, "rebooting this host");
    return refusal;
  }
}
