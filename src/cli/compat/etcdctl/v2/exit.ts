/** How the v2 commands end: exit codes of their own, and texts that scripts compare. */
import { CtlError } from "../exit.ts";

export const v2Exit = {
  badArguments: 1,
  /** No server could be asked who the others are. */
  badConnection: 2,
  noSuchCommand: 3,
  /** Refused by the store, or nobody answered. */
  refused: 4,
  unhealthy: 5,
} as const;

/** For the v2 commands, the message of a CtlError is all that is printed on standard error. */
export function plain(message: string): CtlError {
  return new CtlError(v2Exit.badArguments, message);
}

/** The words do not fit the command: `Error:  key required`. */
export function wrongWords(problem: string): CtlError {
  return plain(`Error:  ${problem}`);
}
