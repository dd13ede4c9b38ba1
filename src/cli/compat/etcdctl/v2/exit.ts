/** How the v2 commands end: exit codes of their own, and texts that scripts compare. */
import { AgentError } from "../../../../base/errors.ts";

export const v2Exit = {
  badArguments: 1,
  /** No server could be asked who the others are. */
  badConnection: 2,
  noSuchCommand: 3,
  /** Refused by the store, or nobody answered. */
  refused: 4,
  unhealthy: 5,
} as const;

/** Its message is all that is printed on standard error. */
export class V2Failure extends AgentError<{ readonly code: "etcdctl.v2"; readonly exit: number }> {
  override readonly name = "V2Failure";
  constructor(exit: number, message: string, options?: { cause?: unknown }) {
    super(message, { code: "etcdctl.v2", exit }, options);
  }
}

/** The words do not fit the command: `Error:  key required`. */
export function wrongWords(problem: string): V2Failure {
  return new V2Failure(v2Exit.badArguments, `Error:  ${problem}`);
}
