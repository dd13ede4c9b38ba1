/** HAProxy's configuration and maps. Targets and certificates are not part of them, so any change here needs a reload. */

import type { IngressSettings } from "../../../spec/model/ingress.ts";
import { isProtected, type Route, routeId } from "../../../spec/model/route.ts";
import type { Users } from "../../../spec/model/users.ts";
import {
  bufferBytes,
  headerBytes,
  networkAcl,
  type PlannedRoute,
  renderBackend,
  responseHeaderBytesMax,
  rewriteBytes,
  routeKey,
  section,
} from "./backend.ts";
import { bodyFilter, headSizeRules } from "./body.ts";
import { streamScript } from "./compression.ts";
import { cookieBytesMax, forwardAuthScript, type LoginPlan, loginFrontendLines } from "./forward-auth.ts";
import { gateGlobalLines, gateIndirectRules, gateRules, gateScript } from "./gate.ts";
import { hangRules, pathTable } from "./hangs.ts";
import {
  holdRules,
  holdScript,
  holdsMapName,
  isReleased,
  pauseFrontendLines,
  releaseLines,
  streamTable,
} from "./hold.ts";
import { latencyRules, timesMapName } from "./latency.ts";
import { scriptLines } from "./lua.ts";
import { backendName, digest, proxyFiles } from "./names.ts";
import { normalizedKey } from "./paths.ts";
import { probeSections } from "./probes.ts";
import { rateTable, rateTrackingRules } from "./rate-limit.ts";
import { brokenUploadRules, directRules, needsSecondPass, noResponseScript } from "./repeats.ts";
import type { ProxyState } from "./state.ts";
import { openFilesMax } from "./unit.ts";

export interface ConfigInput extends Pick<ProxyState, "thumbprint" | "settings" | "source"> {
  readonly routes: readonly PlannedRoute[];
  readonly directory: string;
  readonly hasIpv6: boolean;
  /** Of the host. */
  readonly memoryBytes: number;
  readonly openFiles: number;
}

export interface ProxyConfig {
  /** Without servers; see `withServers`. */
  readonly text: string;
  /** By file name. A name contains the hash of the content, so replacing the configuration replaces its maps atomically. */
  readonly maps: ReadonlyMap<string, string>;
}

type MapPaths = Readonly<
  Record<"routes" | "normalized" | "challenges" | "names" | "limited" | "gated", string>
>;

/** The trusted proxies that a request may have passed. */
const hopsMax = 4;

/** For a TLS session with its own buffers. */
const connectionBytes = 65_536;

/**
 * Clients get an eighth of the memory for the connections of each listener, and a quarter for buffers. A request that passes through a Unix
 * socket takes a second connection, and HAProxy counts two files for each.
 */
function capacityOf(input: ConfigInput): { connections: number; buffers: number } {
  const { memoryBytes, openFiles } = input;
  return {
    connections: Math.floor(Math.min(memoryBytes / 8 / connectionBytes, openFiles / 5)),
    buffers: Math.floor(Math.min(memoryBytes / 4, 2 ** 31) / (bufferBytes + loginBytes(input))),
  };
}

/** A response that fills its buffer must still have room for the cookies of a login. */
function loginBytes({ routes }: ConfigInput): number {
  return routes.some(({ route }) => route.forwardAuth) ? cookieBytesMax : 0;
}

function hasGate({ routes }: ConfigInput): boolean {
  return routes.some(({ route }) => route.gate);
}

/** `users` is the content of the route's `basicAuth` secret. */
export function planRoute(route: Route, users: Users | null, login: LoginPlan = {}): PlannedRoute {
  if (route.forwardAuth && !login.checkedBy)
    return {
      route,
      problem: `its login service ${route.forwardAuth.service} has no route to port ${route.forwardAuth.port}; deploy it with one`,
    };
  if (users && "problem" in users)
    return {
      route,
      problem: `cannot use the secret ${route.basicAuth} for basic authentication: ${users.problem}`,
    };
  if (headerBytes(route) > responseHeaderBytesMax)
    return { route, problem: `its headers exceed ${responseHeaderBytesMax} bytes; shorten or remove some` };
  return { route, login, ...users };
}

