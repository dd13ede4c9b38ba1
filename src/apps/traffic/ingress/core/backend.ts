/** The configuration of one route: its backend without servers, and its users. */

import { utf8 } from "../../../../base/bytes.ts";
import type { Route, ServedRoute } from "../../../spec/model/route.ts";
import type { User } from "../../../spec/model/users.ts";
import { bodyRules } from "./body.ts";
import { compressionLines } from "./compression.ts";
import { checkerRule, forwardAuthRules, identityRules, type LoginPlan } from "./forward-auth.ts";
import { gateMarkRule, gateUncompressedRules, isGateRejection } from "./gate.ts";
import { watchRules } from "./hangs.ts";
import { reconnectLines, streamRule } from "./hold.ts";
import { exactTimeRule } from "./latency.ts";
import { authRules } from "./logins.ts";
import { backendName, digest, failureVariable, protectionComment, quoted } from "./names.ts";
import { ambiguousPathRules, parentSegmentRule } from "./paths.ts";
import { rateLimitRules } from "./rate-limit.ts";
import { noResponseRules } from "./repeats.ts";

export interface PlannedRoute {
  readonly route: ServedRoute;
  readonly users?: readonly User[];
  readonly login?: LoginPlan;
  /** The route responds with 503. */
  readonly problem?: string;
}

export interface BackendContext {
  readonly directory: string;
  /** The sample expression for the client's address. */
  readonly client: string;
  /** The map of normalized paths, if the route shares its host with a protected route. */
  readonly normalizedMap: string | null;
}

export const bufferBytes = 32_768;
/** The part of a buffer that is kept free for added headers. */
export const rewriteBytes = 8192;
export const responseHeaderBytesMax = 6144;
/** HAProxy reads at most 64 words per line. */
const networksPerLine = 32;
/** More would hide an outage of a small site whose visitors arrive through one address. */
const rememberedPaths = 3;

export function section(title: string, lines: readonly (string | false | null | undefined)[]): string {
  return `${title}\n${lines.flatMap((line) => (line ? `  ${line}\n` : [])).join("")}`;
}

export function networkAcl(name: string, sample: string, networks: readonly string[]): string[] {
  return Array.from({ length: Math.ceil(networks.length / networksPerLine) }, (_, line) => {
    const some = networks.slice(line * networksPerLine, (line + 1) * networksPerLine);
    return `acl ${name} ${sample} -m ip ${some.join(" ")}`;
  });
}

/** The route's key in the map of routes. A request's key is HOST + PATH + `/?`, and the longest prefix wins. */
export function routeKey({ host, path, exact, partial }: Route): string {
  if (partial) return host + path;
  return exact ? `${host}${path}/?` : `${host}${path === "/" ? "" : path}/`;
}

export function headerBytes({ headers = [] }: Route): number {
  return headers.reduce((sum, { name, value }) => sum + utf8.encode(name + value).length + 8, 0);
}

export function renderBackend(planned: PlannedRoute, context: BackendContext): string {
  const { route, users, login = {}, problem } = planned;
  const name = backendName(route);
  if (problem || (route.basicAuth && !users))
    return section(`backend ${name}`, ["http-request deny deny_status 503"]);
  const { http, allow, timeoutMs, idleTimeoutMs, redirect, headers = [] } = route;
  const userLines = users?.map(
    (user) =>
      `user ${quoted(user.name)} ${user.isHashed ? "" : "insecure-"}password ${quoted(user.password)}`,
  );
  const backend = section(`backend ${name}`, [
    protectionComment(route),
    timeoutMs !== undefined && `timeout server ${timeoutMs}`,
    idleTimeoutMs !== undefined && `timeout tunnel ${idleTimeoutMs}`,
    ...(route.sticky ? stickyLines(route) : []),
    login.isChecker && checkerRule,
    http === "only" && "http-request deny deny_status 404 if { fe_name Https }",
    !http &&
      "http-request redirect location https://%[var(txn.host)]%[pathq] code 308 if { var(txn.plain) -m found }",
    ...(context.normalizedMap ? ambiguousPathRules(route, context.normalizedMap) : []),
    route.path !== "/" && !redirect && parentSegmentRule,
    ...networkAcl("allowed", context.client, allow ?? []),
    allow && `http-request deny${allow.length > 0 ? " unless allowed" : ""}`,
    ...rateLimitRules(route, context.client),
    ...(users ? authRules(name, users, context.client) : []),
    ...identityRules(login),
    ...forwardAuthRules(route, login),
    route.stripAuth && "http-request del-header authorization",
    // Otherwise `/appadmin` would become `/admin` past the route `/app/admin`, or extend the host of a redirect.
    route.partial &&
      (route.stripPrefix || redirect) &&
      `http-request deny deny_status 404 if { path -m reg ^.{${route.path.length}}[^/] }`,
    ...bodyRules(route),
    ...(redirect
      ? []
      : [
          streamRule,
          ...watchRules,
          exactTimeRule,
          ...failureRules(route, context.client),
          ...noResponseRules,
        ]),
    route.gate && gateMarkRule(route.gate),
    ...(route.gate && !redirect ? reconnectLines(context.directory) : []),
    ...(route.gate && route.compress ? gateUncompressedRules : []),
    ...(route.compress ? compressionLines : []),
    ...(redirect ? redirectRules(route, redirect) : []),
    ...(route.stripPrefix ? stripRules(route.path) : []),
    // HTTP/1.1 has trailers only after a chunked body. Later versions keep the framing whatever the headers say.
    ...(route.h2c
      ? [
          ".if version_before(2.7)",
          "http-response del-header content-length if { so_name passed } !{ method HEAD }",
          ".endif",
        ]
      : []),
    // A gRPC response without a body must end with its headers. Only status 204 keeps that through HTTP/1.1, and the sender restores 200.
    route.h2c &&
      "http-response set-status 204 if { so_name passed } { status 200 } { res.hdr(grpc-status) -m found } { res.body_len eq 0 }",
    ...headers.map(({ name, value }) =>
      value === ""
        ? `http-after-response del-header ${name}`
        : `http-after-response set-header ${name} ${quoted(literal(value))}`,
    ),
  ]);
  return userLines ? section(`userlist ${name}`, userLines) + backend : backend;
}

