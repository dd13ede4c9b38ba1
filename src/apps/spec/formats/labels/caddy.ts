/** The labels of caddy-docker-proxy. Each `caddy` or `caddy_N` label is a site block of a Caddyfile, and the keys below it are directives. */

import { parseSize } from "../../../../base/size-text.ts";
import { anyHost } from "../../model/proxy-labels.ts";
import type { Draft } from "../draft.ts";
import { type Origin, reject, rejectionOf } from "../problems.ts";
import { forwardAuthOf, hostOf, pathOf, redirectOf } from "../routes.ts";
import { duration, expected, wholeNumber, words } from "../values.ts";
import {
  allowOnly,
  below,
  type Candidate,
  countLabels,
  type Label,
  type LabeledService,
  labelValue,
  namesIn,
  requireLogin,
  requireUsers,
  setHeader,
} from "./candidate.ts";

interface Directive {
  readonly name: string;
  readonly value: string;
  readonly body: readonly Label[];
}

interface Site {
  readonly draft: Draft;
  readonly origin: Origin;
  readonly address: string;
  readonly directives: readonly Directive[];
}

const handlers = /^(reverse_proxy|handle|handle_path|redir)$/;

/** Caddy orders directives by their kind. A refused one may precede any handler of its host. */
const priorities: Readonly<Record<string, number>> = { handle_path: 1, handle: 1, redir: 2, refused: 3 };

export function caddyCandidates(services: readonly LabeledService[]): Candidate[] {
  const sites = services.flatMap(sitesOf);
  // Caddy merges the blocks of one address, so the directives of one service also protect the others.
  return [...Map.groupBy(sites, ({ address }) => address.replace(/^https:\/\/|:443$/g, "")).values()].flatMap(
    (blocks) => {
      const shared = blocks.flatMap(({ directives }) =>
        directives.filter(({ name }) => !handlers.test(name)),
      );
      return blocks.flatMap((site) => {
        const own = site.directives.filter(({ name }) => handlers.test(name));
        if (site.draft.ignoresProxyLabels) return [];
        if (!blocks.some(({ directives }) => directives.some(({ name }) => handlers.test(name))))
          return candidateOf(site, undefined, shared);
        return own.map((handler) => candidateOf(site, handler, shared));
      });
    },
  );
}

/** A block without an address has global options, and one in parentheses is a snippet. */
function sitesOf({ draft, labels }: LabeledService): Site[] {
  for (const { key } of draft.ignoresProxyLabels ? [] : labels) {
    const [directive, block] = /^(caddy(?:_\d+)?)\.[^.]+/.exec(key) ?? [];
    if (directive && !labelValue(labels, block!)) draft.problems.ignore(directive);
  }
  return labels
    .filter(({ key, value }) => /^caddy(_\d+)?$/.test(key) && !value.startsWith("("))
    .flatMap(({ key, value, origin }) => {
      const directives = directivesOf(below(labels, key));
      const addresses = value.toLowerCase().match(/[^\s,]+/g) ?? [];
      draft.problems.spend(
        origin,
        "routes in labels",
        addresses.length * Math.max(1, directives.filter(({ name }) => handlers.test(name)).length),
      );
      return addresses.map((address) => ({ draft, origin, address, directives }));
    });
}

/** A number before or after a name only orders directives, or keeps them apart. */
function directivesOf(labels: readonly Label[]): Directive[] {
  return namesIn(labels.filter(({ key }) => key !== "")).map((key) => ({
    name: key.replace(/^\d+_|_\d+$/g, ""),
    value: labelValue(labels, key) ?? "",
    body: below(labels, key).filter((label) => label.key !== ""),
  }));
}

function candidateOf(
  { draft, origin, address }: Site,
  handler: Directive | undefined,
  shared: readonly Directive[],
): Candidate {
  const candidate: Candidate = {
    draft,
    origin,
    route: { host: anyHost, path: "/" },
    priority: priorities[handler?.name ?? ""] ?? 0,
    differences: [],
  };
  for (const { name, value, body } of handler ? [handler, ...shared] : shared)
    countLabels(candidate, [{ key: name, value }, ...body]);
  const problem = rejectionOf(() => {
    const [, scheme, host = "", port, path] = /^(?:(https?):\/\/)?(.*?)(?::(80|443))?(\/.*)?$/s.exec(
      address,
    )!;
    candidate.route.host = hostOf(host);
    if (scheme === "http" || port === "80") candidate.route.http = "only";
    if (path) {
      candidate.route.path = pathOf(path.replace(/\*$/, ""));
      reject("its address has a path");
    }
    // All are applied, so that the advice for a refused site has their options.
    const [first] = [
      handler && rejectionOf(() => applyHandler(candidate, handler)),
      ...shared.map((directive) => rejectionOf(() => applyDirective(candidate, directive))),
    ].filter(Boolean);
    if (first) reject(first);
    if (!handler) reject("it has no reverse_proxy or redir");
  });
  if (!problem) return candidate;
  return {
    ...candidate,
    priority: priorities.refused!,
    guards: "deploy",
    mayRestrict: true,
    refusal: `the site ${address} is not translated, because ${problem}`,
  };
}