export function renderConfig(input: ConfigInput): ProxyConfig {
  const routes = input.routes.map(({ route }) => route);
  const hosts = Map.groupBy(routes, ({ host }) => host);
  const isGuarded = new Set(
    routes.flatMap((route) => (isProtected(route) || route.rateLimit ? route.host : [])),
  );
  const needsGuard = ({ host }: Route): boolean => isGuarded.has(host) && hosts.get(host)!.length > 1;
  const maps = new Map([timesMapName, holdsMapName].map((name) => [name, ""]));
  const addFile = (kind: string, text: string): string => {
    const name = `${kind}-${digest(text)}`;
    maps.set(name, text);
    return `${input.directory}/${proxyFiles.maps}/${name}`;
  };
  const addMap = (kind: string, entries: Iterable<readonly [string, string]>): string =>
    addFile(kind, Array.from(new Map(entries), ([key, value]) => `${key} ${value}\n`).join(""));
  const paths: MapPaths = {
    // A host's own entry keeps its other paths from reaching a wildcard route.
    routes: addMap("routes", [
      ...Array.from(hosts.keys(), (host) => [`${host}/`, "NotFound"] as const),
      ...routes.map((route) => [routeKey(route), backendName(route)] as const),
    ]),
    normalized: addMap(
      "normalized",
      routes
        .filter(needsGuard)
        .map(normalizedKey)
        .map((key) => [key, digest(key)]),
    ),
    challenges: addMap(
      "challenges",
      Array.from(hosts, ([host, own]) => [host, answersChallenges(own) ? "answer" : "forward"]),
    ),
    limited: addMap(
      "limited",
      routes.filter(({ rateLimit }) => rateLimit).map((route) => [backendName(route), "yes"]),
    ),
    gated: addMap(
      "gated",
      routes.filter(({ gate }) => gate).map((route) => [backendName(route), "yes"]),
    ),
    names: addMap(
      "names",
      routes.map((route) => [backendName(route), routeId(route)]),
    ),
  };
  const client = input.settings.trustedProxies?.length ? "var(txn.client)" : "src";
  const hasLogins = routes.some(({ forwardAuth }) => forwardAuth);
  const scripts = [
    noResponseScript,
    holdScript(input.directory, capacityOf(input).connections),
    ...(routes.some(({ streamBody }) => streamBody) ? [bodyFilter] : []),
    ...(routes.some(({ compress }) => compress) ? [streamScript] : []),
    ...(hasLogins ? [forwardAuthScript(input.directory)] : []),
    ...(hasGate(input) ? [gateScript(input.directory)] : []),
  ];
  const text = [
    commonSections(
      input,
      scripts.map((script) => addFile("script", script)),
    ),
    ...(hasLogins ? [section("frontend Login", loginFrontendLines(input.directory))] : []),
    frontend("Http", input, paths),
    frontend("Https", input, paths),
    routeDefaults(input.source),
    ...Object.entries(probeSections(input.directory)).map(([title, lines]) => section(title, lines)),
    ...input.routes.map((planned) =>
      renderBackend(planned, {
        directory: input.directory,
        client,
        normalizedMap: needsGuard(planned.route) ? paths.normalized : null,
      }),
    ),
  ].join("\n");
  return { text, maps };
}

/** A configuration that only loads the certificates of a list. */
export function certificateCheckConfig(list: string): string {
  return (
    section("global", tlsLines) +
    section("frontend Check", ["timeout client 1s", `bind :443 ssl strict-sni crt-list ${list}`])
  );
}

