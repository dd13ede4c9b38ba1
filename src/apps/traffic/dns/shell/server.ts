/** This host's DNS server. It follows the overlay's gateway address and the host's resolvers. */
import { isIP } from "node:net";
import { hostname, networkInterfaces } from "node:os";
import { errnoOf, messageOf } from "../../../../base/errors.ts";
import { repeatAligned } from "../../../../base/repeat.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { sleep } from "../../../../base/sleep.ts";
import { readOrEmpty } from "../../../../host/read-file.ts";
import { familyOf, isWithin } from "../../../../network/core/address.ts";
import { loopbackNames } from "../../../replicas/driver/core/hosts-file.ts";
import { nameserversOf, timeoutsOf } from "../../../replicas/driver/core/resolver.ts";
import { serviceDomain } from "../../../spec/model/endpoints.ts";
import { rcodes } from "../core/resolve.ts";
import { ForwardCache } from "./cache.ts";
import { Forwarder } from "./forwarder.ts";
import { type Listener, listen } from "./listener.ts";
import { type QueryCounts, Responder } from "./responder.ts";
import { newQuery, rcodeOf } from "./wire.ts";
import { ZoneFeed, type ZoneSources } from "./zone-feed.ts";

export interface DnsOptions {
  readonly stateDirectory: string;
  readonly resolverFile: string;
  /** Of this server, of other hosts' servers and of the host's resolvers. */
  readonly port: number;
}

export interface DnsPlace {
  readonly gateway: string;
  readonly subnet?: string | undefined;
  /** The overlay's prefixes. */
  readonly networks: readonly string[];
}

export interface DnsModules extends ZoneSources {
  /** Null while this host has no subnet. */
  readonly place: () => DnsPlace | null;
  /** The gateway addresses of other hosts. */
  readonly peers: () => readonly string[];
  readonly isBalancing: () => boolean;
}

const refreshMs = 1000;
/** Hosts are busy during a deploy, and a replica without a second server loses its names whenever this agent is slow to restart. */
const peerWaitMs = { first: 2000, others: 150 } as const;

export class DnsServer {
  readonly #options: DnsOptions;
  readonly #modules: DnsModules;
  readonly #feed: ZoneFeed;
  readonly #forwarder: Forwarder;
  readonly #cache: ForwardCache;
  readonly #responder: Responder;
  readonly #networks: string[] = [];
  #listening: { readonly place: DnsPlace; readonly listener: Listener } | null = null;
  readonly #refreshing = new SerialQueue();
  #stop: (() => void) | null = null;
  #resolverText = "";
  #ownNames: readonly string[] = [];
  #problem: string | null = null;

