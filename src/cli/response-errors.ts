/** Turns the agent's error responses into the errors that commands print. */
import { setTimeout as sleep } from "node:timers/promises";
import { jsonOrNull } from "../base/json.ts";
import { agentVersion } from "../base/version.ts";
import type { SpecLocation } from "../cluster/records/core/service-error.ts";
import type { RouteKey } from "../host/routes/core/request.ts";
import type { Access } from "./cluster-kind.ts";
import { CliError, failure } from "./errors.ts";

/** What fleet's API says while the store has no majority (units/api/errors.ts); it is a riddle to those who never met fleet or etcd. */
const storeAway = "fleet server unable to communicate with etcd";

export interface Answer {
  readonly status: number;
  readonly text: string;
}

interface ErrorBody {
  readonly code?: unknown;
  readonly message?: unknown;
  readonly reason?: unknown;
  readonly at?: SpecLocation;
}

/** Advice for routes that some agents lack. For other routes, the agent's own message is printed. */
const whenMissing: readonly (readonly [routes: RegExp, advice: (endpoint: string) => string])[] = [
  [
    /\/v1\/(tokens|credentials|ca|recovery-key|hosts)\b/,
    (endpoint) =>
      `the agent at ${endpoint} is a worker, or its cluster was not created by agent init; run the command on a server of such a cluster`,
  ],
  [
    /\/rotate-keys$/,
    (endpoint) => `the agent at ${endpoint} cannot rotate keys; run the command on a server`,
  ],
  [/\/whoami$/, (endpoint) => `${endpoint} is a worker; run agent ui on a server, or pass --credentials`],
];

/** Their errors about a request are printed without the endpoint. */
const serviceRoutes =
  /\/v1\/(services|projects|operations|deploys|rebalance|upgrade|events|volume|images|registries)/;

export function errorOf(
  { status, text }: Answer,
  {
    key,
    endpoint,
    user,
    access,
  }: { key: RouteKey; endpoint: string; user: string | undefined; access?: Access },
): CliError {
  const advice = whenMissing.find(([routes]) => routes.test(key))?.[1];
  if (advice && status === 404 && !/"(trust|services)\.not-found"/.test(text))
    return failure(advice(endpoint));
  if (status === 404 && text.includes('"agent-api.unknown-route"'))
    return new CliError(
      `the agent at ${endpoint} has no route ${key}; it is a worker, or older than this client (${agentVersion}). Use a server, or run agent upgrade`,
      { code: "cli.refused", status },
    );
  const body = jsonOrNull(text);
  if (body === null) return notAnAgent(endpoint);
  const error: string | ErrorBody | null | undefined = body.error;
  // The peer port's form (store/peer/http-answer.ts).
  if (typeof error === "string" && (status === 404 || status === 400)) return notAClientPort(endpoint);
  const { code, message, reason, at }: ErrorBody = (typeof error === "object" && error) || {};
  const said = typeof message === "string" && message !== "" ? withVersionAdvice(message) : null;
  const isAboutRequest =
    code === "services.forbidden" ||
    code === "agent-api.external-etcd" ||
    (serviceRoutes.test(key) && [400, 404, 409].includes(status));
  if (said !== null && isAboutRequest) return new CliError(said, { code: "cli.refused", status, at });
  const more = said === storeAway ? "; run agent status to find the cause" : "";
  const identity = reason === "certificate" ? null : identityProblem(status, user, access);
  const problem = identity ?? `returned an error: ${said ?? `HTTP status ${status}`}${more}`;
  return new CliError(`${endpoint} ${problem}`, { code: "cli.refused", status });
}

/** Commands send only fields that their own release has, so the server is not upgraded yet. The error has no code of its own. */
function withVersionAdvice(message: string): string {
  return /^unknown field ".*; the fields are /.test(message)
    ? `${message}. The server is older than this client (${agentVersion}); run agent upgrade`
    : message;
}

export function notAnAgent(endpoint: string): CliError {
  const message = `${endpoint} is not an Argosy agent, or runs an incompatible version; check --endpoint`;
  return new CliError(message, { code: "cli.not-an-agent", endpoint });
}

/** What to do about a refusal for who one is, by its HTTP status; null for others. `user` is undefined for nobody in particular. */
export function identityProblem(status: number, user: string | undefined, access?: Access): string | null {
  if (access === "credentials" && user === undefined && (status === 401 || status === 403)) {
    return status === 401
      ? "rejected the credentials; get new ones with agent credentials create NAME"
      : "denied permission to these credentials; use ones with a higher role, from agent credentials create --role";
  }
  if (status === 401) {
    return user === undefined
      ? "requires authentication; pass --user NAME"
      : `rejected the credentials of user ${user}; check --user and the password`;
  }
  if (status !== 403) return null;
  return `denied permission to ${user === undefined ? "the user of the client certificate" : `user ${user}`}; grant the permission, or use a user with the root role`;
}

/** The error to throw when the peer port answers at `endpoint`. */
function notAClientPort(endpoint: string): CliError {
  const message = `${endpoint} is a peer port; pass a client URL with --endpoint`;
  return new CliError(message, { code: "cli.not-an-agent", endpoint });
}

export function hasStatus(error: unknown, ...statuses: number[]): boolean {
  return (
    error instanceof CliError && error.detail.code === "cli.refused" && statuses.includes(error.detail.status)
  );
}

/** How long a command that follows the cluster waits for an agent that is unreachable or has no leader. */
const outageMs = 120_000;
const retryMs = 250;

/** Repeats a read through a restart of the agent or a change of leader. */
export async function throughOutage<T>(read: () => Promise<T>): Promise<T> {
  const end = performance.now() + outageMs;
  for (;;) {
    try {
      return await read();
    } catch (error) {
      const isTransient =
        (error instanceof CliError && error.code === "cli.unreachable") ||
        hasStatus(error, 429, 502, 503, 504);
      if (!isTransient || performance.now() > end) throw error;
      await sleep(retryMs);
    }
  }
}
