/** Operating errors of nftables. A transaction that fails has changed nothing. */
import { AgentError } from "../../../base/errors.ts";

export type NftDetail =
  /** There is no program nft on this host, or it could not run; `cause` says more. */
  | { readonly code: "nft.unavailable" }
  /** nft or the kernel refused the transaction. */
  | { readonly code: "nft.refused"; readonly operation: string }
  /** A listing is incomplete or is not JSON, as that of nft 1.0.6 for a table with flags. */
  | { readonly code: "nft.malformed"; readonly operation: string };

export class NftError extends AgentError<NftDetail> {
  override readonly name = "NftError";
}
