/**
 * A published port obeys the firewall of each host. The exception is a port that a release without this rule has published: it
 * stays open until its service's next deploy, so that an upgrade cuts no traffic. The endpoints remember that, so a rollback cannot undo it.
 */
import { formats } from "../../../../../base/format.ts";
import type { FirewallKind } from "../../../../../units/core/report.ts";
import { type HostPort, isExternal, portId, portsIn } from "../../../../spec/model/endpoints.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import type { Catalog } from "../catalog.ts";
import type { Cluster } from "../observe.ts";

const namesMax = 3;

/** The ports of the service that bypass the hosts' firewalls, such as `5432/tcp`. */
export function bypassingPorts(service: string, catalog: Catalog): string[] {
  const ports = publishedBy(service, catalog).filter((port) => isExternal(port) && !port.obeysFirewall);
  if (ports.length === 0 || catalog.keptVersions(service).some(({ closesPorts }) => closesPorts)) return [];
  return ports.map(portId);
}

/** For the service's next endpoints. Only a port that bypasses the firewalls now may go on doing so. */
export function withFirewallFlags(service: string, ports: readonly HostPort[], catalog: Catalog): HostPort[] {
  const bypassing = new Set(bypassingPorts(service, catalog));
  return ports.map((port) =>
    isExternal(port) && !bypassing.has(portId(port)) ? { ...port, obeysFirewall: true } : port,
  );
}

function publishedBy(service: string, catalog: Catalog): readonly HostPort[] {
  const endpoints = catalog.endpoints(service);
  return endpoints ? portsIn(endpoints) : [];
}

/** The ports that a deploy of the service would put behind the firewalls. During an upgrade, some hosts could not do that yet. */
export function portsClosedByDeploy(service: string, catalog: Catalog): string[] {
  return catalog.registry.format >= formats.closed ? bypassingPorts(service, catalog) : [];
}

/** The names of the hosts that have each kind of firewall. */
export function firewallHosts({ table }: Cluster): Map<FirewallKind, string[]> {
  const hosts = new Map<FirewallKind, string[]>();
  for (const { report } of table.machines.values()) {
    const { name, balancer } = report.machine;
    if (balancer?.firewall)
      hosts.set(balancer.firewall, [...(hosts.get(balancer.firewall) ?? []), name].sort());
  }
  return hosts;
}

/** For a deploy that puts ports behind a firewall: how to open them. */
export function firewallNotes(specs: readonly ServiceSpec[], cluster: Cluster): string[] {
  const ports = specs.flatMap((spec) => newlyFirewalled(spec, cluster.catalog));
  const [first] = ports;
  if (first === undefined) return [];
  const subject = ports.length === 1 ? `port ${first} is` : `the ports ${shortList(ports)} are`;
  const closed = Array.from(firewallHosts(cluster), ([kind, hosts]) => {
    return `${subject} closed to other machines on ${shortList(hosts)} unless a rule of the firewall allows them; to open ${first} to all, ${openingAdvice(kind, first)}`;
  });
  const machines = [...cluster.table.machines.values()].map(({ report }) => report.machine);
  const open = machines.filter(({ balancer }) => balancer && !balancer.firewall).map(({ name }) => name);
  if (closed.length === 0 || open.length === 0) return closed;
  return [...closed, `${subject} not protected on ${shortList(open.sort())}, where there is no firewall`];
}

function newlyFirewalled(spec: ServiceSpec, catalog: Catalog): string[] {
  if (spec.network === "host" || spec.mode !== "service") return [];
  const present = new Set(publishedBy(spec.name, catalog).filter(isExternal).map(portId));
  const closed = new Set(portsClosedByDeploy(spec.name, catalog));
  return spec.publish
    .filter(isExternal)
    .map(portId)
    .filter((port) => !present.has(port) || closed.has(port));
}

function openingAdvice(kind: FirewallKind, port: string): string {
  const [number, protocol] = port.split("/");
  return {
    ufw: `run ufw allow ${port}`,
    firewalld: `run firewall-cmd --add-port=${port}, and again with --permanent`,
    iptables: `run iptables -I INPUT -p ${protocol} --dport ${number} -j ACCEPT`,
    nftables: `add "${protocol} dport ${number} accept" to its nftables input chain`,
  }[kind];
}

export function shortList(names: readonly string[]): string {
  const rest = names.length - namesMax;
  return names.slice(0, namesMax).join(", ") + (rest > 0 ? ` and ${rest} more` : "");
}
