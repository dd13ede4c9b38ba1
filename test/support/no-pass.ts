/** For agents of a cluster without auth. */
import type { PassHolder } from "../../src/host/agent-client.ts";

export const noPass: PassHolder = { header: () => undefined, renew: async () => false };
