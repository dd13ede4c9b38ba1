/** Operating errors of the wireguard backend beside those of netlink. */
import { AgentError } from "../../../base/errors.ts";

export type WireguardDetail =
  /** The file of the private key cannot be read or made, or holds something else. */
  { readonly code: "wireguard.key"; readonly path: string };

export class WireguardError extends AgentError<WireguardDetail> {
  override readonly name = "WireguardError";
}
