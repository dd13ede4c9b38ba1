/** Serves the dashboard's files, which the executable holds as compressed assets (build/dashboard.ts). Nothing is read before a request. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { getRawAsset, isSea } from "node:sea";
import type { FastifyInstance } from "fastify";
import type { Access } from "./gateway/access.ts";

/** GET /argosy/v1/whoami. */
export interface Caller {
  /** Null unless the cluster was created by `agent init`. */
  readonly user: string | null;
  readonly role: "admin" | "operator" | "viewer";
  /** The prefixes of the keys that the role may read. The empty one is all keys. */
  readonly keyPrefixes: readonly string[];
}

const types: ReadonlyMap<string, string> = new Map([
  ["index.html", "text/html; charset=utf-8"],
  ["app.js", "text/javascript; charset=utf-8"],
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

export function sendText(response: ServerResponse, status: number, text: string): void {
  response
    .writeHead(status, { ...securityHeaders, "content-type": "text/plain; charset=utf-8" })
    .end(`${text}\n`);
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
  if (!isSea())
    return sendText(response, 404, "The dashboard is only part of the built executable; run npm run build.");
  const compressed = Buffer.from(getRawAsset(`ui/${file}`) as ArrayBuffer);
  const headers = { ...securityHeaders, "content-type": type };
  if (/\bgzip\b/.test(request.headers["accept-encoding"] ?? ""))
    response.writeHead(200, { ...headers, "content-encoding": "gzip" }).end(compressed);
  else response.writeHead(200, headers).end((await import("node:zlib")).gunzipSync(compressed));
}

/** Register it without a prefix. */
export function dashboardRoutes(app: FastifyInstance, access: Access): void {
  app.get("/ui", (_request, reply) => reply.redirect("ui/"));
  app.get<{ Params: { file: string } }>("/ui/:file", async ({ raw, params }, reply) => {
    reply.hijack();
    if (access.isOwnName(raw.headers.host ?? "")) await sendDashboardFile(params.file, raw, reply.raw);
    else
      sendText(
        reply.raw,
        421,
        "The dashboard is not served under this host name. Use an IP address, add the name to --host-whitelist, or run agent ui.",
      );
  });
}
