/** Decides the response to one question. */
import { isWithin } from "../../../../network/core/address.ts";
import { serviceDomain, virtualRange } from "../../../spec/model/endpoints.ts";
import { type ClusterZone, machinesDomain } from "./cluster-zone.ts";
import {
  addressOfReverseName,
  type DnsRecord,
  type Lookup,
  relativeName,
  shortTtl,
  soaRecord,
} from "./records.ts";
import { type ClientScope, openScope } from "./scopes.ts";
import type { SkydnsZone } from "./skydns.ts";
import { allowsPointer } from "./skydns-policy.ts";

export interface Zones {
  readonly cluster: ClusterZone;
  readonly skydns: SkydnsZone;
  /** The overlay's prefixes. */
  readonly networks: readonly string[];
  /** The client's. */
  readonly scope?: ClientScope;
}

/** RFC 1035, section 4.1.1, and RFC 6891 for `badVersion`. */
export const rcodes = {
  ok: 0,
  formatError: 1,
  serverFailure: 2,
  nameError: 3,
  notImplemented: 4,
  refused: 5,
  badVersion: 16,
} as const;

export interface Resolution {
  readonly rcode: number;
  readonly answers?: readonly DnsRecord[];
  readonly authorities?: readonly DnsRecord[];
  readonly additionals?: readonly DnsRecord[];
  /** The answers end in an alias of this name, which the host's resolvers have to resolve. */
  readonly external?: string;
}

const aliasesMax = 8;

/** Returns null for a name that has to be forwarded. `name` is in lower case. */
export function resolve(zones: Zones, name: string, type: string, depth = 0): Resolution | null {
  const zone = zoneOf(zones, name);
  if (!zone)
    return isShortName(name, type) || type === "A" || type === "AAAA"
      ? resolveShortName(zones, name, type)
      : null;
  const [apex, found] = zone;
  if (found === "unknown" || depth > aliasesMax) return { rcode: rcodes.serverFailure };
  const negative = { authorities: [soaRecord(apex)] };
  if (found === "missing") return { rcode: rcodes.nameError, ...negative };
  const records = name === apex ? [soaRecord(apex), ...found.records] : found.records;
  const ofType = (wanted: string): DnsRecord[] => records.filter((record) => record.type === wanted);
  // For ANY, one record set is enough (RFC 8482).
  const answers = ofType(type === "ANY" ? (records[0]?.type ?? "") : type);
  const aliases = type === "A" || type === "AAAA" ? ofType("CNAME") : [];
  // A name can be an alias of only one other name, and then has no addresses of its own (RFC 1034, section 3.6.2).
  // A SkyDNS subtree with several hosts therefore gets the addresses of its aliases.
  const hasAddresses = ofType("A").length + ofType("AAAA").length > 0;
  if (hasAddresses || aliases.length > 1)
    for (const { data } of aliases.slice(0, aliasesMax))
      for (const record of addressesOf(zones, data as string, type)) answers.push({ ...record, name });
  if (aliases[0] && answers.length === 0 && !hasAddresses) return followAlias(zones, aliases[0], type, depth);
  if (answers.length === 0) return { rcode: rcodes.ok, ...negative };
  const additionals = ["SRV", "MX"].includes(type) ? (found.additionals ?? []) : [];
  return {
    rcode: rcodes.ok,
    answers: recordSet(type === "CNAME" ? answers.slice(0, 1) : answers),
    additionals,
  };
}

/** True for a query about a single-label host name, as opposed to one about a top-level domain. */
export function isShortName(name: string, type: string): boolean {
  return !name.includes(".") && !["SOA", "NS", "DS", "DNSKEY"].includes(type);
}

/** Clients ask for the bare name of a service if they have no search list, or if the full name has no record of the type. */
function resolveShortName(
  { cluster, scope = openScope }: Zones,
  name: string,
  type: string,
): Resolution | null {
  const fullName = `${name}.${serviceDomain}`;
  const found =
    fullName === machinesDomain
      ? "missing"
      : name.includes(".")
        ? cluster.aliasLookup(name, scope)
        : cluster.lookup(fullName, scope);
  if (typeof found !== "object") return null;
  const answers = found.records
    .filter((record) => record.type === type)
    .map((record) => ({ ...record, name }));
  return { rcode: rcodes.ok, answers: recordSet(answers) };
}

function followAlias(zones: Zones, alias: DnsRecord, type: string, depth: number): Resolution {
  const target = alias.data as string;
  const rest = resolve(zones, target, type, depth + 1);
  if (!rest) return { rcode: rcodes.ok, answers: [alias], external: target };
  return rest.rcode === rcodes.serverFailure ? rest : { ...rest, answers: [alias, ...(rest.answers ?? [])] };
}

/** The addresses that a name in one of the zones has itself, without following its aliases. */
function addressesOf(zones: Zones, name: string, type: string): DnsRecord[] {
  const found = zoneOf(zones, name)?.[1];
  return typeof found === "object" ? found.records.filter((record) => record.type === type) : [];
}

/** The records of a set are distinct and have one TTL (RFC 2181, section 5). */
function recordSet(records: readonly DnsRecord[]): DnsRecord[] {
  const ttl = records.reduce((least, record) => Math.min(least, record.ttl), Number.POSITIVE_INFINITY);
  return [...new Map(records.map((record) => [JSON.stringify(record.data), { ...record, ttl }])).values()];
}

/** The cluster's own names come first, so that SkyDNS keys cannot override them. */
function zoneOf({ cluster, skydns, networks, scope }: Zones, name: string): [apex: string, Lookup] | null {
  if (relativeName(name, serviceDomain) !== null) return [serviceDomain, cluster.lookup(name, scope)];
  const address = addressOfReverseName(name);
  if (address === null)
    return relativeName(name, skydns.domain) === null ? null : [skydns.domain, skydns.lookup(name)];
  const apex = name.slice(name.indexOf(".") + 1);
  const isOurs = [virtualRange, ...networks].some((network) => isWithin(address, network));
  const data = isOurs ? cluster.nameOfAddress(address, scope) : cluster.machineOfAddress(address);
  const own: DnsRecord | undefined = data ? { name, type: "PTR", ttl: shortTtl, data } : undefined;
  const { policy } = skydns;
  const pointer =
    isOurs || !policy || allowsPointer(name, address, policy) ? skydns.pointer(name) : undefined;
  const record = isOurs || policy ? (own ?? pointer) : (pointer ?? own);
  if (record) return [apex, { records: [record] }];
  return isOurs ? [apex, cluster.isLoaded ? "missing" : "unknown"] : null;
}
