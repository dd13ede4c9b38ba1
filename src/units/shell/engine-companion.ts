/** The port for a controller that runs beside the engine on the leader and shares what it knows. */

import type { Engine } from "../core/engine.ts";
import type { MachineTable } from "../core/machine-table.ts";
import type { RegistryDelta } from "../core/registry.ts";
import type { HostProber } from "./host-prober.ts";
import type { RegistryView } from "./registry-view.ts";

export interface EngineContext {
  readonly engine: Engine;
  readonly table: MachineTable;
  readonly prober: HostProber | undefined;
  readonly view: RegistryView;
  /** The revision of the engine's claim, which every write must compare. */
  readonly claim: () => number;
  /** Resolves when the machines have had time to report to this engine. */
  readonly informed: Promise<void>;
}

export interface EngineCompanion {
  registryChanged(delta: RegistryDelta): void;
  /** A machine reported a new state for these units, or no longer holds them. */
  unitsReported(names: Iterable<string>): void;
  /** A machine came, changed or fell silent. */
  machinesChanged(): void;
  close(): void;
}
