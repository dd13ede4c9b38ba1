/** Operating errors of the tunnel. None leaves anything open. */
import { AgentError } from "../../../base/errors.ts";

export type TunnelDetail =
  /** The port is taken, or the address is not (or not yet) one of this host. */
  | {
      readonly code: "tunnel.address";
      readonly address: string;
      readonly port: number;
      readonly errno: number;
    }
  /** The system has no thread for this process, or no descriptor. */
  | { readonly code: "tunnel.thread" };

export class TunnelError extends AgentError<TunnelDetail> {
  override readonly name = "TunnelError";
}