  constructor(options: DnsOptions, modules: DnsModules) {
    this.#options = options;
    this.#modules = modules;
    const feed = new ZoneFeed(options.stateDirectory, modules, () => this.#responder.clearCache());
    this.#feed = feed;
    this.#forwarder = new Forwarder(modules);
    this.#cache = new ForwardCache({ clock: modules.clock, forwarder: this.#forwarder });
    this.#responder = new Responder({
      zones: { cluster: feed.cluster, skydns: feed.skydns, networks: this.#networks },
      forwarder: this.#cache,
      ownAddressOf: (name) => (this.#ownNames.includes(name) ? this.#listening?.place.gateway : undefined),
      refreshMachines: () => feed.refreshMachines(),
      clock: modules.clock,
    });
  }

  /** Why the server is not listening although this host has a subnet, or null. */
  get problem(): string | null {
    return this.#problem;
  }

  get queries(): Readonly<QueryCounts> {
    return this.#responder.queries;
  }

  async start(): Promise<void> {
    await this.#feed.start();
    this.#stop = repeatAligned(this.#modules.clock, refreshMs, () => void this.refresh());
    await this.refresh();
  }

  /** Applies changes of the subnet, the balancer and resolv.conf. Runs every second. */
  refresh(): Promise<void> {
    return this.#refreshing.run(() => (this.#stop ? this.#refresh() : undefined));
  }

  /** For a replica's resolv.conf: this server, then up to two others. Empty if this server is not listening. */
  async nameservers(): Promise<string[]> {
    await this.refresh();
    if (!this.#listening) return [];
    const { gateway } = this.#listening.place;
    // Starting after this host's own address spreads the load over the other hosts.
    const sorted = [
      gateway,
      ...this.#modules.peers().filter((peer) => familyOf(peer) === familyOf(gateway)),
    ].sort();
    const own = sorted.indexOf(gateway);
    const candidates = [...sorted.slice(own + 1), ...sorted.slice(0, own)].slice(0, 3);
    // musl queries all servers at once, so another program on a host's port 53 could respond first, with NXDOMAIN.
    const working = new Set<string>();
    const first = Promise.withResolvers<void>();
    const checks = Promise.all(
      candidates.map(async (address) => {
        const server = { address, port: this.#options.port, from: gateway };
        const response = await this.#forwarder.ask(newQuery(serviceDomain, "SOA"), [server]);
        if (!response || rcodeOf(response) !== rcodes.ok) return;
        working.add(address);
        first.resolve();
      }),
    );
    const { clock } = this.#modules;
    await Promise.race([checks, first.promise, sleep(clock, peerWaitMs.first)]);
    await Promise.race([checks, sleep(clock, working.size > 0 ? peerWaitMs.others : 0)]);
    return [gateway, ...candidates.filter((address) => working.has(address))].slice(0, 3);
  }

  async close(): Promise<void> {
    this.#stop?.();
    this.#stop = null;
    await this.#refreshing.settled();
    await this.#listening?.listener.close();
    this.#forwarder.close();
    await this.#feed.close();
  }

  async #refresh(): Promise<void> {
    const { cluster } = this.#feed;
    const place = this.#modules.place();
    const usesVirtualIps = this.#modules.isBalancing() && familyOf(place?.gateway ?? "") === "ipv4";
    if (usesVirtualIps !== cluster.usesVirtualIps) this.#responder.clearCache();
    cluster.usesVirtualIps = usesVirtualIps;
    if (!cluster.machines) void this.#feed.refreshMachines();
    this.#readResolvers(place);
    this.#ownNames = loopbackNames(readOrEmpty("/etc/hosts"), hostname());
    if (JSON.stringify(place) === JSON.stringify(this.#listening?.place)) return;
    await this.#listening?.listener.close();
    this.#listening = null;
    if (place) await this.#listen(place);
    else this.#problem = null;
  }

  #readResolvers(place: DnsPlace | null): void {
    const { resolverFile, port } = this.#options;
    const text = readOrEmpty(resolverFile);
    if (text !== this.#resolverText) this.#cache.clear();
    this.#resolverText = text;
    const { forward, attempt } = timeoutsOf(text);
    this.#forwarder.deadlineMs = 1000 * forward;
    this.#cache.clientTimeoutMs = 1000 * attempt;
    const listed = nameserversOf(text).filter(isIP);
    // Without a nameserver line, the C library uses the local host. Another host's gateway could forward back to this one.
    const isGateway = (address: string): boolean =>
      address === place?.gateway ||
      (this.#networks.some((network) => isWithin(address, network)) &&
        this.#modules.peers().includes(address));
    const addresses = (listed.length > 0 ? listed : ["127.0.0.1"])
      .filter((address) => !isGateway(address))
      .slice(0, 3);
    const known = this.#forwarder.upstreams;
    this.#forwarder.upstreams = addresses.map(
      (address) => known.find((upstream) => upstream.address === address) ?? { address, port },
    );
  }

  async #listen(place: DnsPlace): Promise<void> {
    const { gateway: address, networks } = place;
    const { port } = this.#options;
    const { logger } = this.#modules;
    this.#feed.cluster.scopes.subnet = place.subnet;
    this.#networks.splice(0, Number.POSITIVE_INFINITY, ...networks);
    this.#responder.clearCache();
    try {
      const own = Object.values(networkInterfaces()).flatMap(
        (list) => list?.map((each) => each.address) ?? [],
      );
      const isAllowed = (client: string): boolean =>
        client === address || own.includes(client) || networks.some((network) => isWithin(client, network));
      this.#listening = { place, listener: await listen({ address, port, isAllowed }, this.#responder) };
      this.#problem = null;
      logger.info({ address }, "DNS server is listening");
    } catch (error) {
      const problem =
        errnoOf(error) === "EADDRINUSE"
          ? `another program uses port ${port} of ${address}; bind it to specific addresses (dnsmasq: bind-interfaces), or pass --dns=false`
          : `cannot listen on port ${port} of ${address}: ${messageOf(error)}`;
      if (problem !== this.#problem)
        logger.warn(
          { problem },
          "DNS server is not running; replicas on this host cannot resolve service names",
        );
      this.#problem = problem;
    }
  }
}
