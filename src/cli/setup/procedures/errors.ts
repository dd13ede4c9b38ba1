import { AgentError } from "../../../base/errors.ts";

export class SetupError extends AgentError<{ readonly code: "setup.usage" | "setup.failed" }> {
  override readonly name = "SetupError";
}

/** An option is invalid, or contradicts another. Nothing was changed. */
export function usageError(message: string): SetupError {
  return new SetupError(message, { code: "setup.usage" });
}

export function failure(message: string): SetupError {
  return new SetupError(message, { code: "setup.failed" });
}
