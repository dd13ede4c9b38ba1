/** Why a new member did not find its cluster. Nothing was written on this host, except by one that registered and came too late. */
import { AgentError } from "../../../base/errors.ts";
import type { InitialMember } from "../initial-cluster.ts";

export type BootstrapErrorDetail =
  /** Nobody has said how large the cluster is to be: the token is wrong, or was never made. */
  | { readonly code: "bootstrap.no-token" }
  /** All places are taken, by these. */
  | { readonly code: "bootstrap.full"; readonly members: readonly InitialMember[] }
  /** The cluster that the members meet at does not let this one ask. */
  | { readonly code: "bootstrap.refused" }
  /** This member registered before, and its data are not here. */
  | { readonly code: "bootstrap.registered" }
  /** What was found there names no cluster, or not this member. */
  | { readonly code: "bootstrap.mismatch" };

/** The message says what to do. */
export class BootstrapError extends AgentError<BootstrapErrorDetail> {
  override readonly name = "BootstrapError";
}
