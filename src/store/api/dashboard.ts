/** Serves the dashboard's files, which the executable holds as compressed assets (build/dashboard.ts). Nothing is read before a request. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { FastifyRequest } from "fastify";
import { readAsset } from "../../host/assets.ts";
import { type Grant, projectViewers, viewers } from "../../host/routes/core/access.ts";
import { type RouteGroup, routesWith } from "../../host/routes/route.ts";
import { grantFields } from "../../host/routes/schema/grant.ts";
import { choice, flag, list, nullable, optional, text, view } from "../../host/routes/schema/schema.ts";
import type { Access } from "./gateway/access.ts";

/** A deployer also has the fields of its grant. */
export interface Caller extends Partial<Grant> {
  /** Null unless the cluster was created by `agent init`. */
  readonly user: string | null;
  readonly role: "admin" | "operator" | "viewer" | "deployer";
  /** The prefixes of the keys that the role may read. The empty one is all keys. */
  readonly keyPrefixes: readonly string[];
  readonly hasExternalEtcd?: boolean;
}

const types: ReadonlyMap<string, string> = new Map([
  ["index.html", "text/html; charset=utf-8"],
  ["app.js", "text/javascript; charset=utf-8"],
  ["terminal.js", "text/javascript; charset=utf-8"],
  ["app.css", "text/css; charset=utf-8"],
  ["icon.svg", "image/svg+xml"],
]);

/** The page can run code as root on every host, so it loads only its own files, and no other page can frame or read it. */
export const securityHeaders: Readonly<Record<string, string>> = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; " +
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "same-origin",
  "x-content-type-options": "nosniff",
  "cache-control": "no-store",
};

export function sendText(response: ServerResponse, status: number, line: string): void {
  response
    .writeHead(status, { ...securityHeaders, "content-type": "text/plain; charset=utf-8" })
    .end(`${line}\n`);
}

/** `name` is the path below /ui/. */
export async function sendDashboardFile(
  name: string,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const file = name || "index.html";
  const type = types.get(file);
  if (type === undefined) return sendText(response, 404, "Not Found");
  const compressed = readAsset(`ui/${file}`);
  if (!compressed)
    return sendText(response, 404, "The dashboard is only part of the built executable; run npm run build.");
  const headers = { ...securityHeaders, "content-type": type };
  if (/\bgzip\b/.test(request.headers["accept-encoding"] ?? ""))
    response.writeHead(200, { ...headers, "content-encoding": "gzip" }).end(compressed);
  else response.writeHead(200, headers).end((await import("node:zlib")).gunzipSync(compressed));
}

const fileRoute = routesWith<{ readonly access: Access }>();
/** The files hold no cluster data. */
const open = { roles: viewers, permission: "none" } as const;

export const dashboardRoutes = {
  tag: "Dashboard",
  routes: [
    fileRoute("GET /ui", {
      summary: "Redirect to /ui/",
      ...open,
      response: null,
      statuses: [302],
      handle: (_request, _modules, reply) => reply.redirect("ui/"),
    }),
    fileRoute("GET /ui/:file", {
      summary: "Get a file of the dashboard",
      description:
        "`/ui/` is `index.html`. `app.js`, `terminal.js`, `app.css` and `icon.svg` have their own content types.",
      ...open,
      response: text("<!doctype html>"),
      responseType: "text/html",
      errors: { 404: "There is no such file", 421: "The Host header is not a name of this agent" },
      async handle({ raw, params }, { access }, reply) {
        reply.hijack();
        if (access.isOwnName(raw.headers.host ?? "")) await sendDashboardFile(params.file, raw, reply.raw);
        else
          sendText(
            reply.raw,
            421,
            "The dashboard is not served under this host name. Use an IP address, add the name to --host-whitelist, or run agent ui.",
          );
        return reply;
      },
    }),
  ],
} satisfies RouteGroup<{ readonly access: Access }>;

interface CallerModules {
  readonly describeCaller: (request: FastifyRequest) => Caller | Promise<Caller>;
}

export const callerRoutes = {
  tag: "Agent",
  routes: [
    routesWith<CallerModules>()("GET /argosy/v1/whoami", {
      summary: "Get the caller's user and role",
      roles: projectViewers,
      permission: { read: ["units", "network"] },
      dashboard: {},
      response: view<Caller>("Caller", {
        user: nullable(text("alice", "Null unless the cluster was created by `agent init`")),
        role: choice("admin", "operator", "viewer", "deployer"),
        ...grantFields,
        keyPrefixes: list(text(""), "The keys that the caller may read; the empty prefix is all keys"),
        hasExternalEtcd: optional(flag(true, "True if the agent runs with `--etcd-endpoints`")),
      }),
      handle: (request, { describeCaller }) => describeCaller(request),
    }),
  ],
} satisfies RouteGroup<CallerModules>;
