/** /v2/members and /v2/machines (etcd.md 14.7): the same members that v3's Cluster service shows and changes. */

import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { hex } from "../../../base/ids.ts";
import { parseLimitedJson } from "../../../base/json.ts";
import type { AdminClient } from "../../state/admin.ts";
import { KvError } from "../../state/errors.ts";
import type { Caller, KvClient, Member } from "../../state/kv.ts";
import { anyMethodRoute, goError, plainText } from "../ops/go-text.ts";
import { type HttpProblem, problemOf, sendJson, sendProblem } from "./json-answer.ts";

export interface MembersRoutesModules {
  readonly kv: Pick<KvClient, "memberList">;
  readonly admin: Pick<AdminClient, "call">;
  readonly leader: () => bigint | null;
  readonly isRemoved: (id: bigint) => boolean;
  readonly callerOf: (request: FastifyRequest) => Caller | Promise<Caller>;
}

type Outcome =
  | HttpProblem
  | { readonly status: 200 | 201; readonly value: unknown }
  | { readonly status: 204 };

/** The plugin that this is registered in takes bodies as texts. */
export function membersRoutes(app: FastifyInstance, modules: MembersRoutesModules): void {
  const members = async (request: FastifyRequest): Promise<readonly Member[]> => {
    const caller = await modules.callerOf(request);
    return (await modules.kv.memberList({}, { caller })).members;
  };
  anyMethodRoute(app, "/v2/machines", async (request, reply) => {
    if (request.method !== "GET" && request.method !== "HEAD")
      return goError(reply.header("allow", "GET,HEAD"), 405, "Method Not Allowed");
    try {
      const urls = (await members(request)).flatMap(({ clientURLs }) => clientURLs);
      return reply.type(plainText).send(urls.sort().join(", "));
    } catch (error) {
      return sendProblem(reply, problemOf(error));
    }
  });
  for (const url of ["/v2/members", "/v2/members/*"]) {
    anyMethodRoute(app, url, (request, reply) => serve(request, reply, modules, members));
  }
}

async function serve(
  request: FastifyRequest,
  reply: FastifyReply,
  modules: MembersRoutesModules,
  members: (request: FastifyRequest) => Promise<readonly Member[]>,
): Promise<FastifyReply> {
  const { method } = request;
  const name = (request.params as { "*"?: string })["*"] ?? "";
  const notAllowed = (): FastifyReply => goError(reply, 405, "Method Not Allowed");
  if (method === "HEAD" || method === "PATCH") {
    reply.header("allow", "GET,POST,DELETE,PUT");
    return notAllowed();
  }
  if (method !== "GET" && method !== "POST" && name === "") return notAllowed();
  try {
    const outcome =
      method === "GET" ? show(name, await members(request), modules) : await change(request, name, modules);
    if ("value" in outcome) return sendJson(reply, outcome.status, outcome.value);
    return "message" in outcome ? sendProblem(reply, outcome) : reply.code(204).send();
  } catch (error) {
    return sendProblem(reply, problemOf(error));
  }
}

function show(name: string, members: readonly Member[], modules: MembersRoutesModules): Outcome {
  if (name === "") return { status: 200, value: { members: members.map(shown) } };
  if (name !== "leader") return { status: 404, message: "Not found" };
  const leader = members.find(({ ID }) => ID === modules.leader());
  return leader ? { status: 200, value: shown(leader) } : { status: 503, message: "During election" };
}

function shown({ ID, name, peerURLs, clientURLs }: Member): object {
  return { id: hex(ID), name, peerURLs, clientURLs };
}

async function change(
  request: FastifyRequest,
  name: string,
  { admin, callerOf, isRemoved }: MembersRoutesModules,
): Promise<Outcome> {
  const caller = await callerOf(request);
  // Whoever may not is told so before what else is wrong.
  await admin.call("UserList", {}, { caller });
  const isNew = request.method === "POST";
  const ID = /^[0-9a-fA-F]{1,16}$/.test(name) ? BigInt(`0x${name}`) : null;
  const missing = { status: 404, message: `No such member: ${name}` };
  if (!isNew && ID === null) return missing;
  const urls = request.method === "DELETE" ? [] : peerUrlsOf(request);
  if ("message" in urls) return urls;
  try {
    if (isNew) {
      const { member } = await admin.call("MemberAdd", { peerURLs: [...urls], isLearner: false }, { caller });
      return { status: 201, value: shown(member!) };
    }
    if (request.method === "DELETE") await admin.call("MemberRemove", { ID: ID! }, { caller });
    else await admin.call("MemberUpdate", { ID: ID!, peerURLs: [...urls] }, { caller });
    return { status: 204 };
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    if (error.code === "kv.member-not-found")
      return isRemoved(ID!) ? { status: 410, message: `Member permanently removed: ${name}` } : missing;
    if (error.code === "kv.peer-urls-exist") return { status: 409, message: "membership: peerURL exists" };
    if (error.code === "kv.member-exists") return { status: 409, message: "membership: ID exists" };
    if (error.code === "kv.member-urls-invalid") return { status: 400, message: "no valid URLs given" };
    throw error;
  }
}

function peerUrlsOf(request: FastifyRequest): readonly string[] | HttpProblem {
  const type = request.headers["content-type"] ?? "";
  if (type !== "application/json")
    return { status: 415, message: `Bad Content-Type ${type}, accept application/json` };
  let urls: unknown;
  try {
    urls = (parseLimitedJson(request.body as string) as { peerURLs?: unknown } | null)?.peerURLs ?? [];
  } catch {
    return { status: 400, message: "unexpected end of JSON input" };
  }
  if (!Array.isArray(urls) || !urls.every((url) => typeof url === "string"))
    return { status: 400, message: "peerURLs must be a list of strings" };
  if (urls.length === 0) return { status: 400, message: "no valid URLs given" };
  const strange = urls.find((url) => !/^(?:https?|unixs?):/.test(url));
  if (strange === undefined) return urls;
  return { status: 400, message: `URL scheme must be http, https, unix, or unixs: ${strange}` };
}
