import { AgentError } from "../../../base/errors.ts";

export type NetlinkDetail =
  /** No socket: not permitted, no such protocol, or the addon for system calls could not be loaded. */
  | { readonly code: "netlink.unavailable"; readonly errno: number }
  /** The kernel answered a request with an error. */
  | { readonly code: "netlink.refused"; readonly errno: number; readonly operation: string }
  /** A dump was interrupted by changes again and again. Asking later helps. */
  | { readonly code: "netlink.unsteady"; readonly operation: string }
  /** Sending or receiving failed. */
  | { readonly code: "netlink.failed"; readonly errno: number; readonly operation: string }
  /** Bytes that are no netlink message. */
  | { readonly code: "netlink.malformed"; readonly offset: number };

export class NetlinkError extends AgentError<NetlinkDetail> {
  override readonly name = "NetlinkError";
}
