/** The table of the service balancer. apps/traffic/balancer fills it, and it is removed with the overlay. */
export const serviceTable = { family: "ip", name: "argosy-services" } as const;

/** The table that isolates replicas (apps/traffic/isolation/DESIGN.md). */
export const isolationTable = { family: "inet", name: "argosy-isolation" } as const;

/** The table that cuts off the database members on a faulty host (docs/internals/host-state.md). */
export const cutOffTable = { family: "inet", name: "argosy-cut-off" } as const;

/** The interface group of the links to isolated replicas. */
export const isolatedGroup = 0xa590;

/** Set on a packet while it is routed, as proof that the table exists. */
export const filteredMark = 0x1000;
