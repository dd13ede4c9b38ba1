/** Trust anchors: the certificates of a CA file, or the host's trust store as Go's crypto/x509 finds it. */
import type { X509Certificate } from "node:crypto";
import { readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { join } from "node:path";
import { DEFAULT_CIPHERS, rootCertificates } from "node:tls";
import { pem } from "./x509.ts";

/** Only the first of these that can be read counts. */
const bundles = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/pki/tls/cacert.pem",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/etc/ssl/cert.pem",
];
const directories = ["/etc/ssl/certs", "/etc/pki/tls/certs"];

const purposes = { serverAuth: "1.3.6.1.5.5.7.3.1", clientAuth: "1.3.6.1.5.5.7.3.2" } as const;
type Purpose = keyof typeof purposes;
/** OpenSSL's trust settings for each purpose, `SEQUENCE { SEQUENCE { OID } }` in DER. Constants, so that a TLS start needs no ASN.1 library. */
const trustSettings: Readonly<Record<Purpose, string>> = {
  serverAuth: "300c300a06082b06010505070301",
  clientAuth: "300c300a06082b06010505070302",
};
const anyUsage = "2.5.29.37.0";

/** The ciphers at OpenSSL's security level 1, which like Go accepts RSA keys from 1024 bits and no SHA-1 signatures on certificates. */
export function likeGo(ciphers: string | null): string {
  return `${ciphers ?? DEFAULT_CIPHERS}:@SECLEVEL=1`;
}

/** The certificates of a PEM file. Other blocks and text between them are skipped. */
export function certificateBlocks(file: Buffer): string[] {
  const block = /-----BEGIN ((?:TRUSTED |X509 )?CERTIFICATE)-----[^-]+-----END \1-----/g;
  return file.toString("latin1").match(block) ?? [];
}

/** A host without any store, such as an empty container, gets the public CAs that are built into the executable. */
export function hostAuthorities(environment: NodeJS.ProcessEnv = process.env): string[] {
  const { SSL_CERT_FILE: file, SSL_CERT_DIR: path } = environment;
  const bundle = file || bundles.find((each) => orNull(() => statSync(each)) !== null);
  const listed = (path ? path.split(":") : directories).flatMap((directory) =>
    (orNull(() => readdirSync(directory)) ?? []).map((name) => join(directory, name)),
  );
  // Most entries are links to each other. Only regular files are listed: a pipe would block.
  const regular = listed.filter((each) => orNull(() => statSync(each).isFile()));
  const files = new Set(
    [bundle ?? [], regular].flat().flatMap((each) => orNull(() => realpathSync(each)) ?? []),
  );
  const found = [...files].flatMap((each) => orNull(() => certificateBlocks(readFileSync(each))) ?? []);
  // OpenSSL's TRUSTED CERTIFICATE blocks also list the CAs that a distribution distrusts; Go skips them.
  const plain = found.filter((block) => block.startsWith("-----BEGIN CERTIFICATE"));
  return plain.length > 0 || file || path ? [...new Set(plain)] : [...rootCertificates];
}

/** Changes when a CA is installed or removed, and is much cheaper than reading them. */
export function hostAuthoritiesStamp({ SSL_CERT_FILE: file, SSL_CERT_DIR: path }: NodeJS.ProcessEnv): string {
  const paths = [...(file ? [file] : bundles), ...(path ? path.split(":") : directories)];
  return paths.map((each) => orNull(() => statSync(each, { throwIfNoEntry: false })?.ctimeMs)).join();
}

/** A file that is missing or unreadable adds no CA, as in Go. */
function orNull<Value>(read: () => Value): Value | null {
  try {
    return read();
  } catch {
    return null;
  }
}

export function isSignedBy(certificate: X509Certificate, signer: X509Certificate): boolean {
  return certificate.checkIssued(signer) && certificate.verify(signer.publicKey);
}

/** True unless the extended key usage excludes the purpose. Node calls that extension `keyUsage`. */
export function allows({ keyUsage }: X509Certificate, purpose: Purpose): boolean {
  return keyUsage === undefined || keyUsage.includes(purposes[purpose]) || keyUsage.includes(anyUsage);
}

/**
 * The certificate with trust settings (openssl-x509(1), -addtrust) if Go would trust it for the purpose. OpenSSL then ends a chain at it
 * even if it is an intermediate CA, and does not apply its stricter rules for usages to it.
 */
export function asAnchor(certificate: X509Certificate, purpose: Purpose): string {
  if (!allows(certificate, purpose)) return certificate.toString();
  const trust = Buffer.from(trustSettings[purpose], "hex");
  return pem("TRUSTED CERTIFICATE", Buffer.concat([certificate.raw, trust]));
}

/**
 * The anchors of a port, and the time until which they stay the same. Node's TLS server drops the option allowPartialTrustChain, without
 * which OpenSSL does not check the dates of an intermediate CA that ends a chain. So only those that are valid now get trust settings.
 */
export function clientAnchors(
  authorities: readonly X509Certificate[],
  nowMs: number,
): { ca: string[]; untilMs: number } {
  let untilMs = Number.POSITIVE_INFINITY;
  const ca = authorities.map((each) => {
    const [from, to] = [Date.parse(each.validFrom), Date.parse(each.validTo)];
    untilMs = Math.min(untilMs, ...[from, to].filter((at) => at > nowMs));
    return from <= nowMs && nowMs < to ? asAnchor(each, "clientAuth") : each.toString();
  });
  return { ca, untilMs };
}
