/** The names that SkyDNS keys may claim in a secured cluster, where applications write those keys. */
import { isWithin } from "../../../../network/core/address.ts";
import { storeKey } from "../../../rollout/controller/core/records.ts";
import { isDomainName, relativeName } from "./records.ts";

export const defaultSkydnsDomain = "skydns.local";

/** It is outside /skydns/, where workers can read it and only admins can write it. */
export const allowedDomainsKey: string = storeKey("skydns-domains");
const domainsMax = 64;

export interface SkydnsPolicy {
  /** Domains and reverse zones that an admin has allowed, with their subdomains. */
  readonly allowedDomains: readonly string[];
  /** Replicas append these to the names that they look up. */
  readonly searchDomains: readonly string[];
}

/** Not delegated in the public DNS: RFC 6761, RFC 6762 with its appendix G, and RFC 8375. */
const privateSuffixes = [
  "local",
  "internal",
  "test",
  "lan",
  "home",
  "corp",
  "intranet",
  "private",
  "home.arpa",
];
/** Cloud providers serve these, including the name of a metadata service. */
const providerDomains = ["google.internal", "ec2.internal", "compute.internal"];
/** RFC 1918, RFC 6598 and RFC 4193. */
const privateNetworks = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7"];

/** The valid names in a list that is separated by spaces or commas. */
export function domainsOf(text: string): string[] {
  const names = text.toLowerCase().split(/[\s,]+/, domainsMax);
  return names.map((name) => name.replace(/\.$/, "")).filter(isDomainName);
}

/** Why /skydns/config may not set this domain, or null. */
export function domainProblem(
  domain: string,
  { allowedDomains, searchDomains }: SkydnsPolicy,
): string | null {
  if ([defaultSkydnsDomain, ...allowedDomains].some((parent) => isUnder(domain, parent))) return null;
  const remedy = `if it is yours, allow it with agent put ${allowedDomainsKey} ${[...allowedDomains, domain].join()}`;
  if (!privateSuffixes.some((suffix) => domain.endsWith(`.${suffix}`)))
    return `the domain ${domain} is not below a private top-level domain; ${remedy}`;
  const taken = [...searchDomains, ...providerDomains].find(
    (other) => isUnder(domain, other) || isUnder(other, domain),
  );
  return taken === undefined
    ? null
    : `the domain ${domain} overlaps ${taken}, which the host's resolvers serve; ${remedy}`;
}

/** Whether a key may set the PTR record `name` of this address. */
export function allowsPointer(name: string, address: string, { allowedDomains }: SkydnsPolicy): boolean {
  return (
    privateNetworks.some((network) => isWithin(address, network)) ||
    allowedDomains.some((zone) => isUnder(name, zone))
  );
}

function isUnder(name: string, domain: string): boolean {
  return relativeName(name, domain) !== null;
}
