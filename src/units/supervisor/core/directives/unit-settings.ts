/** The section [Unit], fully parsed (fleet.md 11.3, 11.5). Plain data, safe in JSON. */
import type { Timeout } from "./service-settings.ts";

/** Names of other units, by how they hang together with this one. */
export interface Dependencies {
  readonly wants: readonly string[];
  readonly requires: readonly string[];
  readonly requisite: readonly string[];
  readonly bindsTo: readonly string[];
  readonly partOf: readonly string[];
  readonly upholds: readonly string[];
  readonly conflicts: readonly string[];
  readonly before: readonly string[];
  readonly after: readonly string[];
  readonly onFailure: readonly string[];
  readonly onSuccess: readonly string[];
  readonly propagatesReloadTo: readonly string[];
  readonly reloadPropagatedFrom: readonly string[];
  readonly propagatesStopTo: readonly string[];
  readonly stopPropagatedFrom: readonly string[];
}

/** One `ConditionX=` or `AssertX=`. */
export interface Condition {
  /** The key without Condition or Assert, such as `PathExists`. */
  readonly test: string;
  readonly parameter: string;
  /** `!` */
  readonly negated: boolean;
  /** `|`: one of all such conditions suffices. */
  readonly triggering: boolean;
}

/** At most `burst` starts within `intervalMs`; an interval or a burst of 0 is no limit. */
export interface StartLimit {
  readonly intervalMs: Timeout;
  readonly burst: number;
}

export interface UnitSettings {
  readonly description: string;
  readonly dependencies: Dependencies;
  /** Unmet: the start counts as done, and the unit stays inactive. */
  readonly conditions: readonly Condition[];
  /** Unmet: the start fails. */
  readonly asserts: readonly Condition[];
  readonly startLimit: StartLimit;
  readonly stopWhenUnneeded: boolean;
  readonly refuseManualStart: boolean;
  readonly refuseManualStop: boolean;
}
