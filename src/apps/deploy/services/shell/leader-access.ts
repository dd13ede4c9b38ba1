/** Starts the service controller and the table of tasks on the leader, and runs service commands there. */

import { isProjectCall, type UnwrappedCall } from "../../../../base/previous-release/forwarded-commands.ts";
import { TaskLoop } from "../../../../base/task-loop.ts";
import type { EngineCompanion, EngineContext } from "../../../../units/shell/engine-companion.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { Controller, type ControllerModules } from "../../../rollout/controller/shell/controller.ts";
import type { ForwardedResult, ForwardingModules } from "../../../rollout/controller/shell/forward.ts";
import { LeaderCommands, type Subject } from "../../../rollout/controller/shell/leader-commands.ts";
import type { OperationKind } from "../../../rollout/operations/core/records.ts";
import type { OperationPorts } from "./deploys.ts";
import { Operations } from "./operations.ts";

export type LeaderAccessModules = OperationPorts & ControllerModules & ForwardingModules;

/** A subsystem's work on the leader. It is opened once per leadership, by its first command or when it is needed. */
export interface LeaderTask<Commands> extends Subject<Commands> {
  /** Called for every record of the registry when the leadership starts, and then for each one that is written. */
  isNeededFor?(key: string, catalog: Catalog): boolean;
  /** It is needed to finish the operations of these kinds. */
  readonly operationKinds?: readonly OperationKind[];
  /** For records outside the registry. */
  isNeededAtStart?(): Promise<boolean>;
  /** What it starts must end with the controller's signal. */
  open(controller: Controller): Commands | Promise<Commands>;
}

interface TaskRow extends Omit<LeaderTask<object>, "confine"> {
  readonly commands: Pick<LeaderCommands<object>, "lead" | "local" | "runMethod">;
}

export class LeaderAccess extends LeaderCommands<Operations> {
  readonly modules: LeaderAccessModules;
  readonly #tasks: TaskRow[] = [];
  readonly #leadListeners: ((controller: Controller) => void)[] = [];
  #informed: Controller | null = null;

  constructor(modules: LeaderAccessModules) {
    super({ name: "services", confine: (services, grant) => services.within(grant) }, modules);
    this.modules = modules;
  }

  override runMethod(call: UnwrappedCall): Promise<ForwardedResult> {
    const task = isProjectCall(call) && this.#tasks.find(({ name }) => name === "projects");
    return task ? task.commands.runMethod(call) : super.runMethod(call);
  }

  /** Called whenever this agent becomes the leader. */
  startController(context: EngineContext): EngineCompanion {
    const controller = new Controller(context, this.modules);
    this.lead(controller, () => new Operations(controller, this.modules));
    void controller.ready.then(() => {
      if (controller.isClosed) return;
      this.#informed = controller;
      // It rolls out changed secrets.
      void this.local();
      for (const task of this.#tasks) this.#openWhenNeeded(task, controller);
    });
    for (const { commands, open } of this.#tasks) commands.lead(controller, () => open(controller));
    for (const listener of this.#leadListeners) listener(controller);
    return controller;
  }

  /** For work that cannot wait until the hosts have reported. Call it before the units start. */
  onLead(listener: (controller: Controller) => void): void {
    this.#leadListeners.push(listener);
  }

  /** Call it before the units start. */
  addTask<Commands extends object>(task: LeaderTask<Commands>): LeaderCommands<Commands> {
    const commands = new LeaderCommands<Commands>(task, this.modules);
    this.#tasks.push({ ...task, commands });
    return commands;
  }

  #openWhenNeeded(task: TaskRow, controller: Controller): void {
    const { name, commands, isNeededFor, isNeededAtStart, operationKinds = [] } = task;
    const { catalog } = controller.cluster;
    const { records } = catalog.registry;
    let isNeeded = controller.operations.active(...operationKinds).length > 0;
    const step = async (): Promise<number> => {
      if (isNeeded || (await isNeededAtStart?.())) await commands.local();
      return Number.POSITIVE_INFINITY;
    };
    const loop = new TaskLoop(
      { action: `start the leader's work on ${name}`, step },
      { ...this.modules, signal: controller.signal },
    );
    const check = (keys: Iterable<string>): void => {
      if (isNeeded) return;
      isNeeded = [...keys].some((key) => records.has(key) && isNeededFor?.(key, catalog));
      if (isNeeded) loop.wake();
    };
    check(records.keys());
    controller.onRecords(check);
  }

  /** Null unless this agent leads and the hosts have had time to report to it. */
  get cluster(): Cluster | null {
    return this.#informed?.isClosed === false ? this.#informed.cluster : null;
  }
}
