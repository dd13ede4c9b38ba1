/** The keys under /skydns/, in SkyDNS's format: /skydns/local/skydns/db/1 holds a JSON record for 1.db.skydns.local. */

import { isObject, limitedJsonOrNull } from "../../../../base/json.ts";
import { skydnsPrefix } from "../../../../network/core/skydns-prefix.ts";
import {
  addressRecord,
  canonicalAddress,
  type DnsRecord,
  isDomainName,
  type Lookup,
  relativeName,
} from "./records.ts";
import { defaultSkydnsDomain, domainProblem, type SkydnsPolicy } from "./skydns-policy.ts";

export const skydnsLimits = { keys: 20_000, valueBytes: 2048, recordsPerName: 500 } as const;

/** A watch does not report how long a lease has left, so keys that expire get this TTL at most. */
const leasedTtl = 10;
const configKey = `${skydnsPrefix}config`;

export interface SkydnsKey {
  readonly key: string;
  readonly value: string;
  readonly isLeased: boolean;
}

interface Entry {
  readonly name: string;
  /** An address or a domain name. Empty in a record that has only text. */
  readonly host: string;
  readonly isAddress: boolean;
  readonly port: number;
  readonly priority: number;
  readonly weight: number;
  readonly text: string;
  readonly isMail: boolean;
  readonly targetStrip: number;
  /** 0 means the configured default. */
  readonly ttl: number;
  readonly isLeased: boolean;
}

/** One label. `entries` is by key, because keys that differ only in case have the same name. */
class Label {
  readonly children = new Map<string, Label>();
  readonly entries = new Map<string, Entry>();
}

export class SkydnsZone {
  /** False until the keys have been read from the store or from the saved state. */
  isLoaded = false;
  readonly #root = new Label();
  readonly #keys = new Map<string, SkydnsKey>();
  #policy: SkydnsPolicy | null = null;
  #configuredDomain = defaultSkydnsDomain;
  #domainProblem: string | null = null;
  #ttl = 3600;

  get domain(): string {
    return this.#domainProblem === null ? this.#configuredDomain : defaultSkydnsDomain;
  }

  /** Why the domain in /skydns/config is not served, or null. */
  get domainProblem(): string | null {
    return this.#domainProblem;
  }

  /** Null if the keys may claim any name. */
  get policy(): SkydnsPolicy | null {
    return this.#policy;
  }

  set policy(policy: SkydnsPolicy | null) {
    this.#policy = policy;
    this.#domainProblem = policy && domainProblem(this.#configuredDomain, policy);
  }

