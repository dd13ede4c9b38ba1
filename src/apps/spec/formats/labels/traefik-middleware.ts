/** Traefik's middlewares, as the options of a route. */
import { entryOf, reject, rejectionOf } from "../problems.ts";
import { forwardAuthOf, networksOf, pathOf, redirectOf } from "../routes.ts";
import { boolean, duration, wholeNumber } from "../values.ts";
import {
  allowOnly,
  below,
  type Candidate,
  commaList,
  countLabels,
  type Label,
  labelValue,
  namesIn,
  requireLogin,
  requireUsers,
  setHeader,
} from "./candidate.ts";

/** The labels of each definition of a middleware in the deploy. */
export type Definitions = (name: string) => Label[][];

interface Middleware {
  readonly keys: RegExp;
  apply(candidate: Candidate, options: readonly Label[], name: string): void;
}

const middlewaresMax = 64;

const ipAllowList: Middleware = {
  keys: /^sourcerange$/,
  apply({ route }, options) {
    if (route.allow) reject("it has two address lists");
    route.allow = networksOf(labelValue(options, "sourcerange") ?? "");
  },
};

const middlewares: Readonly<Record<string, Middleware>> = {
  compress: {
    keys: /^/,
    apply({ route }, options) {
      if (!/^(false|f|0)$/i.test(labelValue(options, "") ?? "")) route.compress = true;
    },
  },
  ratelimit: {
    keys: /^(average|period|burst)$/,
    apply({ route }, options) {
      const requests = wholeNumber(labelValue(options, "average") ?? "0");
      if (requests === 0) return;
      if (route.rateLimit) reject("it has two rate limits");
      route.rateLimit = {
        requests,
        periodMs: duration(labelValue(options, "period") ?? "1s"),
        burst: Math.max(1, wholeNumber(labelValue(options, "burst") ?? "1")),
      };
    },
  },
  forwardauth: {
    keys: /^(address|authresponseheaders|trustforwardheader|addauthcookiestoresponse|maxresponsebodysize)$/,
    apply(candidate, options) {
      if (candidate.route.stripPrefix) reject("its login service would see the path before stripprefix");
      requireLogin(
        candidate,
        forwardAuthOf(labelValue(options, "address") ?? ""),
        commaList(labelValue(options, "authresponseheaders")),
      );
    },
  },
  ipallowlist: ipAllowList,
  ipwhitelist: ipAllowList,
  redirectscheme: {
    keys: /^(scheme|permanent|port)$/,
    apply(candidate, options) {
      if (labelValue(options, "scheme") !== "https" || (labelValue(options, "port") ?? "443") !== "443")
        reject("redirectscheme is supported only with https on port 443");
      if (!boolean(labelValue(options, "permanent") ?? "true"))
        candidate.draft.problems.ignore("Traefik's redirectscheme.permanent");
      requireHttps(candidate);
    },
  },
  stripprefix: {
    keys: /^(prefixes|forceslash)$/,
    apply({ route }, options) {
      const prefixes = commaList(labelValue(options, "prefixes")).map(pathOf);
      const prefix = prefixes.find((each) => each.startsWith(route.path) || route.path.startsWith(each));
      if (prefix === undefined || prefix === "/") return;
      if (prefix !== route.path || route.stripPrefix)
        reject("stripprefix can remove only the route's own path");
      route.stripPrefix = true;
    },
  },
  buffering: {
    keys: /^((max|mem)(request|response)bodybytes|retryexpression)$/,
    apply({ route }, options) {
      const limit = wholeNumber(labelValue(options, "maxrequestbodybytes") ?? "0");
      if (limit > 0) route.maxBodyBytes = Math.min(limit, route.maxBodyBytes ?? limit);
    },
  },
  basicauth: {
    keys: /^(users|realm|removeheader)$/,
    apply(candidate, options, name) {
      requireUsers(candidate, name, commaList(labelValue(options, "users")));
      if (/^(true|t|1)$/i.test(labelValue(options, "removeheader") ?? "")) candidate.route.stripAuth = true;
    },
  },
  headers: { keys: /^/, apply: applyHeaders },
  redirectregex: { keys: /^(regex|replacement|permanent)$/, apply: applyRedirect },
};

export function applyMiddlewares(
  candidate: Candidate,
  names: readonly string[],
  definitions: Definitions,
): void {
  const pending = [...names];
  let problem: string | undefined;
  // No request reaches the middlewares after a redirect.
  for (let count = 0; pending.length > 0 && !candidate.route.redirect; count++) {
    if (count === middlewaresMax)
      reject(`it has more than ${middlewaresMax} middlewares, or a chain contains itself`);
    const name = pending
      .shift()!
      .toLowerCase()
      .replace(/@(docker|swarm)$/, "");
    const found = rejectionOf(() => pending.unshift(...applyMiddleware(candidate, name, definitions(name))));
    problem ??= found;
  }
  if (problem) reject(problem);
}

