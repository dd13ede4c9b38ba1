/** `Route=HOST[/PATH]:PORT [OPTION...]`. docs/reference/service-files.md lists the options. */
import { isIP } from "node:net";
import { domainToASCII } from "node:url";
import { unlessInvalid } from "../../../cluster/records/core/service-error.ts";
import type { Field } from "../model/field.ts";
import { identityHeader, ipNetwork, type Route, routeHost } from "../model/route.ts";
import type { SpecWriter } from "./draft.ts";
import { entryOf, reject, suggestion } from "./problems.ts";
import { bytes, choice, duration, expected, wholeNumber, words } from "./values.ts";

/** `burst` and `authHeaders` belong to other options, which may follow them. */
type Options = Partial<Route> & { readonly burst?: number; readonly authHeaders?: readonly string[] };

const switches: Readonly<Record<string, Options>> = {
  "strip-prefix": { stripPrefix: true },
  exact: { exact: true },
  partial: { partial: true },
  "strip-auth": { stripAuth: true },
  "stream-body": { streamBody: true },
  h2c: { h2c: true },
  grpc: { h2c: true },
  sticky: { sticky: true },
  temporary: { temporary: true },
  compress: { compress: true },
};

const settings: Readonly<Record<string, (value: string, earlier: Options) => Options>> = {
  http: (value) => ({ http: choice("allow", "only")(value.toLowerCase()) }),
  certificate: (value) => ({ privateCertificate: choice("private")(value.toLowerCase()) === "private" }),
  timeout: (value) => ({ timeoutMs: duration(value) }),
  "idle-timeout": (value) => ({ idleTimeoutMs: duration(value) }),
  hold: (value) => ({ holdMs: duration(value) }),
  replication: (value) => ({ replication: choice("async")(value.toLowerCase()) }),
  "max-body": (value) => ({ maxBodyBytes: bytes(value) }),
  allow: (value, { allow = [] }) => ({ allow: [...allow, ...networksOf(value)] }),
  "basic-auth": (value) => ({
    basicAuth: value.includes(":") ? reject("basic-auth takes the name of a secret, not a password") : value,
  }),
  redirect: (value) => ({ redirect: redirectOf(value) }),
  header: (value, { headers = [] }) => ({ headers: [...headers, headerOf(value)] }),
  "rate-limit": (value) => ({ rateLimit: rateOf(value) }),
  burst: (value) => ({ burst: wholeNumber(value) || reject("burst must be at least 1") }),
  "forward-auth": (value) => ({ forwardAuth: forwardAuthOf(value) }),
  "auth-headers": (value) => ({
    authHeaders: (value.match(/[^\s,]+/g) ?? []).map((name) =>
      fits(identityHeader, name)
        ? name
        : expected("in auth-headers a header name that does not control the connection", name),
    ),
  }),
};

/** `secretOf` gives the cluster's name for a secret that the file names. */
export function readRoute(text: string, spec: SpecWriter, secretOf = (name: string): string => name): void {
  const { draft } = spec;
  const isNone = text.trim().toLowerCase() === "none";
  if (isNone ? draft.get("routes") : draft.ignoresProxyLabels)
    reject("none cannot be combined with a route; remove one of them");
  draft.ignoresProxyLabels = isNone;
  if (isNone) return;
  const [address = "", ...rest] = words(
    text
      .replace(/(?<=\ballow=[\da-f.:/, ]{1,999},) +(?=[\da-f]*[.:])/gi, "")
      .replace(/(?<=\bauth-headers=[\w, -]{1,999},) +(?=[\w-]+(?:[, ]|$))/gi, ""),
  );
  const options = combined(optionsOf(rest));
  const route = { ...addressOf(address, options), ...options };
  if (route.port === 443)
    spec.warn("the ingress sends plain HTTP to port 443 of the replicas; name their HTTP port");
  spec.add("routes", route.basicAuth ? { ...route, basicAuth: secretOf(route.basicAuth) } : route);
}

function addressOf(text: string, { http, redirect, exact }: Options): Route {
  const [, scheme, address = ""] = /^(?:([a-z][a-z\d]*):\/\/)?(.*)$/is.exec(text)!;
  if (scheme && !/^https?$/i.test(scheme))
    reject(`a route carries HTTP, not ${scheme}; remove ${scheme}://, or publish a port instead`);
  if (scheme?.toLowerCase() === "http" && !http)
    reject("a route is served over HTTPS by default; remove http://, or add http=only or http=allow");
  const [, host, before, path = "", after] =
    /^(\[.*\]|[^:/]*)(?::(\d+))?(\/.*?)?(?::(\d+)\/?)?$/s.exec(address) ?? [];
  if (host === undefined || (before && after))
    expected(
      "HOST[/PATH]:PORT with one host name and the replicas' port, such as shop.example.com:8080",
      text,
    );
  if (exact && /.\/$/.test(path)) reject("an exact path cannot end in a slash; remove the slash, or exact");
  const place = { host: hostOf(host), path: pathOf(exact ? path : path.replace(/\/\*$/, "")) };
  const port = before ?? after;
  if (port === undefined && !redirect)
    reject(`the port of the replicas is missing; write it as in ${host}${path}:8080`);
  return port === undefined ? place : { ...place, port: Number(port) };
}

