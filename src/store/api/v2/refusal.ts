/** What a request for keys is refused with: etcd's codes, their texts and HTTP statuses (etcd.md 14.6). */
import { AgentError } from "../../../base/errors.ts";
import { KvError } from "../../state/errors.ts";
import { V2Error } from "../../state/v2/errors.ts";
import { statusOfKvError } from "../../state/wire/status.ts";
import { goString } from "./go-json.ts";

/** Code -> text and status. Those of old versions that nobody sends any more are left out. */
const refusals = {
  100: ["Key not found", 404],
  101: ["Compare failed", 412],
  102: ["Not a file", 403],
  104: ["Not a directory", 400],
  105: ["Key already exists", 412],
  107: ["Root is read only", 400],
  108: ["Directory not empty", 403],
  110: ["The request requires user authentication", 401],
  201: ["PrevValue is Required in POST form", 400],
  202: ["The given TTL in POST form is not a number", 400],
  203: ["The given index in POST form is not a number", 400],
  209: ["Invalid field", 400],
  210: ["Invalid POST form", 400],
  211: ["Value provided on refresh", 400],
  212: ["A TTL must be provided on refresh", 400],
  300: ["Raft Internal Error", 500],
  401: ["The event in requested index is outdated and cleared", 400],
} as const satisfies Record<number, readonly [string, number]>;

export type RefusalCode = keyof typeof refusals;

/** A request that says what it wants in a way that cannot be. Nothing was asked of the store. */
export class FieldError extends AgentError<{ code: "v2.field"; errorCode: RefusalCode; cause: string }> {
  override readonly name = "FieldError";
  constructor(errorCode: RefusalCode, cause: string) {
    super(cause, { code: "v2.field", errorCode, cause });
  }
}

export interface Refusal {
  readonly status: number;
  readonly index: number;
  readonly body: string;
}

/** Of anything that is thrown on the way to an answer; bugs are thrown on. */
export function refusalOf(error: unknown): Refusal {
  if (error instanceof V2Error) {
    const { errorCode, cause, index } = error.detail;
    return refusal(errorCode, cause, index);
  }
  if (error instanceof FieldError) return refusal(error.detail.errorCode, error.detail.cause, 0);
  if (!(error instanceof KvError)) throw error;
  if (error.code.startsWith("auth.")) return refusal(110, "Insufficient credentials", 0);
  const internal = refusal(300, statusOfKvError(error).message, 0);
  return error.code === "kv.no-memory" ? { ...internal, status: 429 } : internal;
}

function refusal(code: RefusalCode, cause: string, index: number): Refusal {
  const [message, status] = refusals[code];
  const reason = cause === "" ? "" : `,"cause":${goString(cause)}`;
  return { status, index, body: `{"errorCode":${code},"message":"${message}"${reason},"index":${index}}\n` };
}