/** Returns the members of a chain. */
function applyMiddleware(candidate: Candidate, name: string, definitions: readonly Label[][]): string[] {
  const [labels, ...others] = definitions;
  if (!labels) reject(`the middleware ${name} is not defined in these files`);
  countLabels(candidate, definitions.flat());
  const textOf = (each: Label[]): string => `${each.map(({ key, value }) => `${key}=${value}`).sort()}`;
  const [type = "", ...otherTypes] = namesIn(labels);
  const isAmbiguous = labels.some(({ key, value }) => labelValue(labels, key) !== value);
  if (isAmbiguous || otherTypes.length > 0 || others.some((other) => textOf(other) !== textOf(labels)))
    reject(`the middleware ${name} has several different definitions`);
  const options = below(labels, type);
  if (type === "chain") {
    allowOnly(options, /^middlewares$/, `the middleware ${name}`);
    return commaList(labelValue(options, "middlewares"));
  }
  const middleware =
    entryOf(middlewares, type) ?? reject(`the middleware ${name} (${type}) is not supported`);
  allowOnly(options, middleware.keys, `the middleware ${name}`);
  middleware.apply(candidate, options, name);
  return [];
}

function requireHttps(candidate: Candidate): void {
  candidate.onlyUpgrades = candidate.route.http === "only";
  if (candidate.onlyUpgrades) reject("it only redirects to HTTPS, and no router serves that");
  delete candidate.route.http;
}

const headerSwitches: Readonly<Record<string, readonly [name: string, value: string]>> = {
  framedeny: ["X-Frame-Options", "DENY"],
  contenttypenosniff: ["X-Content-Type-Options", "nosniff"],
  browserxssfilter: ["X-XSS-Protection", "1; mode=block"],
};

const headerNames: Readonly<Record<string, string>> = {
  customframeoptionsvalue: "X-Frame-Options",
  contentsecuritypolicy: "Content-Security-Policy",
  referrerpolicy: "Referrer-Policy",
  permissionspolicy: "Permissions-Policy",
};

function applyHeaders(candidate: Candidate, options: readonly Label[], middleware: string): void {
  const outer = candidate.route.headers ?? [];
  const isOn = (key: string): boolean => boolean(labelValue(options, key) ?? "false");
  for (const [key, header] of Object.entries(headerSwitches)) if (isOn(key)) setHeader(candidate, ...header);
  for (const { key, value } of options) {
    const name = entryOf(headerNames, key) ?? /^customresponseheaders\.(.+)/.exec(key)?.[1];
    const isHandled =
      entryOf(headerSwitches, key) ||
      /^(sts(seconds|includesubdomains|preload)|forcestsheader|ssl(redirect|host))$/.test(key) ||
      `${key}=${value}` === "customrequestheaders.x-forwarded-proto=https";
    if (key === "customrequestheaders.x-forwarded-proto") candidate.claimsHttps = true;
    if (value === "" && entryOf(headerNames, key)) continue;
    if (name) setHeader(candidate, name, value);
    else if (!isHandled) reject(`${key} of the middleware ${middleware} is not supported`);
  }
  const seconds = wholeNumber(labelValue(options, "stsseconds") ?? "0");
  const flags =
    (isOn("stsincludesubdomains") ? "; includeSubDomains" : "") + (isOn("stspreload") ? "; preload" : "");
  if (seconds > 0) setHeader(candidate, "Strict-Transport-Security", `max-age=${seconds}${flags}`);
  // A custom header overrides the option for the same header.
  for (const { key, value } of below(options, "customresponseheaders")) overrideHeader(candidate, key, value);
  // A response passes the middlewares in reverse order, so the first one decides.
  for (const { name, value } of outer) overrideHeader(candidate, name, value);
  if (isOn("sslredirect")) requireHttps(candidate);
}

function overrideHeader({ route }: Candidate, name: string, value: string): void {
  route.headers = (route.headers ?? []).map((each) =>
    each.name.toLowerCase() === name.toLowerCase() ? { ...each, value } : each,
  );
}

/** A scheme, a literal host or its start, and a group for the rest. It treats all paths alike, so one sample URL shows its effect. */
const wholeHostPattern = /^\^?https?\??:\/\/(?:\((?:\?:)?www\\?\.\)\??)?(?:[\w.-]|\\\.)*\/?\(\.[*+]\)\$?$/;

function applyRedirect(candidate: Candidate, options: readonly Label[], name: string): void {
  const { route } = candidate;
  const pattern = (labelValue(options, "regex") ?? "").replaceAll("\\/", "/");
  const unsupported = `the middleware ${name} does not redirect a whole host`;
  if (!wholeHostPattern.test(pattern) || route.host.startsWith("*") || route.stripPrefix) reject(unsupported);
  const replacement = (labelValue(options, "replacement") ?? "").replace(/\$\{(\d)\}/g, "$$0$1");
  const [place, rest] = [route.host + route.path.replace(/\/$/, ""), "/~sample"];
  const targetOf = (scheme: string): string => {
    const url = `${scheme}://${place}${rest}`.replace(new RegExp(pattern), replacement);
    return url.endsWith(rest) && !url.includes("$") ? url.slice(0, -rest.length) : reject(unsupported);
  };
  if (
    route.http === "allow" &&
    ![`https://${place}`, `http://${place}`, targetOf("https")].includes(targetOf("http"))
  )
    candidate.differences.push(`redirects HTTP to HTTPS, and not to the target of the middleware ${name}`);
  if (route.http === "allow" && targetOf("http") !== `http://${place}`) delete route.http;
  const scheme = route.http === "only" ? "http" : "https";
  if (targetOf(scheme) === `${scheme}://${place}`) return;
  if (targetOf(scheme) === `https://${place}`) requireHttps(candidate);
  route.redirect = redirectOf(targetOf(scheme));
  route.temporary = !boolean(labelValue(options, "permanent") ?? "false");
}
