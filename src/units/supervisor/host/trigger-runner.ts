/** What units have in common that start another one when its time has come: timers and sockets. */
import type { Clock, Logger } from "../../../base/ports.ts";
import type { UnitDirectory } from "./unit-directory.ts";
import type { UnitRunner } from "./unit-runner.ts";

export interface TriggerModules {
  readonly directory: UnitDirectory;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly changed: () => void;
  /** Throws an error that says what prevents it. */
  readonly startUnit: (unit: string) => void;
  /** Whether the unit is on its way, or there. */
  readonly runs: (unit: string) => boolean;
}

export interface TriggerRunner extends UnitRunner {
  /** The unit that it starts. */
  readonly unit: string;
  /** Goes on where an earlier agent stopped. */
  takeOver(): void;
  /** The state of the unit that it starts may have changed. */
  unitChanged(): void;
}

export function isTrigger(runner: UnitRunner | null): runner is TriggerRunner {
  return runner !== null && "unitChanged" in runner;
}
