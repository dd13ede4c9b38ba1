/** Operating errors of services, secrets and logs. */
import { AgentError } from "../../../base/errors.ts";

export const statusOfServiceError = {
  "services.invalid": 400,
  "services.forbidden": 403,
  "services.not-found": 404,
  "services.conflict": 409,
  "services.busy": 429,
  "services.unavailable": 503,
} as const;

export type ServiceErrorCode = keyof typeof statusOfServiceError;

/** The service and the field of its spec that caused an error, so that a client can name the file and line. */
export interface SpecLocation {
  readonly service: string;
  readonly field: string;
}

export class ServiceError extends AgentError<{ code: ServiceErrorCode; at?: SpecLocation }> {
  override readonly name = "ServiceError";

  constructor(code: ServiceErrorCode, message: string, at?: SpecLocation) {
    super(message, { code, ...(at && { at }) });
  }
}

/** `field` is a path such as `volumes.0.target`. */
export function invalid(service: string, field: string, problem: string): ServiceError {
  return new ServiceError("services.invalid", `service ${service}: ${problem}`, { service, field });
}

export function conflict(message: string): ServiceError {
  return new ServiceError("services.conflict", message);
}

export function unavailable(message: string): ServiceError {
  return new ServiceError("services.unavailable", message);
}

/** Null if `read` throws a ServiceError. */
export function unlessInvalid<Value>(read: () => Value): Value | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof ServiceError) return null;
    throw error;
  }
}
