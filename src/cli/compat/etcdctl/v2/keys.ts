/** Requests on keys, and what the server says to them (etcd.md 14). */
import type { V2Answer, V2Cluster, V2Request } from "./cluster.ts";
import { AnswerError } from "./cluster-error.ts";
import { formOf, pathOf } from "./escape.ts";

export interface V2Node {
  readonly key?: string;
  readonly value?: string;
  readonly dir?: boolean;
  readonly nodes?: readonly V2Node[];
  readonly createdIndex?: number;
  readonly modifiedIndex?: number;
  readonly expiration?: string;
  readonly ttl?: number;
}

export interface KeyAnswer {
  readonly action: string;
  readonly node: V2Node;
  readonly prevNode?: V2Node;
  /** The store's index when it was answered. */
  readonly index: number;
}

type Fields = Parameters<typeof formOf>[0];

export interface KeyRequest {
  readonly method: V2Request["method"];
  readonly key: string;
  /** In the URL, where etcd's client has them. */
  readonly query: Fields;
  /** In the body; for PUT and POST. */
  readonly form?: Fields;
  /** It is refused when it is done a second time. */
  readonly once?: boolean;
  /** For a change, however long it takes. */
  readonly waits?: boolean;
}

const formType = "application/x-www-form-urlencoded";

/** A server ended a wait without a change: it stops, or it has got a snapshot. */
export interface Unchanged {
  readonly action: null;
  /** Of the last change before the wait. */
  readonly index: number;
}

/** Throws ClusterError, and AnswerError for a refusal. */
export async function askKeys(cluster: V2Cluster, request: KeyRequest): Promise<KeyAnswer | Unchanged> {
  const { method, key, once = false, waits = false } = request;
  const query = formOf(request.query);
  const answer = await cluster.send({
    method,
    path: `/v2/keys${pathOf(key)}${query === "" ? "" : `?${query}`}`,
    ...(request.form ? { body: { type: formType, text: formOf(request.form) } } : {}),
    once,
    waits,
  });
  if (waits && answer.status === 200 && answer.text === "") return { action: null, index: answer.index };
  return read(answer);
}

interface Refusal {
  readonly errorCode: number;
  readonly message: string;
  readonly cause?: string;
  readonly index: number;
}

function read(answer: V2Answer): KeyAnswer {
  const { status, text, index } = answer;
  let body: Partial<KeyAnswer & Refusal>;
  try {
    body = JSON.parse(text) as typeof body;
  } catch {
    throw notEtcd(status);
  }
  if (body.node !== undefined && body.action !== undefined) return { ...(body as KeyAnswer), index };
  if (body.errorCode === undefined) throw notEtcd(status);
  const refusal = `${body.errorCode}: ${body.message} (${body.cause ?? ""}) [${body.index ?? 0}]`;
  throw new AnswerError(refusal, status);
}

function notEtcd(status: number): AnswerError {
  return new AnswerError(
    "client: response is invalid json. The endpoint is probably not valid etcd cluster endpoint",
    status,
  );
}
