/** Of the agent and the proxy. With -1000, the kernel could not kill them even if nothing else were left. */
export const protectedOomScore = -900;