/**
 * Updates the route's variable, DISTINCT/DEFINITE/CLIENT/PATH/PATH/...: two counts of failures, the client of the latest one, and the
 * checksums of the last paths that failed for it. Another failure of that client on one of those paths is not distinct, unless the path
 * is the route's front page.
 *
 * HAProxy 2.6 searches all process variables for each mention of one, so several per route would make large configurations slow to load.
 */
function failureRules(route: ServedRoute, client: string): string[] {
  const variable = failureVariable(backendName(route));
  const failed = route.gate ? `failed !${isGateRejection}` : "failed";
  const set = (action: string, condition = ""): string =>
    `http-after-response ${action} if ${failed} ${condition}`.trimEnd();
  const fields = ["var(txn.distinct)", "var(txn.definite)", client, "var(txn.paths)"];
  return [
    `http-request set-var(txn.front) bool(1) if { pathq -m len ${route.path.length} }`,
    "acl failed status ge 500",
    ...Array.from(
      { length: rememberedPaths },
      (_, index) => `acl repeated var(txn.paths),field(${index + 1},/),strcmp(txn.checksum) eq 0`,
    ),
    set(`set-var(txn.before) var(${variable},0/0/-)`),
    ...["distinct", "definite", "last_client"].map((name, index) =>
      set(`set-var(txn.${name}) var(txn.before),field(${index + 1},/)`),
    ),
    set(
      `set-var(txn.paths) var(txn.before),field(4,/,${rememberedPaths})`,
      `{ ${client},strcmp(txn.last_client) eq 0 }`,
    ),
    set("set-var-fmt(txn.checksum) %[var(txn.path),crc32]"),
    set(
      "set-var(txn.distinct) var(txn.distinct),add(1)",
      `!repeated || ${failed} { var(txn.front) -m found }`,
    ),
    set("set-var(txn.definite) var(txn.definite),add(1)", "!{ status 502:504 }"),
    set("set-var-fmt(txn.paths) %[var(txn.checksum)]/%[var(txn.paths)]", "!repeated"),
    set(`set-var-fmt(${variable}) ${fields.map((field) => `%[${field}]`).join("/")}`),
  ];
}

/** Text in a log-format string. */
function literal(text: string): string {
  return text.replaceAll("%", "%%");
}

/** The cookie is a hash of the replica's address, so it is the same on every host. Its path is always `/`, so each route has its own name. */
function stickyLines(route: Route): string[] {
  const key = digest(backendName(route));
  const secure = route.http ? "" : " secure";
  return [
    `cookie argosy_${key.slice(0, 8)} insert indirect nocache dynamic httponly${secure} attr SameSite=Lax`,
    `dynamic-cookie-key ${key}`,
  ];
}

function redirectRules({ path, temporary }: Route, target: string): string[] {
  const [, base = "", query = "", fragment = ""] = /^([^?#]*)([^#]*)(.*)$/.exec(literal(target))!;
  const redirect = (start: string): string =>
    `http-request redirect location ${quoted(`${start}${query}%[var(txn.query)]${fragment}`)} code ${temporary ? 307 : 308}`;
  return [
    `http-request set-var-fmt(txn.query) ${query ? "&" : "?"}%[query] if { query -m found }`,
    `${redirect(base)} if { path_len ${path.length} }`,
    redirect(`${base.replace(/\/$/, "")}%[path${path === "/" ? "" : `,bytes(${path.length})`}]`),
  ];
}

function stripRules(path: string): string[] {
  return [
    `http-request replace-path ^.{${path.length}}/?(.*) '/\\1'`,
    `http-request set-header x-forwarded-prefix ${quoted(literal(path))}`,
  ];
}
