/** Where a service can be reached. The controller writes this record, and every host's balancer and DNS server follow it. */
import { isServedRoute, type ServedRoute } from "./route.ts";
import type { PublishedPort } from "./spec.ts";

/** Virtual IPs come from a reserved range (RFC 1112, section 4) that no real network uses. They never leave a host untranslated. */
export const virtualRange = "241.0.0.0/16";

export const serviceDomain = "argosy.internal";
/** The default of net.ipv4.ip_local_port_range. */
export const firstEphemeralPort = 32_768;

export interface Endpoint {
  /** Such as web@4.service. */
  readonly unit: string;
  readonly machine: string;
  /** Its overlay addresses, IPv4 first. With Network=host, the host's address. */
  readonly addresses: readonly string[];
  /** The published ports that it serves. During a rollout, `port` can differ between replicas. Empty with Network=host. */
  readonly ports: readonly PublishedPort[];
  /** Its own port for each `upstreamOf` a route that it serves. During a rollout, this can differ from the route's. */
  readonly routePorts?: Readonly<Record<string, number>>;
}

/** The replica that a slot's DNS name leads to, healthy or not. */
export type SlotEndpoint = Pick<Endpoint, "unit" | "addresses">;

/** The requests that wait at the proxies while a service is stopped on purpose. */
export interface Hold {
  /** By `routeId`, for how many milliseconds. */
  readonly routes: Readonly<Record<string, number>>;
  /** The addresses whose requests never wait, because the service may need them in order to stop or start. */
  readonly callers: readonly string[];
}

export interface HostPort extends Omit<PublishedPort, "port"> {
  /** Each host's firewall decides who reaches it. Absent if an earlier release has published it (rollout/controller/core/traffic/host-firewalls.ts). */
  readonly obeysFirewall?: true;
}

export interface Endpoints {
  readonly name: string;
  /** The virtual IP. It stays the same for as long as the service exists. */
  readonly address: string;
  /** The port for SRV records: that of the health check, or else the first published one. 0 if there is neither. */
  readonly port: number;
  /** Every port that hosts publish for the service, also while no replica is healthy. */
  readonly published: readonly HostPort[];
  /** Those that are published on one address. */
  readonly bound?: readonly HostPort[];
  /** While no replica is healthy, the virtual IP leads to these addresses, so that services can find each other as they start. */
  readonly starting?: readonly string[];
  /** From slot 1. Null for one without an address. */
  readonly slots?: readonly (SlotEndpoint | null)[];
  readonly resolvesToReplicas?: true;
  /** Present if a deployer has deployed the service. By port, such as `5432/tcp`: the machines on which a program of the host owns it. */
  readonly leftTo?: Readonly<Record<string, readonly string[]>>;
  /** The version that `leftTo` applies to. */
  readonly leftSince?: number;
  /** `replicas` has at most the primary, and hosts close the service's connections to any other replica. */
  readonly primaryOnly?: true;
  /** The units that passed the Primary= check while the primary did. */
  readonly rivals?: readonly string[];
  /** `isEndpoints` does not check them, so that a bad one affects nothing else; use `routesIn`. */
  readonly routes?: readonly ServedRoute[];
  /** The replicas that may receive new connections. Some may be on silent hosts, so this is not a list of healthy ones. */
  readonly replicas: readonly Endpoint[];
  /** Replicas that were healthy when their host fell silent or lost its links. Only that host still uses them, for its routes and published ports. */
  readonly silent?: readonly Endpoint[];
  /** The addresses of the last replicas that were lost with their hosts. Hosts reset the connections to them. */
  readonly lost?: readonly string[];
  readonly hold?: Hold;
  /** Hosts may take this long to act on this write. Absent in a small cluster. */
  readonly applyWithinMs?: number;
}

/** A record that was edited by hand is ignored. */
export function isEndpoints(value: unknown): value is Endpoints {
  const {
    name,
    address,
    port,
    published,
    replicas,
    silent = [],
    bound = [],
    starting = [],
    slots = [],
    rivals = [],
    lost = [],
    leftTo = {},
    hold = { routes: {}, callers: [] },
  } = (value ?? {}) as Partial<Endpoints>;
  const isPort = (number: unknown): boolean =>
    Number.isInteger(number) && Number(number) >= 0 && Number(number) < 65_536;
  const isPublished = (each: Omit<PublishedPort, "port"> | null): boolean =>
    isPort(each?.hostPort) && ["tcp", "udp"].includes(each!.protocol);
  const isAddress = (text: unknown): boolean => typeof text === "string" && /^[\da-f.:]{2,45}$/.test(text);
  const isEndpoint = (each: Endpoint | null): boolean =>
    typeof each?.unit === "string" &&
    Array.isArray(each.addresses) &&
    each.addresses.every(isAddress) &&
    Array.isArray(each.ports) &&
    each.ports.every((one) => isPublished(one) && isPort(one.port));
  if (typeof name !== "string" || !isAddress(address) || !isPort(port)) return false;
  return (
    Array.isArray(published) &&
    published.every(isPublished) &&
    Array.isArray(bound) &&
    bound.every((each) => isPublished(each) && isAddress(each.address)) &&
    Array.isArray(starting) &&
    starting.every(isAddress) &&
    Array.isArray(rivals) &&
    Array.isArray(lost) &&
    lost.every(isAddress) &&
    Array.isArray(hold?.callers) &&
    hold.callers.every(isAddress) &&
    Object.values(hold.routes ?? [null]).every(Number.isSafeInteger) &&
    leftTo !== null &&
    Object.values(leftTo).every(Array.isArray) &&
    Array.isArray(slots) &&
    slots.every((each) => each === null || isEndpoint({ ...each, ports: [] })) &&
    [replicas, silent].every((list) => Array.isArray(list) && list.every(isEndpoint))
  );
}

/** Every replica that some host may send new connections to. */
export function listedIn(endpoints: Endpoints | undefined): Endpoint[] {
  return [...(endpoints?.replicas ?? []), ...(endpoints?.silent ?? [])];
}

export function portsIn({ published, bound = [] }: Endpoints): Endpoints["published"] {
  return [...published, ...bound];
}

/** Whether other machines may be able to reach the port. */
export function isExternal({ address }: Pick<PublishedPort, "address">): boolean {
  return address !== "127.0.0.1";
}

/** Such as `5432/tcp`. */
export function portId({ hostPort, protocol }: Pick<PublishedPort, "hostPort" | "protocol">): string {
  return `${hostPort}/${protocol}`;
}

/** A route that this release cannot read denies every request. Without it, a shorter path would get them, with less protection. */
export function routesIn({ routes }: Endpoints): ServedRoute[] {
  return (Array.isArray(routes) ? routes : []).flatMap((each: unknown): ServedRoute | [] => {
    if (isServedRoute(each)) return each;
    const { host, path, exact, partial } = (each ?? {}) as ServedRoute;
    const place = {
      host,
      path,
      ...(exact === true && { exact }),
      ...(partial === true && { partial }),
      port: 1,
    };
    return isServedRoute(place) ? { ...place, allow: [] } : [];
  });
}
