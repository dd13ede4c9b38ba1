/** Whether a certificate that the authorities signed may come in, by what the port's flags say of it (etcd.md 17.8). */

import type { X509Certificate } from "node:crypto";
import { lookup, reverse } from "node:dns/promises";
import { isIP } from "node:net";
import { unmapped } from "../../base/address-text.ts";
import { plainSerial } from "./revocation-list.ts";
import { isSignedBy } from "./trust.ts";

export interface Admission {
  readonly allowedNames: readonly string[];
  readonly allowedHosts: readonly string[];
}

/** Why not, or null. */
export function refusalOf(certificate: X509Certificate, allowed: Admission): string | null {
  const { allowedNames, allowedHosts } = allowed;
  const name = commonName(certificate);
  if (allowedNames.length > 0 && !allowedNames.includes(name)) return `common name "${name}" is not allowed`;
  if (allowedHosts.length > 0 && !allowedHosts.some((host) => isFor(certificate, host)))
    return `the certificate is not valid for ${allowedHosts.join(" or ")}`;
  return null;
}

/** What a revocation list is held against. */
export interface Revocation {
  /** Serial numbers, as `plainSerial` writes them. */
  readonly revoked: ReadonlySet<string>;
  /** Certificates of those who may have signed. */
  readonly authorities: readonly X509Certificate[];
}

/** Longer chains are nobody's; authorities that have signed each other would have no end. */
const signersMax = 10;

/**
 * Why not, or null: neither the certificate nor one that signed it may be revoked. The signers that a client sends along are not always
 * shown to us (not by node 24.21, see nodejs/node#65579, and never for a resumed session); one that is not among the authorities
 * either might be revoked, so the client is refused.
 */
export function revocationOf(
  certificate: X509Certificate,
  { revoked, authorities }: Revocation,
): string | null {
  if (revoked.size === 0) return null;
  let each = certificate;
  for (let signers = 0; signers <= signersMax; signers++) {
    const serial = plainSerial(each.serialNumber);
    if (revoked.has(serial)) return `certificate ${serial} was revoked`;
    if (isSignedBy(each, each)) return null;
    const signer = each.issuerCertificate ?? authorities.find((one) => isSignedBy(each, one));
    // An intermediate CA in the file of trusted ones may be the end of the chain.
    if (signer === undefined && authorities.some(({ raw }) => raw.equals(each.raw))) return null;
    if (signer === undefined) break;
    each = signer;
  }
  const issuer = each.issuer.replaceAll("\n", ", ");
  return `cannot check the revocation status of ${issuer}; add its certificate to the trusted CA file`;
}

/** Empty if it has none. */
export function commonName(certificate: X509Certificate): string {
  const name: string | string[] | undefined = certificate.toLegacyObject().subject?.CN;
  return (Array.isArray(name) ? name.at(-1) : name) ?? "";
}

/** Names in the certificate's subject do not count, as in Go. */
function isFor(certificate: X509Certificate, host: string): boolean {
  if (isIP(host) !== 0) return certificate.checkIP(host) !== undefined;
  return certificate.checkHost(host, { subject: "never" }) !== undefined;
}

/**
 * Whether the certificate is for the address that it comes from. One that names no host may come from anywhere; a name counts
 * if it resolves to the address, and a wildcard if the address resolves to a name that it covers.
 */
export async function comesFrom(certificate: X509Certificate, address: string): Promise<boolean> {
  const names = certificate.subjectAltName?.split(", ") ?? [];
  const hosts = names.flatMap((name) => (name.startsWith("DNS:") ? [name.slice(4)] : []));
  const hasAddresses = names.some((name) => name.startsWith("IP Address:"));
  if (hosts.length === 0 && !hasAddresses) return true;
  const plain = unmapped(address);
  if (hasAddresses && isFor(certificate, plain)) return true;
  const none = (): never[] => [];
  if (hosts.some((host) => host.startsWith("*."))) {
    const known = await reverse(plain).catch(none);
    if (known.some((host) => isFor(certificate, host))) return true;
  }
  for (const host of hosts) {
    if (host.startsWith("*.")) continue;
    const found = await lookup(host, { all: true }).catch(none);
    if (found.some((each) => each.address === plain)) return true;
  }
  return false;
}
