/** What the store must hold for as long as a host of 0.6.0 may read it. */
import { formats } from "../base/format.ts";

/** 0.6.0 ignores a service's state without `homes`, and derives the slots of one without `slots`. */
export function storedState(state: object, format: number): object {
  return format >= formats.slotsOnly ? state : { ...state, homes: [], slots: {}, ...state };
}

/** Hosts of 0.6.0 act on the stored host states only while the engine's claim has this field. */
export const claimFields = { HostStates: true } as const;

/** 0.6.0 keeps this file in `DATA/upgrade` while it upgrades a host. If it stayed, a host that went back would hold back formats. */
export const heldFormatsFile = "held-formats";
