/** Which requests the audit log records, and which of their fields. Whatever is not known to be a read is recorded. */

import { toLatin1 } from "../../../base/bytes.ts";
import { hex } from "../../../base/ids.ts";
import { limitedJsonOrNull } from "../../../base/json.ts";
import { type Access, type ChangeNote, type Described, isReading } from "../../../host/routes/core/access.ts";
import type { Init, RequestOp } from "../../../store/state/kv.ts";
import { hostNameOf } from "./identity.ts";
import { reservedPrefixes } from "./roles.ts";

type Fields = Readonly<Record<string, unknown>>;

export interface AuditEntry {
  /** The store's user, `root` for the local socket, or `token:ID`. */
  readonly caller: string;
  readonly action: string;
  readonly address?: string | undefined;
  readonly details?: object | undefined;
  /** Of the HTTP response. Absent if the client disconnected and none was produced. */
  readonly status?: number;
  readonly error?: string;
}

export function isAuditedRoute(
  access: Access | undefined,
  { method, caller, body }: { method: string; caller: string; body: unknown },
): boolean {
  return access?.audit?.({ isFromHost: hostNameOf(caller) !== null, body }) ?? !isReading(method);
}

export function isAuditedRpc(name: string, request: object): boolean {
  if (name === "Alarm") return Boolean(fieldsOf(request).action);
  return !/^(Hash|HashKV|AuthStatus|Authenticate|(User|Role)(Get|List))$/.test(name);
}

/** The keys, or the starts of the ranges, with which the operation may change the cluster's own keys. */
export function clusterKeysWritten(operation: Init<RequestOp>): Uint8Array[] {
  const { request_put: put, request_delete_range: remove, request_txn: txn } = operation;
  if (txn) return [...(txn.success ?? []), ...(txn.failure ?? [])].flatMap(clusterKeysWritten);
  const key = (put ?? remove)?.key;
  if (key === undefined) return [];
  const [low, high] = [toLatin1(key), remove?.range_end ? toLatin1(remove.range_end) : ""];
  const touches = (prefix: string): boolean =>
    low.startsWith(prefix) || (low < prefix && (high === "\0" || high > prefix));
  return reservedPrefixes.some(touches) ? [key] : [];
}

const auditedNames = [
  ...["id", "ID", "name", "user", "role", "prefix", "desiredState", "peerURLs", "targetID", "memberID"],
  ...["action", "alarm", "revision", "replicas", "version", "abort", "dryRun", "operation"],
];
/** Enough for the names of all services of a deploy. */
const textMax = 4096;

/** The fields that name what was changed. Never secrets, private keys or unit contents. */
export function auditedFields(message: unknown): Record<string, string> {
  const entries = Object.entries(fieldsOf(message)).filter(([name]) => auditedNames.includes(name));
  return Object.fromEntries(entries.map(([name, value]) => [name, textOf(value).slice(0, textMax)]));
}

/** Either body may be JSON text. */
export function routeDetails(requestBody: unknown, responseBody: unknown): object {
  const request = parsed(requestBody);
  // The body's own fields come last, so that a client cannot hide them by adding those of a forwarded command.
  return { ...forwardedDetails(request), ...bodyDetails(request, responseBody) };
}

/** Of a command that another agent has forwarded to the leader. */
function forwardedDetails(requestBody: unknown): object {
  const { command, request } = fieldsOf(requestBody);
  if (typeof command !== "string") return {};
  const { params, body } = fieldsOf(request);
  const named = { ...auditedFields(params), ...auditedFields(request) };
  return { ...bodyDetails(body, null), ...named, command: command.slice(0, textMax) };
}

function bodyDetails(requestBody: unknown, responseBody: unknown): object {
  const [request, response] = [parsed(requestBody), fieldsOf(parsed(responseBody))];
  const { services, args } = fieldsOf(request);
  // In a forwarded method call, the first argument is a name, or a list of services.
  const named = [services, listOf(args)[0], response.changes, response.moving].flat();
  const names = named.map((each) =>
    typeof each === "string" ? each : (fieldsOf(each).name ?? fieldsOf(each).service),
  );
  // Fleet's PATCH of machine metadata.
  const patches = listOf(request)
    .map(fieldsOf)
    .map(({ op, path }) => `${textOf(op)} ${textOf(path)}`);
  const lists = Object.entries({ services: textOf([...new Set(names)]), patches: textOf(patches) });
  return {
    ...auditedFields(request),
    ...auditedFields(response),
    ...Object.fromEntries(
      lists.filter(([, text]) => text !== "").map(([name, text]) => [name, text.slice(0, textMax)]),
    ),
  };
}

/** `result` is the response's body, which may be JSON text. Without a `status`, the client has left. */
export function changeNotes(
  access: (Access & Described) | undefined,
  action: string,
  { params, query, body }: Readonly<Record<"params" | "query" | "body", unknown>>,
  { result, status = 200, hasFailed = false }: { result?: unknown; status?: number; hasFailed?: boolean },
): readonly ChangeNote[] {
  if (!access?.event) return [];
  if (access.hasDryRun && fieldsOf(body).dryRun === true) return [];
  const adminsOnly = !access.roles.includes("operator") && { adminsOnly: true as const };
  if (hasFailed || status >= 500)
    return [{ message: `${action}, which failed but may have taken effect, sent`, ...adminsOnly }];
  if (status >= 300 && !(status === 409 && access.changesOnConflict)) return [];
  try {
    const notes = access.event({ params, query, body } as never, parsed(result) as never);
    const all = typeof notes === "string" ? [{ message: notes }] : [notes].flat();
    return status < 300 ? all : all.map((note) => ({ ...note, message: `${note.message}, with an error,` }));
  } catch {
    // The change has been made, so the response and the audit log must not depend on its description.
    return [{ message: `${action} sent`, ...adminsOnly }];
  }
}

function fieldsOf(value: unknown): Fields {
  return typeof value === "object" && value !== null ? (value as Fields) : {};
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

/** Never calls a method of the value, which comes from the client. */
function textOf(value: unknown): string {
  if (typeof value === "bigint") return hex(value);
  if (Array.isArray(value)) return value.filter((each) => typeof each === "string").join();
  return typeof value === "object" ? "" : String(value);
}

function parsed(body: unknown): unknown {
  return typeof body === "string" ? limitedJsonOrNull(body) : body;
}
