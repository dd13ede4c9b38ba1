/** Refusals of the v2 tree (etcd.md 14.6). The texts and HTTP statuses of the codes are the front's (api/v2). */
import { AgentError } from "../../../base/errors.ts";

/** etcd's error codes that the tree itself gives. */
export type V2ErrorCode = 100 | 101 | 102 | 104 | 105 | 107 | 108 | 401;

/** Nothing was changed. */
export class V2Error extends AgentError<{
  code: "v2.refused";
  errorCode: V2ErrorCode;
  cause: string;
  index: number;
}> {
  override readonly name = "V2Error";
  /** `cause` is etcd's: mostly the path that is in the way; `index` the tree's index at that moment. */
  constructor(errorCode: V2ErrorCode, cause: string, index: number) {
    // Mostly it is an ordinary answer, such as that there is no such key: to note where in our code that was found takes longer than to find it.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(`${errorCode}: ${cause}`, { code: "v2.refused", errorCode, cause, index });
    Error.stackTraceLimit = stackTraceLimit;
  }
}
