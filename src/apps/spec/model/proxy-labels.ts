/** What both the client and the leader know about the labels of Traefik and caddy-docker-proxy. */
import type { Route } from "./route.ts";
import type { ServiceSpec } from "./spec.ts";

export const hiddenValue = "(hidden)";

const blockedUrl = "https://blocked.invalid";

/**
 * A route that keeps wider routes from serving a path. It is an ordinary route: no client has the address,
 * a redirect needs no replica, and plain HTTP needs no certificate. The response is 403, or 404 over HTTPS.
 */
export function blockOf({ host, path, exact, partial }: Route): Route {
  return {
    host,
    path,
    ...(exact && { exact }),
    ...(partial && { partial }),
    http: "only",
    allow: ["0.0.0.0/32"],
    redirect: blockedUrl,
  };
}

export function isBlock({ redirect }: Route): boolean {
  return redirect === blockedUrl;
}

export function isProxyImage(image = ""): boolean {
  return /(^|\/)(traefik|caddy-docker-proxy)([:@]|$)/.test(image);
}

/** The host of a rule that names none, or one that cannot be read. */
export const anyHost = "";

export function hostsOverlap({ host: a }: Pick<Route, "host">, { host: b }: Pick<Route, "host">): boolean {
  const matches = (pattern: string, host: string): boolean =>
    pattern === anyHost || (pattern.startsWith("*") && host.endsWith(pattern.slice(1)));
  return a === b || matches(a, b) || matches(b, a);
}

const passwordKeys = [
  /^traefik\..*\.((basic|digest)auth\.users(\[\d+\])?|auth\.(basic|digest)(\.users)?|tls\.key)$/i,
  /^traefik\..*\.customrequestheaders\b(?!\.x-forwarded-)/i,
  /^caddy(_\d+)?\.(.*[._])?(dns|header_up)(_\d+)?(\.|$)/,
];

/** Returns `spec` itself if no label has a password. The keys stay, so that a proxy that reads them admits no user. */
export function withoutLabelPasswords(spec: ServiceSpec): ServiceSpec {
  const given = spec.container?.labels ?? [];
  const labels = given.flatMap((label) => {
    const key = label.split("=", 1)[0]!.trim();
    // A plugin would take the placeholder for its key. Without the middleware, Traefik disables the router.
    if (/^traefik\..*\.plugin\./i.test(key)) return [];
    // Caddy has a label for each user. They become one, so that a new user does not change the container.
    const users = /^caddy(_\d+)?\.(.*[._])?basic_?auth(_\d+)?\./.exec(key)?.[0];
    if (users) return `${users}users=${hiddenValue}`;
    return passwordKeys.some((pattern) => pattern.test(key)) ? `${key}=${hiddenValue}` : label;
  });
  return given.every((label, index) => label === labels[index])
    ? spec
    : { ...spec, container: { ...spec.container!, labels: [...new Set(labels)] } };
}