const tlsLines = [
  "ssl-load-extra-files none",
  "ssl-default-bind-options ssl-min-ver TLSv1.2",
  // HAProxy's own HTTP client is not used. It would load the system's CAs at every check and reload.
  "httpclient.ssl.verify none",
];

const ciphers = ["AES128-GCM-SHA256", "AES256-GCM-SHA384", "CHACHA20-POLY1305"]
  .flatMap((cipher) => [`ECDHE-ECDSA-${cipher}`, `ECDHE-RSA-${cipher}`])
  .join(":");

function answersChallenges(routes: readonly Route[]): boolean {
  return routes.some(({ http }) => http !== "only") && !routes.some((route) => route.privateCertificate);
}

function commonSections(input: ConfigInput, scripts: readonly string[]): string {
  const { directory } = input;
  const successor = (name: string, options: string, lines: readonly string[] = []): string[] =>
    ["Http", "Https"].map((frontend) =>
      section(`backend ${frontend}${name}`, [
        "http-reuse never",
        "option http-server-close",
        ...brokenUploadRules,
        "http-response set-status 200 if { status 204 } { res.hdr(grpc-status) -m found }",
        ...lines,
        `server successor unix@${directory}/${proxyFiles.sockets}/${frontend} send-proxy-v2 proxy-v2-options unique-id${options}`,
      ]),
    );
  return [
    section("global", [
      `stats socket ${directory}/${proxyFiles.workerSocket} mode 600 level admin expose-fd listeners`,
      `fd-hard-limit ${openFilesMax}`,
      "hard-stop-after 24h",
      "mworker-max-reloads 50",
      `tune.bufsize ${bufferBytes + loginBytes(input)}`,
      `tune.buffers.limit ${capacityOf(input).buffers}`,
      `tune.maxrewrite ${rewriteBytes + loginBytes(input)}`,
      "tune.http.maxhdr 256",
      "localpeer self",
      ...tlsLines,
      `ssl-default-bind-ciphers ${ciphers}`,
      ...scriptLines(scripts),
      ...(hasGate(input) ? gateGlobalLines : []),
    ]),
    section("peers Next", [`peer self unix@${directory}/${proxyFiles.sockets}/Next`]),
    section("defaults", [
      "mode http",
      // Otherwise the kernel holds back each part of a stream for 200 ms.
      "option http-no-delay",
      "option idle-close-on-response",
      "option abortonclose",
      "option dontlognull",
      "timeout http-request 10s",
      "timeout http-keep-alive 2m",
      "timeout client 1m",
      // Older versions apply `timeout client` to the TLS handshake.
      ".if version_atleast(2.9)",
      "timeout client-hs 10s",
      ".endif",
      "timeout client-fin 30s",
      "timeout connect 10s",
      "timeout server 24h",
      "timeout tunnel 24h",
    ]),
    section("backend NotFound", ["http-request deny deny_status 404"]),
    ...["Clients", "Streams"].map((name) =>
      section(`backend ${name}`, ["stick-table type ipv6 size 128k expire 1s store conn_cur"]),
    ),
    section("backend Uploads", [
      "stick-table type binary len 32 size 10k expire 5s store conn_cur,gpc0,gpc1",
    ]),
    section("backend Paths", [pathTable]),
    section("backend Endless", [streamTable]),
    section("backend Rates", [rateTable]),
    section("backend Logins", ["stick-table type binary len 32 size 10k expire 1h store gpt0"]),
    section("backend Failures", [
      "stick-table type binary len 32 size 10k expire 20s store gpc0,gpc0_rate(10s)",
    ]),
    ...successor("Successor", ""),
    ...successor("SuccessorH2", " proto h2"),
    ...successor("Released", "", releaseLines(directory)),
    section("frontend Pause", pauseFrontendLines(directory)),
  ].join("\n");
}

