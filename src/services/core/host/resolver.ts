/** resolv.conf for a network namespace, in which the host's loopback addresses are unreachable. */
const loopbackServer = /^[ \t]*nameserver[ \t]+(?:127\.\S+|::1|0\.0\.0\.0)(?!\S).*$/gm;

export function hasStubResolver(text: string): boolean {
  return text.search(loopbackServer) >= 0;
}

/** The first file that names a reachable server, or else the first file, without its loopback servers. */
export function reachableResolver(texts: readonly string[]): string {
  const reachable = texts.map((text) => text.replace(loopbackServer, ""));
  return reachable.find((text) => /^[ \t]*nameserver[ \t]/m.test(text)) ?? reachable[0] ?? "";
}
