/** Which certificate names match a host name, and which names no public CA certifies. */

/** RFC 2606, RFC 6762 (appendix G) and RFC 8375. */
const privateName =
  /^[^.]+$|\.(?:internal|local|localhost|lan|home|corp|test|example|invalid)$|(?:^|\.)home\.arpa$/;

export function isPrivateName(host: string): boolean {
  return privateName.test(host);
}

export function isWildcard(host: string): boolean {
  return host.startsWith("*.");
}

/** The wildcard that matches `host`. Clients reject one directly under a top-level domain, such as `*.internal`. */
export function wildcardOver(host: string): string | undefined {
  const parent = host.slice(host.indexOf(".") + 1);
  return isWildcard(host) || !parent.includes(".") ? undefined : `*.${parent}`;
}
