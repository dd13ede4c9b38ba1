/** Operating errors of secured clusters. The message is what the operator reads. */
import { AgentError } from "../../../base/errors.ts";

export type TrustErrorCode =
  /** A malformed request, name, token text or file. */
  | "trust.invalid"
  /** A join token that is unknown, expired or used, or a certificate that is no longer accepted. */
  | "trust.rejected"
  | "trust.not-found"
  /** The request contradicts the state of the cluster or host. */
  | "trust.conflict"
  | "trust.too-many-requests"
  /** No leader, or no response from another host. Trying again may help. */
  | "trust.unavailable";

export class TrustError extends AgentError<{ readonly code: TrustErrorCode }> {
  override readonly name = "TrustError";
  constructor(code: TrustErrorCode, message: string, cause?: unknown) {
    super(message, { code }, { cause });
  }
}

export const httpStatusOf: Readonly<Record<TrustErrorCode, number>> = {
  "trust.invalid": 400,
  "trust.rejected": 403,
  "trust.not-found": 404,
  "trust.conflict": 409,
  "trust.too-many-requests": 429,
  "trust.unavailable": 503,
};
