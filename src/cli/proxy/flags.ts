/** What both proxies do with their flags. */
import type { ProxyFlags } from "../../agent/config/proxy.ts";
import type { Arguments } from "../command.ts";
import { discovered } from "../compat/etcdctl/discovery.ts";

export function flagsOf(given: Arguments, names: readonly string[]): ProxyFlags {
  return Object.fromEntries(names.map((name) => [name, given.maybe(name)]));
}

/** The servers that --discovery-srv names; null without it. Throws AgentError. */
export async function foundServers(given: Arguments): Promise<string[] | null> {
  const domain = given.maybe("discovery-srv");
  if (!domain) return null;
  return discovered(domain, given.maybe("discovery-srv-name") ?? "", given.flag("insecure-discovery"));
}
