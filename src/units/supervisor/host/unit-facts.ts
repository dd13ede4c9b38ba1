/** What the supervisor says of a unit to whoever asks on this host: plain data, as it goes over the control socket. */

import type { SystemdState } from "../../core/state.ts";
import type { TimerTrigger } from "../core/directives/timer-keys.ts";
import type { JobType } from "../core/jobs/transaction.ts";
import type { ProcessEnd } from "../core/service/process-end.ts";

export interface UnitFacts extends SystemdState {
  readonly name: string;
  readonly description: string;
  /** Why it cannot be used; empty if it can. */
  readonly problem: string;
  /** Where the unit file is said to lie, and what it says. */
  readonly path: string;
  readonly text: string;
  /** Since when it has been in its state, in milliseconds since 1970. */
  readonly sinceMs: number;
  readonly job: JobType | null;
  /** Null unless it is a service that was started. */
  readonly service: ServiceFacts | null;
  readonly timer: TimerFacts | null;
}

export interface ServiceFacts {
  readonly result: string;
  /** Of the main process while it runs. */
  readonly mainPid: number | null;
  /** How the main process ended last. */
  readonly mainEnd: ProcessEnd | null;
  /** Starts by itself since the last one that was asked for. */
  readonly restarts: number;
  readonly statusText: string;
  readonly invocation: string;
}

export interface TimerFacts {
  readonly unit: string;
  readonly triggers: readonly TimerTrigger[];
  readonly nextMs: number | null;
  readonly lastMs: number | null;
}

/** What can be asked for. */
export type ControlRequest =
  /** Null: all units. */
  | { readonly verb: "facts"; readonly unit: string | null }
  | { readonly verb: ControlVerb; readonly unit: string };

export type ControlVerb = "start" | "stop" | "restart" | "reload" | "reset-failed";

/** Sent when it is done, whatever came of it: see the state. */
export type ControlAnswer =
  | { readonly ok: true; readonly units: readonly UnitFacts[] }
  /** `missing`: there is no such unit. */
  | { readonly ok: false; readonly missing: boolean; readonly problem: string };