function routeDefaults(source: string | null): string {
  return section("defaults", [
    "mode http",
    "balance roundrobin",
    // Otherwise a replica is not told that an HTTP/1.1 client has left a silent stream, and a drain waits for it.
    "option abortonclose",
    "retries 3",
    "option redispatch 1",
    // To repeat a request that has been sent, HAProxy would copy the whole buffer of every request.
    "retry-on conn-failure",
    "timeout connect 1s",
    "timeout server 5m",
    "timeout tunnel 1h",
    // A lost host closes no connection. Unlike a shutdown of the session, this ends in a response, which invites no repeat.
    "option srvtcpka",
    "srvtcpka-idle 10s",
    "srvtcpka-intvl 5s",
    "srvtcpka-cnt 4",
    source && `source ${source}`,
  ]);
}

function frontend(name: "Http" | "Https", input: ConfigInput, maps: MapPaths): string {
  const { directory, settings, thumbprint } = input;
  const [port, tls] =
    name === "Http"
      ? [80, ""]
      : [443, ` ssl strict-sni crt-list ${directory}/${proxyFiles.certificateList} alpn h2,http/1.1`];
  const hasProxies = Boolean(settings.trustedProxies?.length);
  const client = hasProxies ? "%[var(txn.client)]" : "%ci";
  const wildcard = `var(txn.host),regsub("^[^.]+",*)`;
  const lookUp = `concat(,txn.path,/?),map_beg(${maps.routes}`;
  const { connections } = capacityOf(input);
  const isMultiplexed = `{ fc_http_major 2 }${hasProxies ? " !trusted" : ""}`;
  return section(`frontend ${name}`, [
    `bind 0.0.0.0:${port} maxconn ${connections}${tls}`,
    input.hasIpv6 && `bind :::${port} v6only maxconn ${connections}${tls}`,
    `bind unix@${directory}/${proxyFiles.sockets}/${name} name passed mode 600 accept-proxy`,
    ...(settings.noAccessLog
      ? []
      : [
          "log stdout format raw daemon info",
          `log-format '${client} %HM ${name.toLowerCase()}://%[var(txn.host)]%[var(txn.path)] %ST bytes=%B ms=%Ta end=%ts route=%[be_name,map(${maps.names},-)] replica=%s'`,
        ]),
    ...networkAcl("trusted", "src", settings.trustedProxies ?? []),
    hasProxies && settings.proxyProtocol && "tcp-request connection expect-proxy layer4 if trusted",
    `tcp-request connection track-sc0 src,ipmask(32,64) table Clients${hasProxies ? " unless trusted" : ""}`,
    `tcp-request connection reject if { sc0_conn_cur gt ${Math.ceil(connections / 2)} }`,
    "http-request set-var(txn.path) path",
    "http-request set-var(txn.host) req.fhdr(host),field(1,:),rtrim(.),lower",
    `http-request set-var(txn.route) var(txn.host),${lookUp})`,
    `http-request set-var(txn.route) '${wildcard},${lookUp})' unless { var(txn.route) -m found }`,
    // A request has only three counters, so on a route with a rate limit, that entry also counts the open requests.
    ...(input.routes.some(({ route }) => route.rateLimit)
      ? rateTrackingRules("src", `${isMultiplexed} { var(txn.route),map(${maps.limited}) -m found }`)
      : []),
    `http-request track-sc1 src,ipmask(32,64) table Streams if ${isMultiplexed}`,
    `http-request return status 429 if { sc1_conn_cur gt ${Math.ceil(connections / 4)} }`,
    ...directRules,
    ...(hasGate(input) ? gateIndirectRules(maps.gated) : []),
    ...holdRules(directory),
    // After a reload, the old worker passes new requests to the current one, which has the current routes and targets.
    `http-request set-var(txn.passed) bool(1) if { stopping } || ${isReleased} || ${needsSecondPass}`,
    "acl passed var(txn.passed) -m found",
    "http-request set-log-level silent if passed",
    "http-request allow if passed",
    ...(hasProxies ? clientRules(settings) : []),
    // Other characters would let the host stand in for a part of the path.
    String.raw`http-request deny deny_status 400 unless { req.fhdr(host) -m reg '^([\w.-]+|\[[\w:.]+\])(:\d*)?$' } { var(txn.path) -m beg / }`,
    // Also over HTTPS, because a CDN in front may redirect the CA there.
    ...(thumbprint && /^[\w-]+$/.test(thumbprint)
      ? [
          String.raw`acl challenge var(txn.path) -m reg '^/\.well-known/acme-challenge/[\w-]{1,256}$'`,
          `http-request set-var(txn.challenge) '${wildcard},map(${maps.challenges},answer)' if challenge`,
          `http-request set-var(txn.challenge) var(txn.host),map(${maps.challenges}) if challenge`,
          `http-request return status 200 content-type text/plain lf-string %[path,field(4,/)].${thumbprint} if { var(txn.challenge) -m str answer }`,
        ]
      : []),
    ...(input.routes.some(({ route }) => route.maxBodyBytes) ? headSizeRules : []),
    ...latencyRules(directory),
    ...hangRules(),
    ...(hasGate(input) ? gateRules : []),
    ...hopByHopRules,
    ...forwardingRules(name.toLowerCase(), client, hasProxies),
    name === "Http" &&
      `http-request set-var(txn.plain) bool(1)${hasProxies ? " unless { req.hdr(x-forwarded-proto,1) -i https wss }" : ""}`,
    `use_backend ${name}SuccessorH2 if passed { stopping } { fc_http_major 2 } !{ req.hdr(upgrade) -m found }`,
    `use_backend ${name}Released if ${isReleased}`,
    `use_backend ${name}Successor if passed`,
    "use_backend %[var(txn.route)] if { var(txn.route) -m found }",
    "default_backend NotFound",
  ]);
}

