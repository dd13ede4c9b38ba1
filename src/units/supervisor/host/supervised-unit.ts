/** A unit of this host, as the supervisor has it. */

import type { SystemdState } from "../../core/state.ts";
import type { LoadedUnit } from "../core/directives/loaded-unit.ts";
import type { UnitRecord } from "./unit-directory.ts";
import type { UnitGroup } from "./unit-group.ts";
import type { UnitRunner } from "./unit-runner.ts";

export interface SupervisedUnit {
  readonly name: string;
  record: UnitRecord;
  loaded: LoadedUnit;
  /** Null for a unit that cannot be used. */
  runner: UnitRunner | null;
  /** Where its processes are. */
  group: UnitGroup;
  /** As it was told last, and since when it is so, in milliseconds since 1970. */
  told: SystemdState;
  sinceMs: number;
}
