/** Collects the facts about routes: their names, and this host's ports 80 and 443. */
import { isPrivateName, isWildcard } from "../../apps/traffic/certificates/core/names.ts";
import { checkName } from "../../apps/traffic/certificates/shell/name-check.ts";
import type { RouteList } from "../../apps/traffic/ingress/core/views.ts";
import { Commands } from "../../host/command/commands.ts";
import { readOrEmpty } from "../../host/read-file.ts";
import type { IngressFacts } from "./core/facts.ts";
import { firewalldAllows, ufwAllows } from "./core/host-firewall.ts";
import type { AgentApi } from "./ports.ts";
import { holderOf, listenersOn } from "./proc.ts";

const namesMax = 20;
const ports = [80, 443];

/** Null without routes. Rejects with AgentError. */
export async function ingressFacts(api: AgentApi, hostName: string): Promise<IngressFacts | null> {
  const list = await api.routes();
  if (!list?.routes.length) return null;
  const runsProxy = list.proxies.some(({ host }) => host === hostName);
  const [names, blocked] = await Promise.all([nameFacts(list, api), runsProxy ? blockedPorts() : []]);
  const holders = ports.map((port) => {
    const sockets = listenersOn(port);
    return { port, isOpen: sockets.size > 0, holder: holderOf(sockets) };
  });
  return { ...list, names, blocked, ports: runsProxy ? holders : [] };
}

/** Names of routes with a problem come first. */
async function nameFacts({ routes }: RouteList, api: AgentApi): Promise<IngressFacts["names"]> {
  const hosts = routes
    .filter(({ route }) => !route.privateCertificate && !isPrivateName(route.host) && !isWildcard(route.host))
    .toSorted((a, b) => Number(b.problem !== null) - Number(a.problem !== null))
    .map(({ route }) => route.host);
  const names = [...new Set(hosts)];
  if (names.length === 0) return { total: 0, checked: 0, problems: [] };
  const [thumbprint, { skipNameCheck }] = await Promise.all([api.acmeThumbprint(), api.ingressSettings()]);
  if (skipNameCheck) return { unknown: "the ingress has the setting --skip-name-check" };
  if (thumbprint === null)
    return { unknown: "the proxies answer the test request only once the cluster has an ACME account" };
  const results = await Promise.all(names.slice(0, namesMax).map((name) => checkName(name, thumbprint)));
  return {
    total: names.length,
    checked: results.length,
    problems: results.flatMap((result) => result?.message.replaceAll("the leader", "this host") ?? []),
  };
}

async function blockedPorts(): Promise<IngressFacts["blocked"]> {
  const commands = new Commands();
  if (process.geteuid?.() !== 0 && (commands.find("ufw") ?? commands.find("firewall-cmd")) !== null)
    return { unknown: "only root can read the rules of ufw and firewalld" };
  const query = async (program: string, ...words: string[]): Promise<string> => {
    if (commands.find(program) === null) return "";
    const { status, output } = await commands.run(program, words, { timeoutMs: 20_000 });
    return status === 0 ? output.trim() : "";
  };
  const device = /^(\S+)\t0{8}\t/m.exec(readOrEmpty("/proc/net/route"))?.[1];
  const zoneName = device && (await query("firewall-cmd", `--get-zone-of-interface=${device}`));
  const [ufw, zone] = await Promise.all([
    query("ufw", "status", "verbose"),
    query("firewall-cmd", ...(zoneName ? [`--zone=${zoneName}`] : []), "--list-all"),
  ]);
  return [
    { firewall: "ufw", ports: ports.filter((port) => !ufwAllows(ufw, port)) },
    { firewall: "firewalld", ports: ports.filter((port) => zone !== "" && !firewalldAllows(zone, port)) },
  ].filter((each) => each.ports.length > 0);
}
