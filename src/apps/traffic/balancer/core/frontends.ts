/** The addresses and ports that one host balances, and the replicas that it sends their connections to. */
import { addressBytes, addressText, isWithin } from "../../../../network/core/address.ts";
import {
  type Endpoint,
  type Endpoints,
  listedIn,
  portsIn,
  virtualRange,
} from "../../../spec/model/endpoints.ts";

export interface BalancerHost {
  /** The IPv4 overlay network, such as 10.5.0.0/16. */
  readonly network: string;
  /** This host's subnet, such as 10.5.3.0/24. */
  readonly subnet: string;
  readonly gateway: string;
  readonly machineId?: string;
}

export const frontendKinds = ["virtual", "tcp", "udp"] as const;
export type FrontendKind = (typeof frontendKinds)[number];

/** A virtual IP or a published port. */
export interface Frontend {
  readonly kind: FrontendKind;
  /** The virtual IP, or the port number. */
  readonly key: string;
  /** The only address that the port is published on. */
  readonly address?: string;
  /** Where new connections go: `address` for a virtual IP, `address:port` for a published port. */
  readonly targets: readonly string[];
  /** Where existing flows may continue to go. This includes the remote replicas while local ones are preferred. */
  readonly healthy: readonly string[];
  /** Established connections to other targets are closed too. */
  readonly primaryOnly?: true;
  /** The addresses of replicas that were lost with their hosts. Established connections to them are closed. */
  readonly lost?: readonly string[];
  /** A deployer's port, which the host's daemons can take over. */
  readonly yields?: true;
  /** A port that an earlier release has published, and that other machines reach whatever the host's firewall says. */
  readonly bypassesFirewall?: true;
}

/** Whether the host's firewall decides which other machines may connect. */
export function isFirewalled(frontend: Frontend | undefined): boolean {
  if (!frontend || frontend.kind === "virtual") return false;
  return !frontend.bypassesFirewall && frontend.address !== "127.0.0.1";
}

export interface FrontendChange {
  readonly before: Frontend | undefined;
  readonly after: Frontend | undefined;
}

/** Such as `80/tcp` or `241.0.0.7/virtual`. */
export function idOf({ kind, key }: Pick<Frontend, "kind" | "key">): string {
  return `${key}/${kind}`;
}

export function ipv4Of({ addresses }: Pick<Endpoint, "addresses">): string | undefined {
  const bytes = addresses.map(addressBytes).find((each) => each?.length === 4);
  return bytes ? addressText(bytes) : undefined;
}

function leftPortsOf({ leftTo = {} }: Endpoints, { machineId = "" }: BalancerHost): string[] {
  return Object.keys(leftTo).filter((port) => leftTo[port]!.includes(machineId));
}

export function frontendsOf(service: Endpoints, host: BalancerHost): Frontend[] {
  const withIpv4 = (replica: Endpoint): { address: string; ports: Endpoint["ports"] }[] => {
    const address = ipv4Of(replica);
    return address ? [{ address, ports: replica.ports }] : [];
  };
  const replicas = service.replicas.flatMap(withIpv4);
  const own = listedIn(service)
    .flatMap(withIpv4)
    .filter(({ address }) => isWithin(address, host.subnet));
  const frontends: Frontend[] = [];
  const key = ipv4Of({ addresses: [service.address] });
  const addresses = [
    ...replicas.map(({ address }) => address),
    ...(service.starting ?? []).flatMap((each) => ipv4Of({ addresses: [each] }) ?? []),
  ].sort();
  if (key && isWithin(key, virtualRange))
    frontends.push({ kind: "virtual", key, targets: addresses, healthy: addresses });
  for (const { hostPort, protocol, localOnly, obeysFirewall, address: bound } of portsIn(service)) {
    const address = bound && ipv4Of({ addresses: [bound] });
    if ((bound && !address) || leftPortsOf(service, host).includes(`${hostPort}/${protocol}`)) continue;
    const targetsOf = ({ address, ports }: (typeof replicas)[number]): string[] =>
      ports
        .filter((each) => each.hostPort === hostPort && each.protocol === protocol)
        .map(({ port }) => `${address}:${port}`);
    const local = own.flatMap(targetsOf);
    if (localOnly && local.length === 0) continue;
    const healthy = [...new Set([...replicas.flatMap(targetsOf), ...local])];
    const targets = (local.length > 0 ? local : healthy).toSorted();
    frontends.push({
      kind: protocol,
      key: String(hostPort),
      targets,
      healthy,
      ...(address && { address }),
      ...(service.leftTo && { yields: true }),
      ...(!obeysFirewall && { bypassesFirewall: true }),
    });
  }
  const { primaryOnly, lost } = service;
  return frontends.map((each) => ({ ...each, ...(primaryOnly && { primaryOnly }), ...(lost && { lost }) }));
}

