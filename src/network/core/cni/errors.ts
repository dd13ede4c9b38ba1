/** Errors of a call to the CNI plugin. They reach the runtime as JSON on standard output (CNI specification, "Error"). */
import { AgentError } from "../../../base/errors.ts";

/** Numbers of the specification; runtimes decide by them whether to try again. */
export const cniCode = {
  incompatibleVersion: 1,
  unsupportedField: 2,
  unknownContainer: 3,
  environment: 4,
  inputOutput: 5,
  decoding: 6,
  configuration: 7,
  tryLater: 11,
  notAvailable: 50,
  generic: 999,
} as const;

export interface CniDetail {
  readonly code: "cni.refused";
  /** One of `cniCode`. */
  readonly number: number;
  /** What a person may want to know beyond the message; may be empty. */
  readonly details: string;
}

export class CniError extends AgentError<CniDetail> {
  override readonly name = "CniError";
}

export function cniError(kind: keyof typeof cniCode, message: string, details = ""): CniError {
  return new CniError(message, { code: "cni.refused", number: cniCode[kind], details });
}
