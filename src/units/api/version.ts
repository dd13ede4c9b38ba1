/** What fleet's clients are told, and fleetctl says: the last fleet (fleet.md, head). */
export const fleetVersion = "1.0.0";
