import { AgentError } from "../../../base/errors.ts";

export const httpStatusOf = {
  /** A malformed request, or a file that is not a whole executable. */
  "upgrade.invalid": 400,
  "upgrade.not-found": 404,
  /** The cluster, a host or another upgrade does not allow it now. */
  "upgrade.conflict": 409,
  /** Trying again may help. */
  "upgrade.unavailable": 503,
} as const;

export class UpgradeError extends AgentError<{ readonly code: keyof typeof httpStatusOf }> {
  override readonly name = "UpgradeError";
  constructor(code: keyof typeof httpStatusOf, message: string, cause?: unknown) {
    super(message, { code }, { cause });
  }
}
