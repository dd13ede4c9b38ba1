/** The records and lookup results that the zones share. Names are in lower case, without the final dot. */
import { addressBytes, addressText, familyOf } from "../../../../network/core/address.ts";

export type DnsRecord = { readonly name: string; readonly ttl: number } & (
  | { readonly type: "A" | "AAAA" | "CNAME" | "PTR" | "NS"; readonly data: string }
  | { readonly type: "TXT"; readonly data: string }
  | { readonly type: "MX"; readonly data: { preference: number; exchange: string } }
  | {
      readonly type: "SRV";
      readonly data: { priority: number; weight: number; port: number; target: string };
    }
  | { readonly type: "SOA"; readonly data: { mname: string; rname: string; serial: number; minimum: number } }
);

/** The records of one name. A zone may include types that were not requested. */
export interface Found {
  readonly records: readonly DnsRecord[];
  readonly additionals?: readonly DnsRecord[];
}

/** `unknown`: the data has not been loaded yet. */
export type Lookup = Found | "missing" | "unknown";

/** For records that change with a health check, and for negative responses. */
export const shortTtl = 2;
/** For virtual IPs and machines. */
export const stableTtl = 30;

export function addressRecord(name: string, data: string, ttl: number): DnsRecord {
  return { name, type: familyOf(data) === "ipv4" ? "A" : "AAAA", ttl, data };
}

export function soaRecord(name: string): DnsRecord {
  const data = { mname: name, rname: `hostmaster.${name}`, serial: 1, minimum: shortTtl };
  return { name, type: "SOA", ttl: shortTtl, data };
}

/** The part of `name` before `domain`: empty for the domain itself, and null for a name outside it. */
export function relativeName(name: string, domain: string): string | null {
  if (name === domain) return "";
  return name.endsWith(`.${domain}`) ? name.slice(0, -domain.length - 1) : null;
}

export function isDomainName(name: string): boolean {
  return name.length <= 253 && name.split(".").every((label) => /^[\w-]{1,63}$/.test(label));
}

export function canonicalAddress(text: string): string | null {
  const bytes = addressBytes(text);
  return bytes && addressText(bytes);
}

/** The address that a name under in-addr.arpa or ip6.arpa stands for, or null. */
export function addressOfReverseName(name: string): string | null {
  const labels = name.split(".").reverse().slice(2);
  if (/^(\d{1,3}\.){4}in-addr\.arpa$/.test(name)) return canonicalAddress(labels.join("."));
  if (!/^([\da-f]\.){32}ip6\.arpa$/.test(name)) return null;
  return canonicalAddress(labels.join("").replace(/.{4}(?!$)/g, "$&:"));
}
