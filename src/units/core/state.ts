/** Words for the states of units (fleet.md 5). */

/** What the user wants: nothing, the file known to the machine's service manager, or started. */
export type DesiredState = "inactive" | "loaded" | "launched";

/** The desired state that a text names, or undefined. */
export function desiredStateOf(text: string): DesiredState | undefined {
  return text === "inactive" || text === "loaded" || text === "launched" ? text : undefined;
}

/**
 * What becomes of a unit whose machine is lost. *run*: it keeps running there and is started elsewhere after the TTL, so two
 * copies may run while a network is cut. *stop*: fenced, it is stopped there before it starts elsewhere. *wait*: it stays
 * assigned to its machine until that returns.
 */
export type LostMode = "run" | "stop" | "wait";

/** fleet's behaviour. */
export const lostModeDefault: LostMode = "run";

/** The mode that a text names, or undefined. */
export function lostModeOf(text: string): LostMode | undefined {
  return text === "run" || text === "stop" || text === "wait" ? text : undefined;
}

/** What a service manager says of a unit, in systemd's words, passed on unchanged. */
export interface SystemdState {
  readonly load: string;
  readonly active: string;
  readonly sub: string;
}

/** Of a unit that its service manager has not said anything about. */
export const unknownState: SystemdState = { load: "not-found", active: "inactive", sub: "dead" };

export function sameState(one: SystemdState, other: SystemdState): boolean {
  return one.load === other.load && one.active === other.active && one.sub === other.sub;
}
