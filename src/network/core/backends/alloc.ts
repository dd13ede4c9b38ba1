/** The alloc backend (flannel.md 1): a subnet for this host, and no data plane. Somebody else carries the packets. */
import { emptyState } from "../kernel-state.ts";
import type { Backend } from "./backend.ts";

/** There are no options. */
export interface AllocConfig {
  readonly type: "alloc";
}

export const alloc: Backend<AllocConfig> = {
  type: "alloc",
  parse: () => ({ type: "alloc" }),
  mtu: (_, { external }) => external.mtu,
  attributes: () => ({ type: "", data: { ipv4: undefined, ipv6: undefined } }),
  desired: () => emptyState,
};