function applyHandler(candidate: Candidate, { name, value, body }: Directive, isNested = false): void {
  const { route } = candidate;
  const [, matcher = "*", rest = ""] = /^(?:([/*@]\S*)\s*)?(.*)$/s.exec(value)!;
  if (matcher.startsWith("@") || (isNested && matcher !== "*"))
    reject(`the matcher ${matcher} is not supported`);
  if (matcher !== "*")
    Object.assign(route, { path: pathOf(matcher.replace(/\*$/, "")), exact: !matcher.endsWith("*") });
  if (/[^/]\*$/.test(matcher)) candidate.matchesPartOfSegment = true;
  if (/.\/$/.test(matcher))
    candidate.differences.push(`does not match ${matcher}, because an exact path cannot end in a slash`);
  if (name.startsWith("handle")) {
    const [inner, ...others] = directivesOf(body);
    if (inner?.name !== "reverse_proxy" || others.length > 0 || rest)
      reject(`${name} may contain only one reverse_proxy`);
    route.stripPrefix = name === "handle_path" && route.path !== "/";
    applyHandler(candidate, inner, true);
  } else if (name === "redir") {
    const [, url, code = "temporary"] =
      /^(https?:\/\/[^\s{]+)\{uri\}(?:\s+(permanent|temporary|30[1278]))?$/.exec(rest) ?? [];
    if (!url || route.path !== "/") reject("redir is supported only as URL{uri} for a whole site");
    Object.assign(route, { redirect: redirectOf(url), temporary: !/permanent|30[18]/.test(code) });
  } else {
    const upstreams = /^(?:(http|h2c):\/\/)?\{\{\s*upstreams(?:\s+"?(http|h2c)"?)?(?:\s+(\d+))?\s*\}\}$/.exec(
      rest,
    );
    const [, outer, scheme = outer, port = "80"] =
      upstreams ?? reject("reverse_proxy is supported only with {{upstreams PORT}} over http or h2c");
    Object.assign(route, { port: Number(port), h2c: scheme === "h2c" });
    allowOnly(body, /^(flush_interval|health_\w+)$/, "reverse_proxy");
    for (const { key } of body) candidate.draft.problems.ignore(`Caddy's ${key}`);
  }
}

function applyDirective(candidate: Candidate, { name, value, body }: Directive): void {
  const { problems } = candidate.draft;
  if (name === "log") problems.ignore("Caddy's log");
  else if (name === "encode") {
    if (/^[/@]/.test(value) || body.some(({ key }) => key.startsWith("match")))
      problems.ignore("Caddy's encode with a matcher");
    else candidate.route.compress = true;
  } else if (name === "forward_auth") applyForwardAuth(candidate, value, body);
  else if (name === "rate_limit" && value === "") applyRateLimit(candidate, body);
  else if (name === "tls" && /^(internal|\S+@\S+|)$/.test(value)) {
    allowOnly(body, /^(dns|resolvers)\b/, "tls");
    for (const key of namesIn(body)) problems.ignore(`Caddy's tls.${key}`);
    if (value.includes("@")) problems.ignore("Caddy's tls EMAIL");
    candidate.route.privateCertificate = value === "internal";
  } else if (/^basic_?auth$/.test(name) && /^(\*|\/\*|bcrypt|)$/.test(value)) {
    // Caddy redirects before it asks for a password.
    if (candidate.route.redirect) return;
    const users = body.map((user) => `${user.key}:${user.value}`);
    requireUsers(candidate, `${candidate.route.http} ${candidate.route.host}`, users);
  } else if (name === "request_body" && value === "") {
    allowOnly(body, /^max_size$/, name);
    candidate.route.maxBodyBytes = sizeOf(labelValue(body, "max_size") ?? "");
  } else if (name === "header")
    for (const line of [value, ...body.map((each) => `${each.key} ${each.value}`)].filter(Boolean)) {
      const [field = "", text, ...more] = words(line);
      const isRemoved = field.startsWith("-");
      if (
        !/^-?\w[\w-]*$/.test(field) ||
        isRemoved !== (text === undefined) ||
        more.length > 0 ||
        line.includes("{")
      )
        reject(`the header ${field} has a form that is not supported`);
      setHeader(candidate, field.replace(/^-/, ""), text ?? "");
    }
  else reject(`the directive ${name} is not supported in this form`);
}

function applyForwardAuth(candidate: Candidate, upstream: string, body: readonly Label[]): void {
  allowOnly(body, /^(uri|copy_headers)$/, "forward_auth");
  const uri = labelValue(body, "uri") ?? "";
  const headers = words(labelValue(body, "copy_headers") ?? "");
  if (/^[/@]|[\s{]/.test(upstream) || !/^\/[^\s{]*$/.test(uri) || headers.some((each) => each.includes(">")))
    reject("forward_auth is supported only with SERVICE:PORT, a uri, and headers that keep their names");
  // Caddy redirects first.
  if (!candidate.route.redirect) requireLogin(candidate, forwardAuthOf(upstream + uri), headers);
}

/** The module caddy-ratelimit. */
function applyRateLimit({ route }: Candidate, body: readonly Label[]): void {
  allowOnly(body, /^zone(\.(key|events|window))?$/, "rate_limit");
  const key = labelValue(body, "zone.key") ?? "";
  if (route.rateLimit || !/^\{(remote_host|client_ip|http\.request\.remote\.host)\}$/.test(key))
    reject("rate_limit is supported only with one zone whose key is the client's address");
  route.rateLimit = {
    requests: wholeNumber(labelValue(body, "zone.events") ?? ""),
    periodMs: duration(labelValue(body, "zone.window") ?? ""),
  };
}

/** In Caddy, MB is a power of 1000 and MiB one of 1024. */
function sizeOf(text: string): number {
  return parseSize(text, 1000) ?? expected("a size such as 256M or 2G", text);
}
