/** For agents of a cluster without auth. */
import type { PassHolder } from "../../src/units/shell/ports.ts";

export const noPass: PassHolder = { header: () => undefined, renew: async () => false };
