/** An HTTP route: the requests that the ingress sends to a service, and how. Its texts end up in HAProxy's configuration. */

import { unlessInvalid } from "../../../cluster/records/core/service-error.ts";
import { isProjectName, labelPattern } from "../../../cluster/trust/core/project-patterns.ts";
import { addressBytes, prefixParts } from "../../../network/core/address.ts";
import { choice, duration, type Field, flag, integer, list, object, text, type ValueOf } from "./field.ts";
import { fullName, localName, projectOf, secretName } from "./names.ts";

export const routeLimits = { perService: 500, perCluster: 10_000, networks: 256, headers: 32 } as const;

export const holdMs = { default: 30_000, max: 300_000 } as const;

/** The ingress listens on these. */
export const ingressPorts: readonly string[] = ["80/tcp", "443/tcp"];

const label = "[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?";

/** Lowercase ASCII, with international names in Punycode. `*.` stands for exactly one label, as in a certificate. */
export const routeHost = text(
  new RegExp(`^(?=.{1,253}$)(?!(?:.*\\.)?\\d+$)(?:\\*\\.(?=.*\\.))?${label}(?:\\.${label})*$`),
  "a host name such as shop.example.com or *.example.com, not an IP address",
  "shop.example.com",
);

export const ipNetwork = text(/^[\da-f.:/]{2,49}$/, "an IP address or a network", "192.0.2.0/24").refine(
  (network, parent) =>
    addressBytes(network) || prefixParts(network)
      ? network
      : parent.fail(`has ${network}, which is not an IP address or a network such as 192.0.2.0/24`),
);

const header = object({
  name: text(
    /^(?!(?:content-length|transfer-encoding|connection|upgrade)$)[a-z][a-z0-9-]{0,63}$/i,
    "a header name that does not control the connection",
    "Strict-Transport-Security",
  ),
  value: text(/^[ -~]{0,1024}$/, "at most 1024 printable ASCII characters", "max-age=31536000").describe(
    "An empty value removes the header",
  ),
});

const dayMs = 24 * 3_600_000;
const requestsPerSecondMax = 10_000;

const rateLimit = object({
  requests: integer(1, 1e9).example(20),
  periodMs: duration(1000, dayMs).example(60_000),
  burst: integer(1, 1e9)
    .optional()
    .describe("The requests that a client may send at once. Default: `requests`."),
});

export const identityHeader: Field<string> = text(
  /^(?!(?:content-length|transfer-encoding|connection|upgrade|host)$)[a-z][a-z0-9-]{0,63}$/i,
  "a header name that does not control the connection",
  "Remote-User",
);

