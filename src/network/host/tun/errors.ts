/** Operating errors of TUN devices. None leaves anything open. */
import { AgentError } from "../../../base/errors.ts";

export type TunDetail =
  /** The host has no TUN devices, or does not let this process open them. */
  | { readonly code: "tun.unavailable"; readonly path: string }
  /** The kernel did not make the device: another process has one of this name, or this one may not. */
  | { readonly code: "tun.refused"; readonly device: string; readonly errno: number };

export class TunError extends AgentError<TunDetail> {
  override readonly name = "TunError";
}
