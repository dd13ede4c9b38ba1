/** Chooses the virtual IPs and published ports that `agent doctor` connects to. */
import type { Endpoints } from "../../../apps/spec/model/endpoints.ts";
import type { ServiceTarget } from "./facts.ts";

const targetsPerKindMax = 32;

interface LocalHost {
  /** The replicas of this host. */
  readonly units: readonly string[];
  readonly primaryAddress: string;
  /** All of its addresses, including loopback. */
  readonly addresses: readonly string[];
}

/** Only TCP ports of services with a healthy replica. A port that is bound to an address is tested only by the host that has it. */
export function serviceTargets(services: readonly Endpoints[], host: LocalHost): ServiceTarget[] {
  const virtual: ServiceTarget[] = [];
  const published: ServiceTarget[] = [];
  for (const { name: service, address, port: mainPort, replicas } of services) {
    const local = replicas.find(({ unit }) => host.units.includes(unit));
    const { addresses: [replica] = [], ports = [] } = local ?? replicas[0] ?? {};
    if (replica === undefined) continue;
    const tcp = ports.filter(({ protocol }) => protocol === "tcp");
    const port = tcp[0]?.port ?? (ports.some((udp) => udp.port === mainPort) ? 0 : mainPort);
    if (port !== 0)
      virtual.push({ kind: "virtual IP", service, address, port, backend: { address: replica, port } });
    for (const { hostPort, port, localOnly, address: bound } of tcp) {
      if (localOnly && !local) continue;
      if (bound && !host.addresses.includes(bound)) continue;
      published.push({
        kind: bound === "127.0.0.1" ? "loopback port" : "published port",
        service,
        address: bound ?? host.primaryAddress,
        port: hostPort,
        backend: { address: replica, port },
      });
    }
  }
  return [virtual, published].flatMap((targets) => targets.slice(0, targetsPerKindMax));
}
