/** The routes of all services, from their endpoints records. The cost of a change of one service is a sort of the routes. */

import { type Endpoints, type Hold, listedIn, routesIn } from "../../../spec/model/endpoints.ts";
import type { IngressSettings } from "../../../spec/model/ingress.ts";
import { isBlock } from "../../../spec/model/proxy-labels.ts";
import { routeId, upstreamOf } from "../../../spec/model/route.ts";
import { ipv4Of } from "../../balancer/core/frontends.ts";
import type { ProxyRoute, SecretRef, Target } from "./state.ts";

export class RouteTable {
  readonly #machine: string;
  readonly #services = new Map<string, readonly (readonly [id: string, ProxyRoute])[]>();
  readonly #holds = new Map<string, Hold>();
  #routes: ProxyRoute[] | null = null;

  /** `machine` keeps using its own replicas while the leader does not hear from it. */
  constructor(machine = "") {
    this.#machine = machine;
  }

  /** False if the service neither has nor holds routes, and did not before. */
  set(name: string, endpoints: Endpoints | undefined): boolean {
    const routes = endpoints ? routesIn(endpoints) : [];
    const hadHold = this.#holds.delete(name);
    if (endpoints?.hold) this.#holds.set(name, endpoints.hold);
    if (!endpoints || routes.length === 0) {
      const hasChanged = this.#services.delete(name) || hadHold || this.#holds.has(name);
      if (hasChanged) this.#routes = null;
      return hasChanged;
    }
    const replicas = listedIn(endpoints).filter(
      ({ machine }, index) => index < endpoints.replicas.length || machine === this.#machine,
    );
    const targetsOf = (upstream: string): Target[] =>
      replicas.flatMap((replica) => {
        const [address, port = 0] = [ipv4Of(replica), replica.routePorts?.[upstream]];
        return address && Number.isInteger(port) && port > 0 && port < 65_536
          ? { address, port, unit: replica.unit }
          : [];
      });
    const targets = new Map([...new Set(routes.map(upstreamOf))].map((each) => [each, targetsOf(each)]));
    this.#services.set(
      name,
      routes.map((route) => [
        routeId(route),
        {
          service: name,
          route,
          targets: targets.get(upstreamOf(route))!,
          ...(endpoints.primaryOnly && { primaryOnly: true }),
        },
      ]),
    );
    this.#routes = null;
    return true;
  }

  /** By `routeId`. While a route moves between two services, the first with a healthy replica has it. */
  get routes(): readonly ProxyRoute[] {
    if (this.#routes) return this.#routes;
    const byId = new Map<string, ProxyRoute>();
    for (const name of [...this.#services.keys()].sort())
      for (const [id, each] of this.#services.get(name)!)
        if (!byId.get(id)?.targets.length) byId.set(id, each);
    for (const { routes, callers } of this.#holds.values())
      for (const [id, ms] of Object.entries(routes)) {
        const own = byId.get(id);
        if (own) byId.set(id, { ...own, hold: { ms, callers: [...(own.hold?.callers ?? []), ...callers] } });
      }
    this.#routes = [...byId.keys()].sort().map((id) => byId.get(id)!);
    // Blocks alone have no wider route to keep away, and must not start the proxy.
    if (this.#routes.every(({ route }) => isBlock(route))) this.#routes = [];
    return this.#routes;
  }

  /** The hosts that need a certificate. */
  get secureHosts(): Set<string> {
    return new Set(this.routes.flatMap(({ route }) => (route.http === "only" ? [] : route.host)));
  }

  usesSecret({ name, version }: SecretRef): boolean {
    return this.routes.some(({ route }) => route.basicAuth === name && route.usersVersion === version);
  }
}

/** As with MachineMetadata=, a host needs each key, with any of the values that are given for it. */
export function runsProxy(
  { hosts = [] }: IngressSettings,
  metadata: Readonly<Record<string, string>>,
): boolean {
  const keys = hosts.map((pair) => pair.slice(0, pair.indexOf("=")));
  return keys.every((key) => Object.hasOwn(metadata, key) && hosts.includes(`${key}=${metadata[key]}`));
}
