/** A key for the private values of versions that needs no store, and always gives the same text. */
import type { ValuesKey } from "../../src/apps/rollout/controller/shell/controller.ts";

export const fakeValuesKey: ValuesKey = {
  load: async () => {},
  create: async () => {},
  seal: (service, text) => `${service} ${Buffer.from(text).toString("hex")}`,
  open: (service, sealed) =>
    sealed.startsWith(`${service} `) ? Buffer.from(sealed.slice(service.length + 1), "hex").toString() : null,
};