function optionsOf(given: readonly string[]): Options {
  const seen = new Set<string>();
  let options: Options = {};
  for (const word of given) {
    const [written = "", value] = word.replace(/^--/, "").split(/=(.*)/s);
    const name = written.toLowerCase();
    const [flag, setting] = [entryOf(switches, name), entryOf(settings, name)];
    if (!flag && !setting) reject(`unknown option "${written.slice(0, 64)}"${adviceOn(written, seen)}`);
    if (flag && value !== undefined) reject(`the option ${name} takes no value`);
    if (setting && !value) reject(`the option ${name} needs a value; write ${name}=VALUE without spaces`);
    if (seen.has(name) && !/^(allow|header)$/.test(name))
      reject(`the option ${name} is given twice; remove one`);
    seen.add(name);
    options = { ...options, ...(flag ?? setting!(value!, options)) };
  }
  return options;
}

function combined({ burst, authHeaders, ...options }: Options): Partial<Route> {
  if (burst !== undefined)
    options.rateLimit = { ...(options.rateLimit ?? reject("burst needs rate-limit")), burst };
  if (authHeaders)
    options.forwardAuth = {
      ...(options.forwardAuth ?? reject("auth-headers needs forward-auth")),
      headers: authHeaders,
    };
  return options;
}

function adviceOn(word: string, earlier: ReadonlySet<string>): string {
  const known = [...Object.keys(switches), ...Object.keys(settings)];
  if (/^:?\d*$/.test(word)) return "; write HOST:PORT and OPTION=VALUE without spaces";
  if (/\.\p{L}/u.test(word)) return "; write one route per line or list item";
  if (word.startsWith("#")) return "; move the comment to a line of its own";
  return (
    suggestion(word, known) ||
    (earlier.has("header")
      ? '; write header="Name: value" in quotes'
      : `; the options are ${known.join(", ")}`)
  );
}

function fits<T>(field: Field<T>, value: unknown): boolean {
  return unlessInvalid(() => field.parse(value)) !== null;
}

export function hostOf(written: string): string {
  if (written === "") reject("the host name is missing");
  if (isIP(written.replace(/^\[|\]$/g, "")))
    reject(`${written} is an IP address; use a host name, or publish a port instead`);
  // domainToASCII would stop at these characters, or decode them.
  const host = /[?#%\\/:\s]/.test(written) ? "" : domainToASCII(written).replace(/\.$/, "");
  return fits(routeHost, host)
    ? host
    : expected("a host name such as shop.example.com or *.example.com", written);
}

/** The path as a browser sends it, without a final slash. */
export function pathOf(written: string): string {
  if (/[?#]/.test(written))
    reject(`the path ${written} has a query or fragment; a route matches only the path`);
  if (written.includes("*"))
    reject(`the path ${written} has a wildcard; a route already matches all paths below its own`);
  const encoded = written
    .toWellFormed()
    .normalize()
    .replace(/%[\da-f]{2}|[^\w.~!$&'()+,=@:/-]/giu, (found) =>
      found.length === 3 ? found.toUpperCase() : encodeURIComponent(found),
    );
  return encoded.replace(/\/+$/, "") || "/";
}

export function networksOf(text: string): string[] {
  const networks = text.toLowerCase().match(/[^\s,]+/g) ?? [text];
  return networks.map((each) =>
    fits(ipNetwork, each) ? each : expected("an IP address or a network such as 192.0.2.0/24", each),
  );
}

/** Without a final slash, because the request's path is appended. */
export function redirectOf(text: string): string {
  const url = /^\//.test(text) ? null : URL.parse(text.includes("://") ? text : `https://${text}`);
  if (!url || !/^https?:$/.test(url.protocol)) expected("a URL such as https://example.com", text);
  if (/[?#]/.test(text))
    reject("a redirect cannot have a query or fragment, because the request's path is appended");
  return url.href.replace(/\/$/, "");
}

function headerOf(text: string): { name: string; value: string } {
  const [, name, value = ""] = /^([^\s:]+):(.*)$/s.exec(text) ?? [];
  return name === undefined ? expected('header="Name: value"', text) : { name, value: value.trim() };
}

/** `20r/m` is nginx's spelling. */
function rateOf(text: string): NonNullable<Route["rateLimit"]> {
  const [, requests, count, unit] =
    /^([1-9]\d*)r?\/(\d*)(s|sec|seconds?|m|min|minutes?|h|hr|hours?|d|days?)$/i.exec(text) ??
    expected("requests per period, such as 20/m or 100/10s", text);
  const periodMs = duration(`${count || 1}${unit![0]!.toLowerCase()}`);
  if (periodMs === 0 || periodMs > duration("24h")) reject("the period of rate-limit must be from 1s to 24h");
  return { requests: Number(requests), periodMs };
}

export function forwardAuthOf(text: string): NonNullable<Route["forwardAuth"]> {
  if (/^https:/i.test(text))
    reject(
      "the login service must be a service of the cluster, reached over plain HTTP as SERVICE:PORT/PATH",
    );
  const [, service, port = "80", path = "", query = ""] =
    /^(?:http:\/\/)?([a-z\d][\w-]*(?:\.[a-z][\w-]*)?)(?::(\d+))?(\/[^?#]*)?(\?[^#]*)?$/i.exec(text) ??
    expected("a service of the cluster as SERVICE:PORT/PATH, such as oauth2-proxy:4180/oauth2/auth", text);
  return { service: service!.toLowerCase(), port: Number(port), path: (path || "/") + query };
}