const forwardAuth = object({
  service: text(
    new RegExp(`^${labelPattern}(?:\\.${labelPattern})?$`),
    "the name of a service",
    "oauth2-proxy",
  ).describe("A name without a project is in that of the route"),
  port: integer(1, 65_535).example(4180).describe("The service must have a route to this port"),
  path: text(/^\/[!"$-~]{0,1023}$/, "a path with an optional query, in ASCII", "/oauth2/auth").default("/"),
  headers: list(identityHeader, routeLimits.headers)
    .optional()
    .describe("Copied from its response to the request. Default: those of oauth2-proxy and Authelia."),
});

export const route = object(
  {
    host: routeHost,
    path: text(
      /^(?=.{1,256}$)(?!.*\/\.\.?(?:\/|$))(?:\/|(?:\/(?:[\w.~!$&'()*+,=@:-]|%[\dA-F]{2})+)+)$/,
      "a URL path such as /api, of at most 256 characters and without a final slash",
      "/api",
    )
      .default("/")
      .describe("Matches whole segments: /api matches /api and /api/x, but not /apix"),
    exact: flag.optional().describe("Matches only `path` itself"),
    partial: flag.optional().describe("`path` may end within a segment: /api also matches /apix"),
    port: integer(1, 65_535).example(8080).optional().describe("The replicas' port. A redirect has none."),
    h2c: flag.optional().describe("The replicas speak HTTP/2 without TLS, as gRPC servers do"),
    stripPrefix: flag.optional().describe("Removes `path` from the request"),
    http: choice("allow", "only")
      .optional()
      .describe("Serves plain HTTP too, or only that. By default, HTTP redirects to HTTPS."),
    privateCertificate: flag.optional().describe("Uses the private CA although the name is public"),
    timeoutMs: duration(1000, 24 * 3_600_000)
      .optional()
      .describe("The longest silence of a replica before or during its response"),
    idleTimeoutMs: duration(1000, 24 * 3_600_000)
      .optional()
      .describe("The longest silence on a WebSocket"),
    holdMs: duration(0, holdMs.max)
      .optional()
      .describe("How long a request waits while the service, or a dependency, is stopped on purpose"),
    maxBodyBytes: integer(1, 2 ** 44, "from 1 byte to 16T").optional(),
    streamBody: flag
      .optional()
      .describe(
        "A large body without a length is counted while it is forwarded, instead of getting status 411",
      ),
    sticky: flag.optional().describe("A cookie keeps a client on one replica"),
    allow: list(ipNetwork, routeLimits.networks).optional().describe("Other clients get status 403"),
    basicAuth: secretName.optional().describe("A secret with one USER:PASSWORD or USER:HASH per line"),
    stripAuth: flag.optional().describe("Removes the Authorization header from the request"),
    redirect: text(/^https?:\/\/[!-~]{1,1024}$/, "an http or https URL", "https://example.com")
      .optional()
      .describe("The rest of the request's path after `path`, and its query, are appended"),
    temporary: flag.optional().describe("Redirects with status 307 instead of 308"),
    headers: list(header, routeLimits.headers).optional().describe("Set in every response"),
    compress: flag.optional().describe("Compresses text responses with gzip"),
    rateLimit: rateLimit
      .optional()
      .describe("For each client on each host. Further requests get status 429."),
    forwardAuth: forwardAuth.optional().describe("A service that must approve each request"),
    replication: choice("async")
      .optional()
      .describe("The response to a write does not wait until the project's standby has it"),
  },
  "Route",
);

export type Route = ValueOf<typeof route>;

/** Only the leader reads `holdMs`. A proxy denies a route with a field that it does not know. */
export function withoutHold({ holdMs: _holdMs, ...route }: Route): Route {
  return route;
}

/** The full name of the service that approves the requests to a route of `service`. */
export function loginServiceOf(
  service: string,
  { service: name }: NonNullable<Route["forwardAuth"]>,
): string {
  return fullName(localName(name), projectOf(name.includes(".") ? name : service));
}

/** The options that turn clients away. */
export type Protection = Pick<Route, "allow" | "basicAuth" | "forwardAuth">;

export function protectionOf({ allow, basicAuth, forwardAuth }: Protection): Protection {
  return { ...(allow && { allow }), ...(basicAuth && { basicAuth }), ...(forwardAuth && { forwardAuth }) };
}

export function isProtected({ allow, basicAuth, forwardAuth }: Protection): boolean {
  return Boolean(allow ?? basicAuth ?? forwardAuth);
}

/** Such as `shop.example.com/api`. No two routes of a cluster have the same. */
export function routeId({ host, path, exact }: Pick<Route, "host" | "path" | "exact">): string {
  return exact ? `${host}${path} (exact)` : path === "/" ? host : host + path;
}

/** Such as `https://shop.example.com/api`. */
export function routeUrl({ host, path, http }: Pick<Route, "host" | "path" | "http">): string {
  return `${http === "only" ? "http" : "https"}://${host}${path === "/" ? "" : path}`;
}

/** What is wrong with a route whose fields are each valid. */
export function routeProblem(given: Route): string | undefined {
  const { port, redirect, temporary, stripPrefix, path } = given;
  const problem = (text: string): string => `the route ${routeId(given)} ${text}`;
  if (redirect && port) return problem("has both a port and a redirect; remove one");
  if (!redirect && !port) return problem(`needs the port of the replicas, as in ${routeId(given)}:8080`);
  if (temporary && !redirect) return problem("is temporary, but has no redirect");
  if (given.h2c && given.maxBodyBytes)
    return problem("cannot limit the body of a gRPC or h2c stream; remove max-body");
  if (redirect?.replace(/\/$/, "") === routeUrl(given).replace(/\/$/, ""))
    return problem("redirects to itself");
  if (given.partial && (given.exact || path === "/"))
    return problem("is exact or has no path; remove partial");
  if (given.streamBody && !given.maxBodyBytes) return problem("has stream-body, but no max-body");
  if (stripPrefix && path === "/") return problem("has no path to strip");
  if (!given.rateLimit) return undefined;
  const { requests, periodMs, burst = requests } = given.rateLimit;
  if (requests * 1000 > requestsPerSecondMax * periodMs)
    return problem(`allows over ${requestsPerSecondMax} requests per second; lower or remove rate-limit`);
  if (burst * periodMs > requests * dayMs)
    return problem("has a burst of more requests than it allows in a day; lower it");
  return undefined;
}

/** A route in an endpoints record. */
export interface ServedRoute extends Route {
  /** The version of the secret `basicAuth`. */
  readonly usersVersion?: number;
  /** The proxy holds the response to a write until the standby of this project has it. */
  readonly gate?: string;
}

/** The key of a route in a replica's `routePorts`. */
export function upstreamOf({ port, h2c }: Route): string {
  return h2c ? `${port}/h2c` : `${port}`;
}

/** False for a record that was edited by hand, and for a later release's setting, which might be a protection. */
export function isServedRoute(value: unknown): value is ServedRoute {
  const { usersVersion, gate, ...rest } = (value ?? {}) as ServedRoute;
  const read = unlessInvalid(() => route.parse(rest));
  if (!read || (gate !== undefined && !(typeof gate === "string" && isProjectName(gate)))) return false;
  const hasUsers = read.basicAuth ? Number.isSafeInteger(usersVersion) : usersVersion === undefined;
  return hasUsers && read.path === rest.path && routeProblem(read) === undefined;
}