/** The client is the last address in X-Forwarded-For that is not a trusted proxy. An entry that is not an address ends the search. */
function clientRules({ trustedProxies = [] }: IngressSettings): string[] {
  const hop = (index: number): string => `req.hdr_ip(x-forwarded-for,-${index})`;
  return [
    "http-request set-var(txn.client) src",
    ...networkAcl("relayed", "var(txn.client)", trustedProxies),
    ...Array.from(
      { length: hopsMax },
      (_, index) =>
        `http-request set-var(txn.client) ${hop(index + 1)} if relayed${Array.from({ length: index }, (_, earlier) => ` { ${hop(earlier + 1)} -m found }`).join("")}`,
    ),
  ];
}

/**
 * After an upgrade to HTTP/2, the client would send requests through a tunnel, past the rules of every route. A proxy in the replica
 * would remove the forwarding headers that Connection names (RFC 9110, section 7.6.1).
 */
const hopByHopRules = [
  "acl h2c req.hdr(upgrade) -m sub -i h2c",
  "http-request del-header connection if h2c || { req.hdr(connection) -m beg -i x-forwarded- x-real-ip }",
  "http-request del-header upgrade if h2c",
];

/** CGI and its successors read `_` in a header name as `-`. */
function forwardingRules(scheme: string, client: string, hasProxies: boolean): string[] {
  const unlessGiven = (header: string): string =>
    hasProxies ? ` unless { req.hdr(${header}) -m found }` : "";
  return [
    `http-request del-header '^(x.forwarded.|forwarded$|x.real.ip$)' -m reg${hasProxies ? " unless trusted" : ""}`,
    ...["x-forwarded-for", "x-real-ip"].map(
      (header) => `http-request ${hasProxies ? "set" : "add"}-header ${header} ${client}`,
    ),
    `http-request add-header x-forwarded-proto ${scheme}${unlessGiven("x-forwarded-proto")}`,
    `http-request add-header x-forwarded-host %[req.fhdr(host)]${unlessGiven("x-forwarded-host")}`,
  ];
}
