/**
 * The units module as the API fronts and the status screen see it. Implemented by units/shell; every agent has one, also
 * one without a driver (it then only answers questions).
 */
import type { UnitExplanation } from "./explain.ts";
import type { Condition } from "./machine-table.ts";
import type { MachineDescription, MachineReport, ReportAnswer, UnitReport } from "./report.ts";
import type { DesiredState } from "./state.ts";
import type { UnitOption } from "./unit-file.ts";

/** A unit as fleet's API shows it (fleet.md 1.3). */
export interface UnitView {
  readonly name: string;
  readonly options: readonly UnitOption[];
  readonly hash: string;
  readonly global: boolean;
  readonly desiredState: DesiredState;
  /** Null for global units. */
  readonly currentState: DesiredState | null;
  /** The machine it is assigned to. */
  readonly machineId: string | null;
}

export interface MachineView extends MachineDescription {
  readonly condition: Condition;
  /** Milliseconds since its last report. */
  readonly lastReportMs: number;
}

export interface MachineQuery {
  /** Also list the machines that are gone without having left. */
  readonly withLost?: boolean;
}

/** What the service manager of one machine says of one unit. */
export interface UnitStateView extends UnitReport {
  readonly machineId: string;
}

/** What machines report of one unit. */
export interface UnitFacts {
  readonly states: readonly UnitStateView[];
}

/** What came of a change to a unit. */
export type UnitChange =
  | { readonly type: "stored"; readonly created: boolean }
  | { readonly type: "refused"; readonly status: 400 | 409; readonly message: string }
  | { readonly type: "missing" };

/** Metadata of a machine as it is set while the machine runs (fleet.md 1.6). */
export interface MetadataChange {
  readonly machine: string;
  readonly key: string;
  /** Empty: the key is hidden, also if the machine itself has it. */
  readonly value: string;
}

/** What an operator asks of the hosts themselves. */
export interface HostsService {
  /** Hands this host's units over to others, then ends its agent unless `keepsRunning` is set. Resolves once it has no units; may be called again. */
  leave(options?: { readonly keepsRunning: boolean }): Promise<void>;
  /**
   * A machine will not come back: its units may go elsewhere at once. Resolves with how many these were, or null if the machine is not gone.
   * Rejects with `units.no-leader`, KvError.
   */
  forgetMachine(id: string): Promise<number | null>;
}

/** A part of the states of all units (units/shell/state-lists.ts). */
export interface StatePiece {
  readonly list: number;
  readonly states: readonly UnitStateView[];
  readonly isLast: boolean;
}

export interface UnitsService {
  /** Names of all units, in order; for `unitsNamed`, some at a time. Errors: KvError. */
  unitNames(): Promise<readonly string[]>;
  /** Those of them that are still there, with their states. */
  unitsNamed(names: readonly string[]): Promise<UnitView[]>;
  /** All units in name order, as this agent's copy of the registry has them; its own writes are in it. Errors: KvError. */
  units(): Promise<UnitView[]>;
  /** One unit, read from the store. */
  unit(name: string): Promise<UnitView | null>;
  /** Machines that are not gone, in id order; then any lost ones. Rejects with `units.no-leader`. */
  machines(query?: MachineQuery): Promise<readonly MachineView[]>;
  /** States of loaded units, by name, then machine. Rejects with `units.no-leader`. */
  states(): Promise<readonly UnitStateView[]>;
  /** States of some units, each by machine: cheap, also among very many. Rejects with `units.no-leader`. */
  statesOf(units: readonly string[]): Promise<readonly UnitStateView[]>;
  /** Why the unit is where it is, or nowhere; null if there is none. Rejects with `units.no-leader`. */
  explain(name: string): Promise<UnitExplanation | null>;
  /** Resolves when the unit runs at its machine, or has failed there, or after so long at most. Rejects with `units.no-leader`. */
  settled(name: string, withinMs: number): Promise<void>;
  /** PUT of fleet's API from its third check on (fleet.md 1.5). `desired` is as given, undefined if it was not. */
  putUnit(
    name: string,
    options: readonly UnitOption[],
    desired: string | undefined,
    more?: { readonly stop?: boolean },
  ): Promise<UnitChange>;
  deleteUnit(name: string): Promise<UnitChange>;
  /** The last value of a key counts. Errors: KvError. */
  setMetadata(changes: readonly MetadataChange[]): Promise<void>;
  /** A machine reports to the engine, which must be this agent for the answer to be a confirmation. */
  report(report: MachineReport): Promise<ReportAnswer>;
  /** The size limit for the machine's next report, as JSON. */
  reportBytesMax(machine: string): number;
  readonly access: OwnEngineAccess;
}

/** What the engine on this agent knows. Every result is null when the engine is elsewhere. */
export interface OwnEngineAccess {
  ownMachines(query?: MachineQuery): Promise<readonly MachineView[] | null>;
  /** Begins a list of all states, or goes on with it at `from`; null, too, if that list is not known any more. */
  ownStates(list: number | null, from: number): Promise<StatePiece | null>;
  /** The same for some units. */
  ownUnitFacts(names: readonly string[]): Promise<UnitFacts | null>;
  ownExplanation(name: string): Promise<{ readonly explanation: UnitExplanation | null } | null>;
}
