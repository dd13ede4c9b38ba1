/** The routes of /v2/keys. */
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { FastifyInstance, FastifyReply } from "fastify";
import { relayedHeader } from "../../state/kv.ts";
import { goError, rawRoute } from "../ops/go-text.ts";
import { readBody } from "./body.ts";
import { isForm, percentDecoded } from "./form.ts";
import type { Credentials, Keys } from "./keys.ts";
import { KeysAnswer } from "./keys-answer.ts";
import type { KeysRequest } from "./keys-request.ts";
import { FieldError, refusalOf } from "./refusal.ts";

const prefix = "/v2/keys";
const methods: readonly string[] = ["HEAD", "GET", "PUT", "POST", "DELETE"];

export interface KeysRoutesModules {
  readonly keys: Keys;
  /** Who the certificate of a connection names, if that counts. */
  readonly certificateUser: (request: IncomingMessage) => string | null;
}

export function keysRoutes(
  app: FastifyInstance,
  options: { readonly clusterId: string },
  modules: KeysRoutesModules,
): void {
  const serve = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const { method = "" } = request;
    const url = originForm(request);
    const at = url.indexOf("?");
    const path = (at < 0 ? url : url.slice(0, at)).slice(prefix.length);
    const query = at < 0 ? "" : url.slice(at + 1);
    const answer = new KeysAnswer(options, { response });
    let form = "";
    if (isForm(method, request.headers["content-type"])) {
      const body = await readBody(request);
      if (body === null) {
        response.setHeader("connection", "close");
        const { status, index, body: text } = refusalOf(new FieldError(210, "http: POST too large"));
        answer.whole(status, { etcdIndex: index }, Buffer.from(text));
        return;
      }
      form = body.toString("latin1");
    } else request.resume();
    const asked: KeysRequest = { method, path, query, form };
    // Of requests that came together each sees what those before it have done.
    if (response.socket === null) await once(response, "socket");
    modules.keys.serve(asked, credentialsOf(request, modules), answer);
  };
  for (const url of [prefix, `${prefix}/*`]) {
    rawRoute(app, url, (request, reply) => {
      if (!methods.includes(request.method)) {
        goError(reply.header("allow", methods.join(",")), 405, "Method Not Allowed");
        return;
      }
      const clean = cleaned(originForm(request.raw));
      if (clean !== null) {
        redirect(reply, clean);
        return;
      }
      reply.hijack();
      void serve(request.raw, reply.raw);
    });
  }
}

const htmlEscapes: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&#34;",
  "'": "&#39;",
};

/** With Go's page for who can read one. */
function redirect(reply: FastifyReply, location: string): void {
  reply.code(301).header("location", location);
  if (reply.request.method !== "GET" && reply.request.method !== "HEAD") reply.send();
  else {
    const place = location.replace(/[&<>"']/g, (character) => htmlEscapes[character]!);
    reply.type("text/html; charset=utf-8").send(`<a href="${place}">Moved Permanently</a>.\n\n`);
  }
}

export function credentialsOf(
  request: IncomingMessage,
  { certificateUser }: Pick<KeysRoutesModules, "certificateUser">,
): Credentials {
  const isRelayed = request.headers[relayedHeader] !== undefined;
  return {
    authorization: request.headers.authorization,
    certificateUser: isRelayed ? null : certificateUser(request),
    address: request.socket.remoteAddress,
  };
}

/** Where Go's server would send a client whose path has empty elements or dots; null for a clean one. */
function cleaned(url: string): string | null {
  const at = url.indexOf("?");
  const path = percentDecoded(at < 0 ? url : url.slice(0, at));
  if (path === null || !/\/\/|\/\.{1,2}(?:\/|$)/.test(path)) return null;
  const elements: string[] = [];
  for (const element of path.split("/")) {
    if (element === "..") elements.pop();
    else if (element !== "" && element !== ".") elements.push(element);
  }
  const end = path.endsWith("/") && elements.length > 0 ? "/" : "";
  const escaped = encodeURI(`/${elements.join("/")}`).replace(/[!#'()*?]/g, (character) => {
    return `%${character.charCodeAt(0).toString(16).toUpperCase()}`;
  });
  return `${escaped}${end}${at < 0 ? "" : url.slice(at)}`;
}

/** Clients that take us for a proxy send a whole URL (RFC 9112, 3.2.2). */
function originForm({ url = "" }: IncomingMessage): string {
  return url.replace(/^https?:\/\/[^/?]*/i, "");
}
