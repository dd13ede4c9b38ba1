/**
 * A second verification of a client certificate that OpenSSL rejected, by the rules of Go's crypto/x509. Go ignores the key usage bits and the
 * Netscape type of a leaf, honours anyExtendedKeyUsage, and trusts a leaf that is itself in the CA file. This verifier evaluates no name
 * constraints, so it accepts no chain that has them.
 */
import type { X509Certificate } from "node:crypto";
import { allows, isSignedBy } from "./trust.ts";
import { loadX509 } from "./x509.ts";

/** Certificates in a chain, the leaf included. */
export const chainMax = 10;
const loggedNameMax = 256;
const rsaBitsMin = 1024;
const strongSignature = /sha(256|384|512)|ed25519/i;

/** Key usage, subject alternative name, basic constraints and extended key usage. */
const understood: ReadonlySet<string> = new Set(["2.5.29.15", "2.5.29.17", "2.5.29.19", "2.5.29.37"]);
/** Bounds the parsing time that an unauthenticated client can cause. A usual certificate has about 100 nodes. */
const untrusted = { berOptions: { maxNodes: 1_000, parseEmbedded: false } };

/** Why the client is not trusted, or null. `sent` are the certificates that came with the leaf. */
export function clientChainProblem(
  leaf: X509Certificate,
  known: { readonly sent: readonly X509Certificate[]; readonly authorities: readonly X509Certificate[] },
  nowMs: number,
): string | null {
  let each = leaf;
  for (let depth = 0; depth < chainMax; depth++) {
    const name = nameOf(each.subject);
    const problem = problemOf(each, depth, nowMs);
    if (problem !== null) return `certificate ${name} ${problem}`;
    if (known.authorities.some(({ raw }) => raw.equals(each.raw))) return null;
    const signers = [...known.authorities, ...known.sent].filter(
      (signer) => !signer.raw.equals(each.raw) && isSignedBy(each, signer),
    );
    const signer = signers.find((one) => problemOf(one, depth + 1, nowMs) === null) ?? signers[0];
    if (signer === undefined && each.issuer === each.subject)
      return `self-signed certificate ${name} is not trusted; add it to the trusted CA file`;
    if (signer === undefined)
      return `certificate ${name} is signed by unknown authority ${nameOf(each.issuer)}; add that CA to the trusted CA file`;
    const algorithm = each.signatureAlgorithm ?? "an unknown algorithm";
    if (!strongSignature.test(algorithm))
      return `certificate ${name} is signed with ${algorithm}; reissue it with SHA-256`;
    each = signer;
  }
  return `the certificate chain is longer than ${chainMax} certificates`;
}

function nameOf(distinguished: string | undefined): string {
  return JSON.stringify((distinguished ?? "").slice(0, loggedNameMax).replaceAll("\n", ", "));
}

/** Null unless the key is too short to be safe. */
export function shortKeyProblem({ publicKey }: X509Certificate): string | null {
  const bits = publicKey.asymmetricKeyDetails?.modulusLength ?? rsaBitsMin;
  return bits < rsaBitsMin
    ? `has a key of ${bits} bits, and at least ${rsaBitsMin} are required; reissue it with a longer key`
    : null;
}

/** `depth` is 0 for the leaf. */
function problemOf(certificate: X509Certificate, depth: number, nowMs: number): string | null {
  if (!(nowMs <= Date.parse(certificate.validTo))) return `has expired (${certificate.validTo})`;
  if (!(nowMs >= Date.parse(certificate.validFrom))) return `is not valid yet (${certificate.validFrom})`;
  if (!allows(certificate, "clientAuth"))
    return "has an extended key usage without clientAuth; reissue it with clientAuth";
  if (depth > 0 && !certificate.ca) return "is not a CA, but has signed another certificate";
  return extensionProblem(certificate, depth) ?? shortKeyProblem(certificate);
}

function extensionProblem({ raw }: X509Certificate, depth: number): string | null {
  const x509 = loadX509();
  const { extensions = [] } = x509.AsnConvert.parse(raw, x509.Certificate, untrusted).tbsCertificate;
  for (const { extnID, critical, extnValue } of extensions) {
    if (extnID === x509.id_ce_nameConstraints) return "has name constraints, and OpenSSL rejects the chain";
    if (critical && !understood.has(extnID)) return "has an unsupported critical extension";
    if (extnID !== x509.id_ce_basicConstraints) continue;
    const { pathLenConstraint } = x509.AsnConvert.parse(extnValue, x509.BasicConstraints, untrusted);
    if (pathLenConstraint !== undefined && depth - 1 > pathLenConstraint)
      return "allows fewer intermediate CAs than the chain has";
  }
  return null;
}
