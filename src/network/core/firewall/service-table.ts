/** The table of the service balancer. services/ fills it, and it is removed with the overlay. */
export const serviceTable = { family: "ip", name: "argosy-services" } as const;
