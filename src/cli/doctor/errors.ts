import { AgentError } from "../../base/errors.ts";

export class DoctorError extends AgentError<{ readonly code: "doctor.usage" | "doctor.failed" }> {
  override readonly name = "DoctorError";
}

/** The options do not allow a diagnosis. */
export function usageError(message: string): DoctorError {
  return new DoctorError(message, { code: "doctor.usage" });
}

/** A fact cannot be collected. */
export function failure(message: string): DoctorError {
  return new DoctorError(message, { code: "doctor.failed" });
}
