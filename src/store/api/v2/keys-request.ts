/** What a request for keys asks for (etcd.md 14.1, 14.2): from its method, path and parameters to one call of the store. */
import { emptyBytes } from "../../../base/bytes.ts";
import { isPath, nameOf } from "../../state/v2/paths.ts";
import type { V2Change, V2Get, V2WatchRequest } from "../../state/v2/v2-client.ts";
import { type Fields, percentDecoded, readFields, soleValue } from "./form.ts";
import { FieldError, type RefusalCode } from "./refusal.ts";

/** A request as HTTP has it. */
export interface KeysRequest {
  readonly method: string;
  /** Behind /v2/keys, as it was sent, without the query. */
  readonly path: string;
  readonly query: string;
  /** The body, if it is a form: a character for each byte (latin1). */
  readonly form: string;
}

export type KeysCall =
  | { readonly type: "get"; readonly get: V2Get }
  | { readonly type: "watch"; readonly watch: V2WatchRequest }
  /** `isBrief`: without the nodes, where it is not a deletion. */
  | { readonly type: "change"; readonly change: V2Change; readonly isBrief: boolean };

/** As sent. Each directory on the way to a new node is a row with its whole name, so a path may cost hundreds of times its length. */
const pathBytesMax = 16 * 1024;

/** Throws FieldError, in etcd's order where several things are wrong. */
export function readKeysRequest(request: KeysRequest): KeysCall {
  const { method, query, form } = request;
  const isRead = method === "GET" || method === "HEAD";
  // Most changes have nothing but a value.
  const sole = isRead || query !== "" ? null : soleValue(form);
  if (sole !== null)
    return { type: "change", change: plainly(method, pathOf(request.path), sole), isBrief: false };
  const fields = readFields(form, query);
  if (typeof fields === "string") throw new FieldError(210, fields);
  const path = pathOf(request.path);
  if (fields.size === 0 && isRead) return { type: "get", get: { path, recursive: false, quorum: false } };
  const value = fields.get("value") ?? emptyBytes;
  const previousIndex = index(fields, "prevIndex");
  const waitIndex = index(fields, "waitIndex");
  const recursive = flag(fields, "recursive");
  flag(fields, "sorted"); // children always are
  const wait = flag(fields, "wait");
  const isDirectory = flag(fields, "dir");
  const quorum = flag(fields, "quorum");
  const stream = flag(fields, "stream");
  if (wait && method !== "GET") throw new FieldError(209, '"wait" can only be used with GET requests');
  const previousValue = fields.get("prevValue") ?? null;
  if (previousValue?.length === 0) throw new FieldError(201, '"prevValue" cannot be empty');
  const isBrief = flag(fields, "noValueOnSuccess");
  const ttlSeconds = fields.get("ttl")?.length ? number(fields, "ttl", 202) : null;
  const exists = fields.has("prevExist") ? flag(fields, "prevExist", "prevExist") : null;
  const refresh = isRefresh(fields, ttlSeconds);
  // A quorum read goes through the log, where etcd forgets that somebody wanted to wait.
  if (wait && !quorum) return { type: "watch", watch: { path, recursive, stream, waitIndex } };
  if (isRead) return { type: "get", get: { path, recursive, quorum: quorum && method === "GET" } };
  const compares = previousValue !== null || previousIndex > 0;
  const operation = operationOf(method, exists, compares);
  const change = {
    operation,
    path,
    value,
    isDirectory,
    recursive,
    ttlSeconds,
    refresh,
    previousValue,
    previousIndex,
  };
  return { type: "change", change, isBrief };
}

function plainly(method: string, path: string, value: Uint8Array): V2Change {
  return {
    operation: operationOf(method, null, false),
    path,
    value,
    isDirectory: false,
    recursive: false,
    ttlSeconds: null,
    refresh: false,
    previousValue: null,
    previousIndex: 0,
  };
}

function operationOf(method: string, exists: boolean | null, compares: boolean): V2Change["operation"] {
  if (method === "POST") return "create-in-order";
  if (method === "DELETE") return compares ? "compare-and-delete" : "delete";
  if (exists === false) return "create";
  if (compares) return "compare-and-swap";
  return exists ? "update" : "set";
}

/** Redirections have made it clean, but for a slash at the end. */
function pathOf(text: string): string {
  if (text.length > pathBytesMax) throw new FieldError(210, `the path is longer than ${pathBytesMax} bytes`);
  const path = text.includes("%") ? percentDecoded(text) : text;
  const clean = path?.endsWith("/") ? path.slice(0, -1) : path;
  if (clean === "") return "/";
  // Two paths that are no text would look like one.
  if (clean === null || clean === undefined || clean.includes("\ufffd") || !isPath(nameOf(clean)))
    throw new FieldError(210, "the path is not valid UTF-8, or has too many elements");
  return clean;
}

function isRefresh(fields: Fields, ttlSeconds: number | null): boolean {
  if (!fields.has("refresh") || !flag(fields, "refresh", "refresh")) return false;
  if (fields.get("value")?.length) throw new FieldError(211, "A value was provided on a refresh");
  if (ttlSeconds === null) throw new FieldError(212, "No TTL value set");
  return true;
}

const truths: readonly string[] = ["1", "t", "T", "TRUE", "true", "True"];
const falsehoods: readonly string[] = ["0", "f", "F", "FALSE", "false", "False"];

function flag(fields: Fields, name: string, shown: string = `"${name}"`): boolean {
  const text = fields.get(name)?.toString("latin1");
  if (text === undefined || falsehoods.includes(text)) return false;
  if (!truths.includes(text)) throw new FieldError(209, `invalid value for ${shown}`);
  return true;
}

function index(fields: Fields, name: string): number {
  return fields.has(name) ? number(fields, name, 203) : 0;
}

/** Of 64 bits for etcd; beyond 2^53 it is taken for the largest that we have, which is no less out of reach. */
function number(fields: Fields, name: string, code: RefusalCode): number {
  const text = fields.get(name)?.toString("latin1") ?? "";
  // BigInt takes seconds over millions of digits.
  if (!/^\d{1,64}$/.test(text) || BigInt(text) >= 1n << 64n)
    throw new FieldError(code, `invalid value for "${name}"`);
  return Math.min(Number(text), Number.MAX_SAFE_INTEGER);
}
