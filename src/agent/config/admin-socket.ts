/** Apart from flags.ts, so that a client command need not load the flags of the agent. */
export const defaultAdminSocket = "/run/argosy/agent.sock";
