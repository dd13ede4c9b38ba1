/** Why an attempt to get a certificate failed. Viewers read the message, so it never quotes a secret or a command's output. */
import { AgentError } from "../../../../base/errors.ts";

export interface IssueDetail {
  /** After `unavailable`, the same order may still succeed. After `rejected`, it cannot. */
  readonly code: "certificates.unavailable" | "certificates.rejected";
  /** The type of the CA's problem document without its URN prefix, such as `badNonce`. */
  readonly problem?: string | undefined;
  readonly retryAfterMs?: number | undefined;
  /** `retryAfterMs` applies to every name. */
  readonly isAccountWide?: boolean;
}

export class IssueError extends AgentError<IssueDetail> {
  override readonly name = "IssueError";
}

export function unavailable(message: string): IssueError {
  return new IssueError(message, { code: "certificates.unavailable" });
}

export function rejected(message: string): IssueError {
  return new IssueError(message, { code: "certificates.rejected" });
}
