/** Direct sockets that are set up when the first client is worth it: an agent without one does not load the addon for them. */
import type { Socket } from "node:net";
import { messageOf } from "../../base/errors.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import type { TurnBudget } from "../../base/turn-budget.ts";
import type { SocketCalls } from "./calls.ts";
import { type Borrower, DirectSockets, type Loan } from "./direct-sockets.ts";

export interface OnDemandModules {
  readonly openCalls: () => Promise<SocketCalls>;
  readonly clock: Clock;
  readonly turn: TurnBudget;
  readonly logger: Logger;
}

export class OnDemandSockets {
  readonly #modules: OnDemandModules;
  #opening: Promise<void> | null = null;
  #sockets: DirectSockets | null = null;
  #isClosed = false;

  constructor(modules: OnDemandModules) {
    this.#modules = modules;
  }

  /** As DirectSockets; also null until they are set up, and for ever if they cannot be. */
  borrow(socket: Socket, borrower: Borrower): Loan | null {
    this.#opening ??= this.#open();
    return this.#sockets?.borrow(socket, borrower) ?? null;
  }

  close(): void {
    this.#isClosed = true;
    this.#sockets?.close();
  }

  async #open(): Promise<void> {
    try {
      const calls = await this.#modules.openCalls();
      if (!this.#isClosed) this.#sockets = new DirectSockets({ ...this.#modules, calls });
    } catch (error) {
      this.#modules.logger.warn(
        { error: messageOf(error) },
        "no direct sockets: v2 clients are served more slowly",
      );
    }
  }
}