/** The frontends of all services. The cost of a change depends only on the size of the changed service. */
export class Frontends {
  readonly host: BalancerHost;
  readonly #byService = new Map<string, readonly Frontend[]>();
  /** By frontend, then by service. A port that moves between services can briefly have two claims. */
  readonly #claims = new Map<string, Map<string, Frontend>>();
  readonly #active = new Map<string, Frontend>();
  readonly #changed = new Set<string>();
  #listening: ReadonlySet<string> = new Set();

  constructor(host: BalancerHost) {
    this.host = host;
  }

  /** By ID, as of the last `takeChanges`. */
  get active(): ReadonlyMap<string, Frontend> {
    return this.#active;
  }

  /** The published ports that another program listens on. */
  get busyPorts(): string[] {
    return [...this.#listening].filter((id) => this.#claims.has(id)).sort();
  }

  /** The protocols that have a published port. */
  get protocols(): ("tcp" | "udp")[] {
    return (["tcp", "udp"] as const).filter((protocol) =>
      [...this.#claims.keys()].some((id) => id.endsWith(protocol)),
    );
  }

  /** Whether the next `takeChanges` would publish a port that is not published now. */
  get hasNewPort(): boolean {
    return [...this.#changed].some(
      (id) => !id.endsWith("/virtual") && this.#claims.has(id) && !this.#active.has(id),
    );
  }

  setService(name: string, service: Endpoints | undefined): void {
    for (const id of (this.#byService.get(name) ?? []).map(idOf)) {
      const claims = this.#claims.get(id);
      claims?.delete(name);
      if (claims?.size === 0) this.#claims.delete(id);
      this.#changed.add(id);
    }
    if (!service) return void this.#byService.delete(name);
    const frontends = frontendsOf(service, this.host);
    this.#byService.set(name, frontends);
    for (const frontend of frontends) {
      const id = idOf(frontend);
      this.#claims.set(id, (this.#claims.get(id) ?? new Map()).set(name, frontend));
      this.#changed.add(id);
    }
  }

  /** `ports` are the IDs of all ports that programs on this host listen on. */
  setListening(ports: ReadonlySet<string>): void {
    for (const id of [...ports, ...this.#listening])
      if (ports.has(id) !== this.#listening.has(id)) this.#changed.add(id);
    this.#listening = ports;
  }

  takeChanges(): FrontendChange[] {
    const changes: FrontendChange[] = [];
    for (const id of this.#changed) {
      const claims = this.#listening.has(id) ? undefined : this.#claims.get(id);
      const ordered = [...(claims?.keys() ?? [])].sort().map((name) => claims!.get(name)!);
      const [before, after] = [
        this.#active.get(id),
        ordered.find(({ targets }) => targets.length > 0) ?? ordered[0],
      ];
      if (after) this.#active.set(id, after);
      else this.#active.delete(id);
      if (before || after) changes.push({ before, after });
    }
    this.#changed.clear();
    return changes;
  }
}
