/** How etcdctl ends: its exit codes, and the error that carries one. Scripts compare both code and text. */
import { AgentError } from "../../../base/errors.ts";

export const exitCode = {
  failed: 1,
  badConnection: 2,
  invalidInput: 3,
  unsupported: 4,
  interrupted: 5,
  file: 6,
  badArguments: 128,
} as const;

export type ExitCode = (typeof exitCode)[keyof typeof exitCode];

/** Printed as `Error: MESSAGE`; the program ends with `exit`. */
export class CtlError extends AgentError<{ readonly code: "etcdctl.exit"; readonly exit: number }> {
  override readonly name = "CtlError";
  constructor(exit: number, message: string, options?: { cause?: unknown }) {
    super(message, { code: "etcdctl.exit", exit }, options);
  }
}

/** The command's arguments are wrong; nothing was sent. */
export function badArguments(message: string): CtlError {
  return new CtlError(exitCode.badArguments, message);
}

/** The command failed and has said all that there is to say. */
export class Told extends AgentError<{ readonly code: "etcdctl.told"; readonly exit: ExitCode }> {
  override readonly name = "Told";
  constructor(exit: ExitCode = exitCode.failed) {
    super("error already reported", { code: "etcdctl.told", exit });
  }
}
