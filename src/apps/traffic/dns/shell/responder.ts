/** Turns a query into a response, for both transports: from the cache, from the zones, or through the forwarder. */
import type { Clock } from "../../../../base/ports.ts";
import { machinesDomain } from "../core/cluster-zone.ts";
import { addressRecord, type DnsRecord, isDomainName, relativeName, shortTtl } from "../core/records.ts";
import { type Resolution, rcodes, resolve, type Zones } from "../core/resolve.ts";
import type { Forwarder } from "./forwarder.ts";
import { decode, encodeResponse, newQuery, parseQuery, type Query, rcodeOf } from "./wire.ts";

export interface ResponderModules {
  readonly zones: Zones;
  readonly forwarder: Pick<Forwarder, "forward">;
  /** The address for a name of this host that its resolver would answer with a loopback address. */
  readonly ownAddressOf?: (name: string) => string | undefined;
  /** Resolves when the list of machines is as fresh as it can quickly be made. Never rejects. */
  readonly refreshMachines: () => Promise<void>;
  readonly clock: Clock;
}

/** One response per rotation of its records, so that clients which take the first address are spread over the replicas. */
interface Cached {
  readonly responses: readonly Buffer[];
  next: number;
}

const cacheBytesMax = 8 * 2 ** 20;
const cacheEntryOverhead = 400;
/** Rotations are limited by the number of records to encode. */
const rotatedRecordsMax = 256;
/** A client that has used `costMs` of a window is ignored for the rest of it, unless it has sent only a few queries. */
const budget = { windowMs: 100, costMs: 25, freeQueries: 20 } as const;

export type QueryCounts = Record<"local" | "forwarded" | "failed" | "dropped", number>;

export class Responder {
  readonly queries: QueryCounts = { local: 0, forwarded: 0, failed: 0, dropped: 0 };
  readonly #modules: ResponderModules;
  /** By scope, then by query. */
  readonly #cache = new Map<string, Map<string, Cached>>();
  readonly #usage = new Map<string, { queries: number; costMs: number }>();
  #cacheBytes = 0;
  #windowEnd = 0;
  #rotation = 0;

  constructor(modules: ResponderModules) {
    this.#modules = modules;
  }

  /** Call it after every change of the zones. */
  clearCache(): void {
    this.#cache.clear();
    this.#cacheBytes = 0;
  }

  /** `key` is a UDP query without its ID, in latin1. The caller replaces the ID in its copy of the response. */
  cached(key: string, client: string): Buffer | undefined {
    const entry = this.#cache.get(this.#modules.zones.cluster.scopes.of(client).key)?.get(key);
    if (!entry) return undefined;
    this.queries.local++;
    entry.next = (entry.next + 1) % entry.responses.length;
    return entry.responses[entry.next];
  }

  /** Null means no response. */
  respond(bytes: Buffer, client: string, isTcp: boolean): Buffer | Promise<Buffer> | null {
    const { clock } = this.#modules;
    const startedAt = clock.now();
    if (startedAt >= this.#windowEnd) {
      this.#windowEnd = startedAt + budget.windowMs;
      this.#usage.clear();
    }
    const usage = this.#usage.get(client) ?? { queries: 0, costMs: 0 };
    this.#usage.set(client, usage);
    const isOverBudget = ++usage.queries > budget.freeQueries && usage.costMs > budget.costMs;
    const query = isOverBudget ? null : parseQuery(bytes, isTcp);
    if (!query) this.queries.dropped++;
    if (isOverBudget) return null;
    const response = query && this.#respond(query, client);
    usage.costMs += clock.now() - startedAt;
    return response;
  }

  #respond(query: Query, client: string): Buffer | Promise<Buffer> {
    const { zones, refreshMachines } = this.#modules;
    const { name, type, error } = query;
    if (error !== rcodes.ok || relativeName(name, machinesDomain) !== null) {
      this.queries.local++;
      if (error !== rcodes.ok) return encodeResponse(query, { rcode: error });
      return refreshMachines().then(() => encodeResponse(query, resolve(zones, name, type)!));
    }
    const scope = zones.cluster.scopes.of(client);
    const resolution = resolve({ ...zones, scope }, name, type);
    // Queries would be a way out of an internal network.
    if (scope.isInternal && (!resolution || resolution.external))
      return encodeResponse(query, { rcode: rcodes.nameError });
    const own = resolution || scope.dnsServers.length > 0 ? undefined : this.#modules.ownAddressOf?.(name);
    if (own && (type === "A" || type === "AAAA")) {
      this.queries.local++;
      const answers = [addressRecord(name, own, shortTtl)].filter((record) => record.type === type);
      return encodeResponse(query, { rcode: rcodes.ok, answers });
    }
    if (!resolution) return this.#forward(query, client, scope.dnsServers);
    if (resolution.external) return this.#completeAlias(query, resolution, client);
    this.queries.local++;
    const { answers = [] } = resolution;
    const isSet = answers.length > 1 && answers[0]!.type !== "CNAME";
    const count =
      isSet && !query.isTcp ? Math.min(answers.length, Math.ceil(rotatedRecordsMax / answers.length)) : 1;
    const responses = Array.from({ length: count }, () => {
      const first = isSet ? this.#rotation++ % answers.length : 0;
      return encodeResponse(query, {
        ...resolution,
        answers: [...answers.slice(first), ...answers.slice(0, first)],
      });
    });
    if (!query.isTcp) this.#remember(scope.key, query.bytes.toString("latin1", 2), responses);
    return responses[0]!;
  }

  #remember(scope: string, key: string, responses: readonly Buffer[]): void {
    if (this.#cacheBytes > cacheBytesMax) this.clearCache();
    this.#cacheBytes += key.length + responses.length * (responses[0]!.length + cacheEntryOverhead);
    if (!this.#cache.has(scope)) this.#cache.set(scope, new Map());
    // Copies, because a small Buffer would keep its whole pool alive.
    this.#cache
      .get(scope)!
      .set(key, { responses: responses.map((each) => Buffer.alloc(each.length, each)), next: 0 });
  }

  async #forward(query: Query, client: string, servers: readonly string[]): Promise<Buffer> {
    // To a container, a loopback address is the container itself.
    const own = servers.map((address) => ({
      address: /^(127\.|::1$)/.test(address) ? client : address,
      port: 53,
    }));
    const response = await this.#modules.forwarder.forward(query, client, own);
    this.queries[response ? "forwarded" : "failed"]++;
    if (!response) return encodeResponse(query, { rcode: rcodes.serverFailure });
    const fits = response.length <= query.responseBytesMax;
    return fits ? response : encodeResponse(query, { rcode: rcodeOf(response) }, true);
  }

  /** Stub resolvers do not follow an alias themselves. */
  async #completeAlias(
    query: Query,
    { answers = [], external }: Resolution,
    client: string,
  ): Promise<Buffer> {
    const response = await this.#modules.forwarder.forward(
      newQuery(external!, query.type, query.isTcp),
      client,
    );
    const message = response && decode(response);
    this.queries[message ? "forwarded" : "failed"]++;
    if (!response || !message) return encodeResponse(query, { rcode: rcodes.serverFailure });
    const found = (message.answers as DnsRecord[]).filter(
      ({ name, type, data }) =>
        isDomainName(name) && (type === "CNAME" ? isDomainName(data) : type === query.type),
    );
    return encodeResponse(
      query,
      { rcode: rcodeOf(response), answers: [...answers, ...found] },
      message.flag_tc,
    );
  }
}
