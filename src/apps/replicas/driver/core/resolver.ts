/** Reads the host's resolv.conf, and writes that of a replica. */
import { serviceDomain } from "../../../spec/model/endpoints.ts";
import type { ContainerSpec } from "../../../spec/model/spec.ts";

const loopbackServer = /^[ \t]*nameserver[ \t]+(?:127\.\S+|::1|0\.0\.0\.0)(?!\S).*$/gm;

/** musl ignores longer lines. */
const lineLengthMax = 254;

/** The host's loopback addresses are unreachable from another namespace. Returns the first file that names another server, or else the first file. */
export function reachableResolver(texts: readonly string[]): string {
  const reachable = texts.map((text) => text.replace(loopbackServer, ""));
  return reachable.find((text) => /^[ \t]*nameserver[ \t]/m.test(text)) ?? reachable[0] ?? "";
}

export function nameserversOf(text: string): string[] {
  return linesOf(text, ["nameserver"]).flatMap((words) => words.slice(0, 1));
}

export function searchDomainsOf(text: string): string[] {
  return (linesOf(text, ["search", "domain"]).at(-1) ?? []).filter((domain) => domain !== ".");
}

/** In seconds: how long the DNS server waits for the host's resolvers, and how long a replica waits for each of its ten attempts. */
export function timeoutsOf(hostText: string): { readonly forward: number; readonly attempt: number } {
  const options = linesOf(hostText, ["options"]).flat();
  const numberOf = (name: string): number =>
    Number(options.findLast((option) => option.startsWith(name))?.slice(name.length));
  // The defaults are those of resolv.conf(5).
  const total = Math.min(30, Math.max(4, (numberOf("timeout:") || 5) * (numberOf("attempts:") || 2)));
  return { forward: total - 1, attempt: Math.ceil(total / 10) };
}

/** Names the cluster's DNS servers, and keeps the host's search domains and its other options. */
export function clusterResolver(servers: readonly string[], hostText: string, project?: string): string {
  const search = [
    "search",
    ...new Set([
      ...(project ? [`${project}.${serviceDomain}`] : []),
      serviceDomain,
      ...searchDomainsOf(hostText),
    ]),
  ].join(" ");
  // Short attempts let clients fail over quickly, and many of them outlast an agent's restart. glibc and Go use the last
  // `timeout`, which is per attempt and server. musl uses the first, which is its total.
  const { attempt } = timeoutsOf(hostText);
  const retryOptions = `options timeout:${10 * attempt} timeout:${attempt} attempts:10`;
  const options = linesOf(hostText, ["options"])
    .flat()
    .filter((option) => !/^(timeout:|attempts:|rotate$)/.test(option));
  // glibc makes at most five attempts per line, so a single server is listed twice.
  const listed = servers.length === 1 ? [...servers, ...servers] : servers;
  return [
    ...listed.map((server) => `nameserver ${server}`),
    ...(search.length > lineLengthMax ? [search.slice(0, search.lastIndexOf(" ", lineLengthMax))] : []),
    search,
    `${[retryOptions, ...options].join(" ")}\n`,
  ].join("\n");
}

/** The host's file with a container's own settings in place of the host's. */
export function withOwnSettings(
  hostText: string,
  container: Pick<ContainerSpec, "dnsServers" | "dnsSearch" | "dnsOptions"> | null,
): string {
  const { dnsServers, dnsSearch, dnsOptions } = container ?? {};
  return [
    dnsServers ? hostText.replace(/^[ \t]*nameserver.*$/gm, "") : hostText,
    ...(dnsServers ?? []).map((server) => `\nnameserver ${server}\n`),
    dnsSearch ? `\nsearch ${dnsSearch.join(" ")}\n` : "",
    dnsOptions ? `\noptions ${dnsOptions.join(" ")}\n` : "",
  ].join("");
}

/** The arguments of each line that starts with one of the keywords. */
function linesOf(text: string, keywords: readonly string[]): string[][] {
  const lines = text.split("\n").map((line) =>
    line
      .replace(/[#;].*/, "")
      .trim()
      .split(/\s+/),
  );
  return lines.filter(([keyword]) => keywords.includes(keyword!)).map((words) => words.slice(1));
}
