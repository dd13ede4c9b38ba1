/** What the store must hold for as long as a host of 0.6.0 may read it. */

/**
 * 0.6.0 ignores a service's state without `homes`, and derives the slots of one without `slots`. It does not read the cluster's format,
 * so these stay in every format: a host that was away could otherwise become the leader, and list all volumes as unused.
 */
export function storedState(state: object): object {
  return { ...state, homes: [], slots: {}, ...state };
}

/** Hosts of 0.6.0 act on the stored host states only while the engine's claim has this field. */
export const claimFields = { HostStates: true } as const;

/** 0.6.0 keeps this file in `DATA/upgrade` while it upgrades a host. If it stayed, a host that went back would hold back formats. */
export const heldFormatsFile = "held-formats";
