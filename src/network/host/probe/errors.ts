/** Failures of probing itself; what a probe finds out about a peer is an outcome. */
import { AgentError } from "../../../base/errors.ts";

export type ProbeErrorDetail =
  /** No raw socket: the process lacks CAP_NET_RAW, or the kernel has no such protocol. */
  | { readonly code: "probe.unavailable"; readonly errno: number }
  /** A feature of a device could not be read or changed. */
  | { readonly code: "probe.device"; readonly device: string; readonly errno: number };

export class ProbeError extends AgentError<ProbeErrorDetail> {
  override readonly name = "ProbeError";
}
