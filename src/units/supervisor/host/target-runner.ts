/** A target has no processes: it is active from its start to its stop. */
import type { UnitDirectory } from "./unit-directory.ts";
import type { UnitRunner } from "./unit-runner.ts";

export interface TargetRunnerModules {
  readonly directory: UnitDirectory;
  /** Its state may have changed. */
  readonly changed: () => void;
}

export class TargetRunner implements UnitRunner {
  readonly #name: string;
  readonly #modules: TargetRunnerModules;
  #active: boolean;

  constructor(name: string, modules: TargetRunnerModules) {
    this.#name = name;
    this.#modules = modules;
    this.#active = modules.directory.memory(name) === true;
  }

  get state(): { active: string; sub: string } {
    return this.#active ? { active: "active", sub: "active" } : { active: "inactive", sub: "dead" };
  }

  start(): void {
    this.#become(true);
  }

  stop(): void {
    this.#become(false);
  }

  close(): void {}

  #become(active: boolean): void {
    this.#active = active;
    this.#modules.directory.remember(this.#name, active);
    this.#modules.changed();
  }
}
