/** /v2/auth (etcd.md 14.8). Everything but whether auth is on is for root alone, once it is. */
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import type { AdminClient } from "../../../state/admin.ts";
import { KvError } from "../../../state/errors.ts";
import type { Caller } from "../../../state/kv.ts";
import { anyMethodRoute, goError } from "../../ops/go-text.ts";
import { type HttpProblem, ProblemError, problemOf, sendJson, sendProblem } from "../json-answer.ts";
import { AccountCalls, rootName } from "./account-calls.ts";
import { readRoleBody, readUserBody } from "./bodies.ts";
import { deleteRole, getRole, listRoles, makeGuest, putRole } from "./roles.ts";
import { deleteUser, getUser, listUsers, putUser } from "./users.ts";

export interface AuthRoutesModules {
  readonly admin: Pick<AdminClient, "call">;
  readonly callerOf: (request: FastifyRequest) => Caller | Promise<Caller>;
}

interface Outcome {
  readonly status: number;
  /** Undefined: no body. */
  readonly value?: object;
}
type Handler = (calls: AccountCalls, name: string, body: string) => Promise<Outcome>;
type Handlers = Readonly<Record<string, Handler>>;

const ok = (value: object): Outcome => ({ status: 200, value });
const done: Outcome = { status: 200 };

const enable: Handlers = {
  GET: async (calls) => ok({ enabled: (await calls.call("AuthStatus", {})).enabled }),
  PUT: async (calls) => {
    if ((await calls.call("AuthStatus", {})).enabled) {
      await calls.call("UserList", {});
      throw new ProblemError(409, "auth: already enabled");
    }
    const root = await calls.find("UserGet", { name: rootName });
    if (root === null) throw new ProblemError(409, "auth: No root user available, please create one");
    // In v2 root always has its role. One made through v3 may lack it: AuthEnable would refuse, and leave the guest behind.
    if (!root.roles.includes(rootName)) await calls.call("UserGrantRole", { user: rootName, role: rootName });
    await makeGuest(calls);
    await calls.call("AuthEnable", {});
    return done;
  },
  DELETE: async (calls) => {
    if (!(await calls.call("AuthStatus", {})).enabled) throw new ProblemError(409, "auth: already disabled");
    await calls.call("AuthDisable", {});
    return done;
  },
};

const users: Handlers = { GET: async (calls) => ok(await listUsers(calls)) };
const user: Handlers = {
  GET: async (calls, name) => ok(await getUser(calls, name)),
  PUT: async (calls, name, body) => {
    const { status, user } = await putUser(calls, readUserBody(body, name));
    return { status, value: user };
  },
  DELETE: async (calls, name) => {
    await deleteUser(calls, name);
    return done;
  },
};
const roles: Handlers = { GET: async (calls) => ok(await listRoles(calls)) };
const role: Handlers = {
  GET: async (calls, name) => ok(await getRole(calls, name)),
  PUT: async (calls, name, body) => {
    const { role, isNew } = await putRole(calls, readRoleBody(body, name));
    return { status: isNew ? 201 : 200, value: role };
  },
  DELETE: async (calls, name) => {
    await deleteRole(calls, name);
    return done;
  },
};

/** The plugin that this is registered in takes bodies as texts. */
export function authRoutes(app: FastifyInstance, modules: AuthRoutesModules): void {
  const route = (url: string, handlers: Handlers): void => {
    anyMethodRoute(app, url, (request, reply) => serve(request, reply, handlers, modules));
  };
  route("/v2/auth/enable", enable);
  for (const url of ["/v2/auth/users", "/v2/auth/users/"]) route(url, users);
  for (const url of ["/v2/auth/roles", "/v2/auth/roles/"]) route(url, roles);
  route("/v2/auth/users/*", user);
  route("/v2/auth/roles/*", role);
}

async function serve(
  request: FastifyRequest,
  reply: FastifyReply,
  handlers: Handlers,
  { admin, callerOf }: AuthRoutesModules,
): Promise<FastifyReply> {
  const name = (request.params as { "*"?: string })["*"] ?? "";
  if (name.includes("/")) return sendProblem(reply, { status: 400, message: "Invalid path" });
  const handler = Object.hasOwn(handlers, request.method) ? handlers[request.method] : undefined;
  if (handler === undefined)
    return goError(reply.header("allow", Object.keys(handlers).join(",")), 405, "Method Not Allowed");
  const calls = new AccountCalls({ admin, identify: () => callerOf(request) });
  try {
    const { status, value } = await handler(calls, name, (request.body as string | undefined) ?? "");
    if (value !== undefined) return sendJson(reply, status, value);
    return reply.code(status).header("content-type", "application/json").send();
  } catch (error) {
    return sendProblem(reply, accountProblemOf(error));
  }
}

/** What v3 forbids for the sake of root is forbidden here, too. */
function accountProblemOf(error: unknown): HttpProblem {
  if (error instanceof KvError && error.code === "auth.invalid-management")
    return {
      status: 403,
      message: "auth: the change would remove root access, or the permission is invalid",
    };
  return problemOf(error);
}
