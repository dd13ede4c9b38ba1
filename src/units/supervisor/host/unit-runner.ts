/** What the supervisor can do with a unit of any type. */
import type { SystemdState } from "../../core/state.ts";

export interface UnitRunner {
  /** In systemd's words; `load` is the supervisor's matter. */
  readonly state: Omit<SystemdState, "load">;
  /** The processes from which all of a service's descend. */
  readonly shims?: readonly number[];
  /** A start that it is told while it stops waits for the end of that. */
  start(): void;
  stop(): void;
  /** Lets go; what runs goes on running. */
  close(): void;
}

/** Whether a unit in this active state has ended, or never began. */
export function isOver(active: string): boolean {
  return active === "inactive" || active === "failed";
}