  get keys(): SkydnsKey[] {
    return [...this.#keys.values()];
  }

  /** Returns why the key is ignored, or null. */
  set(pair: SkydnsKey): string | null {
    const { key, value } = pair;
    this.delete(key);
    if (Buffer.byteLength(value) > skydnsLimits.valueBytes)
      return `the value is longer than ${skydnsLimits.valueBytes} bytes`;
    const fields = fieldsOf(value);
    if (!fields) return "the value is not a JSON object";
    const problem = key === configKey ? this.#configure(fields) : this.#add(pair, fields);
    if (problem === null) this.#keys.set(key, pair);
    return problem;
  }

  delete(key: string): void {
    if (!this.#keys.delete(key)) return;
    if (key === configKey) this.#configure({});
    else remove(this.#root, labelsOfKey(key), key);
  }

  /** Finds the keys at and below the name. The labels `*` and `any` match every label. */
  lookup(name: string): Lookup {
    if (!this.isLoaded) return "unknown";
    const entries: Entry[] = [];
    collect(this.#root, name.split(".").reverse(), 0, entries);
    if (entries.length === 0) return name === this.domain ? { records: [] } : "missing";
    const hosts = entries.filter(({ host }) => host !== "");
    // With targetstrip, a target can be a parent of the domain, and a resolver might cache its address.
    const addresses = hosts.filter(
      (entry) => entry.isAddress && (!this.#policy || relativeName(targetOf(entry), this.domain) !== null),
    );
    const weights = Map.groupBy(hosts, ({ priority }) => priority);
    const totals = new Map(
      [...weights].map(([at, group]) => [at, group.reduce((sum, e) => sum + e.weight, 0)]),
    );
    return {
      records: entries.flatMap((entry) => this.#recordsOf(name, entry, totals.get(entry.priority) ?? 1)),
      additionals: addresses.map((entry) => addressRecord(targetOf(entry), entry.host, this.#ttlOf(entry))),
    };
  }

  /** The PTR record of a full reverse name, from a key under /skydns/arpa/. */
  pointer(name: string): DnsRecord | undefined {
    let label: Label | undefined = this.#root;
    for (const part of name.split(".").reverse()) label = label?.children.get(part);
    const entry = [...(label?.entries.values() ?? [])].find(({ host, isAddress }) => host && !isAddress);
    return entry && { name, type: "PTR", ttl: this.#ttlOf(entry), data: entry.host };
  }

  #recordsOf(name: string, entry: Entry, totalWeight: number): DnsRecord[] {
    const { host, port, priority, text } = entry;
    const [ttl, target] = [this.#ttlOf(entry), targetOf(entry)];
    const records: DnsRecord[] = text === "" ? [] : [{ name, type: "TXT", ttl, data: text }];
    if (host === "") return records;
    const weight = Math.floor((100 * entry.weight) / totalWeight);
    records.push(entry.isAddress ? addressRecord(name, host, ttl) : { name, type: "CNAME", ttl, data: host });
    records.push({ name, type: "SRV", ttl, data: { priority, weight, port, target } });
    if (entry.isMail)
      records.push({ name, type: "MX", ttl, data: { preference: priority, exchange: target } });
    if (name === this.domain && relativeName(entry.name, `ns.dns.${name}`) !== null)
      records.push({ name, type: "NS", ttl, data: target });
    return records;
  }

  #ttlOf({ ttl, isLeased }: Entry): number {
    return Math.min(ttl || this.#ttl, isLeased ? leasedTtl : Number.POSITIVE_INFINITY);
  }

  #configure(fields: Record<string, unknown>): string | null {
    const domain = nameOf(fields.domain) || defaultSkydnsDomain;
    if (!isDomainName(domain) || domain.length > 200) return "domain is not a valid domain name";
    this.#configuredDomain = domain;
    this.#domainProblem = this.#policy && domainProblem(domain, this.#policy);
    this.#ttl = integerOf(fields.ttl, 2 ** 31) || 3600;
    return null;
  }

  #add({ key, isLeased }: SkydnsKey, fields: Record<string, unknown>): string | null {
    if (this.#keys.size >= skydnsLimits.keys) return `there are more than ${skydnsLimits.keys} keys`;
    const labels = labelsOfKey(key);
    const name = labels.toReversed().join(".");
    if (name.length > 253 || !labels.every((label) => /^[!-~]{1,63}$/.test(label)))
      return "the key is not a valid domain name";
    const address = canonicalAddress(nameOf(fields.host));
    const host = address ?? nameOf(fields.host);
    const text = typeof fields.text === "string" ? fields.text : "";
    if (host === "" ? text === "" : !address && !isDomainName(host))
      return "host must be an IP address or a domain name";
    let label = this.#root;
    for (const part of labels) {
      if (!label.children.has(part)) label.children.set(part, new Label());
      label = label.children.get(part)!;
    }
    label.entries.set(key, {
      name,
      host,
      isAddress: address !== null,
      port: integerOf(fields.port, 2 ** 16),
      priority: integerOf(fields.priority, 2 ** 16) || 10,
      weight: integerOf(fields.weight, 2 ** 16) || 100,
      text,
      isMail: fields.mail === true,
      targetStrip: Math.min(labels.length - 1, integerOf(fields.targetstrip, 128)),
      ttl: integerOf(fields.ttl, 2 ** 31),
      isLeased,
    });
    return null;
  }
}

function collect(label: Label, path: readonly string[], depth: number, found: Entry[]): void {
  const part = path[depth];
  if (part === undefined)
    found.push(...[...label.entries.values()].slice(0, skydnsLimits.recordsPerName - found.length));
  const isWildcard = part === undefined || part === "*" || part === "any";
  for (const child of isWildcard ? label.children.values() : [label.children.get(part)]) {
    if (found.length >= skydnsLimits.recordsPerName) return;
    if (child) collect(child, path, depth + 1, found);
  }
}

/** Also removes the labels that become empty. */
function remove(label: Label, [part, ...rest]: readonly string[], key: string): void {
  if (part === undefined) return void label.entries.delete(key);
  const child = label.children.get(part)!;
  remove(child, rest, key);
  if (child.children.size + child.entries.size === 0) label.children.delete(part);
}

/** The last part of a key may contain dots, as in the keys that Registrator writes. */
function labelsOfKey(key: string): string[] {
  const parts = key.slice(skydnsPrefix.length).toLowerCase().split("/");
  return parts.flatMap((part) => part.split(".").reverse());
}

function targetOf({ name, host, isAddress, targetStrip }: Entry): string {
  return isAddress ? name.split(".").slice(targetStrip).join(".") : host;
}

/** Like Go's JSON decoder, ignores the case of field names. */
function fieldsOf(text: string): Record<string, unknown> | null {
  const value: unknown = limitedJsonOrNull(text);
  if (!isObject(value)) return null;
  return Object.fromEntries(Object.entries(value).map(([name, field]) => [name.toLowerCase(), field]));
}

function nameOf(value: unknown): string {
  return typeof value === "string" ? value.toLowerCase().replace(/\.$/, "") : "";
}

function integerOf(value: unknown, limit: number): number {
  return typeof value === "number" && Number.isInteger(value) && value > 0 && value < limit ? value : 0;
}
