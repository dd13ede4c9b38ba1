/** Starts the service controller on the leader, and runs service commands there. */
import type { EngineCompanion, EngineContext } from "../../../units/shell/engine-companion.ts";
import type { Cluster } from "../core/observe.ts";
import { Controller, type ControllerModules } from "./controller.ts";
import { type ForwardingModules, LeaderCommands } from "./leader-commands.ts";
import { type OperationPorts, Operations } from "./operations.ts";

export type LeaderAccessModules = OperationPorts & ControllerModules & ForwardingModules;

export class LeaderAccess extends LeaderCommands<Operations> {
  readonly modules: LeaderAccessModules;
  readonly #listeners: ((controller: Controller) => void)[] = [];
  #informed: Controller | null = null;

  constructor(modules: LeaderAccessModules) {
    super("services", modules);
    this.modules = modules;
  }

  /** Called whenever this agent becomes the leader. */
  startController(context: EngineContext): EngineCompanion {
    const controller = new Controller(context, this.modules);
    this.lead(controller, () => new Operations(controller, this.modules));
    void controller.ready.then(() => {
      if (!controller.isClosed) this.#informed = controller;
    });
    for (const listener of this.#listeners) listener(controller);
    return controller;
  }

  /** For the subsystems that work through the controller. */
  onLead(listener: (controller: Controller) => void): void {
    this.#listeners.push(listener);
  }

  /** Null unless this agent leads and the hosts have had time to report to it. */
  get cluster(): Cluster | null {
    return this.#informed?.isClosed === false ? this.#informed.cluster : null;
  }
}
