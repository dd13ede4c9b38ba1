/** The cluster's CA: creating and rotating it, protecting its key, and issuing certificates. */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  verify,
  X509Certificate,
} from "node:crypto";
import { utf8 } from "../../../base/bytes.ts";
import { openEnvelope, sealEnvelope } from "../../../host/envelope.ts";
import { type Issuer, issuerOf, signCertificate } from "../../../host/tls/certificate.ts";
import { isSignedBy } from "../../../host/tls/trust.ts";
import { TrustError } from "../core/errors.ts";
import {
  certificateLifetimeMs,
  type Identity,
  identityOf,
  subjectOf,
  workerServerName,
} from "../core/identity.ts";
import type { JoinRequest } from "../core/join.ts";
import type { AuthorityRecord } from "../core/records.ts";

const authorityLifetimeMs = 20 * 365 * 86_400_000;
/** Certificates are valid from a little before they are issued, for hosts whose clocks are behind. */
const backdateMs = 5 * 60_000;
const clusterKeyPrefix = "argosykey1_";

export const randomHex = (bytes: number): string => randomBytes(bytes).toString("hex");
export const sha256 = (data: string | Uint8Array): string => createHash("sha256").update(data).digest("hex");

/** SHA-256 of the certificate's public key. */
export function pinOf(certificate: string): string {
  return sha256(new X509Certificate(certificate).publicKey.export({ type: "spki", format: "der" }));
}

export function expiryOf(certificate: string): number {
  return Date.parse(new X509Certificate(certificate).validTo);
}

export function newKeyPair(): { readonly privateKey: string; readonly publicKey: string } {
  return generateKeyPairSync("ec", {
    namedCurve: "P-256",
    publicKeyEncoding: { type: "spki", format: "pem" },
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
  });
}

/** The cluster key is handled in the form in which `agent recovery-key` prints it. */
export function newClusterKey(): string {
  return clusterKeyPrefix + randomHex(32);
}

/** Finds the key in the text of a file. Throws TrustError. */
export function parseClusterKey(text: string): string {
  const key = text.replace(/[\s"'`\u200b\u2018-\u201f]/g, "").toLowerCase();
  if (new RegExp(`^${clusterKeyPrefix}[0-9a-f]{64}$`).test(key)) return key;
  const form = `${clusterKeyPrefix} followed by 64 hexadecimal digits`;
  throw new TrustError(
    "trust.invalid",
    `this is not a recovery key (${form}); use the output of agent recovery-key`,
  );
}

/** A new CA. With `current` it is a rotation: the current CA signs the new one, so that whoever trusts it accepts both. */
export function newAuthority(clusterKey: string, now: number, current?: AuthorityRecord): AuthorityRecord {
  const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const options = {
    commonName: `Argosy CA ${randomHex(8)}`,
    isAuthority: true,
    notBefore: new Date(now - backdateMs),
    notAfter: new Date(now + authorityLifetimeMs),
  };
  const record = {
    format: 1,
    cluster: current?.cluster ?? randomHex(16),
    certificate: signCertificate(options, publicKey, privateKey).certificatePem,
    sealedKey: seal(privateKey.export({ type: "pkcs8", format: "der" }), keyBytes(clusterKey)),
  } as const;
  if (current === undefined) return record;
  const issuer = unsealIssuer(current, clusterKey);
  const cross = signCertificate({ ...options, issuer }, publicKey, issuer.key).certificatePem;
  return { ...current, ...record, previous: { certificate: current.certificate, cross } };
}

export function trustedCertificates({ certificate, previous }: AuthorityRecord): string[] {
  return previous ? [certificate, previous.certificate] : [certificate];
}

export function trustedPins(authority: AuthorityRecord): string[] {
  return trustedCertificates(authority).map(pinOf);
}

export interface Order {
  readonly identity: Identity;
  /** The only part that the holder chooses. */
  readonly publicKey: string;
  /** Of a server. */
  readonly address?: string;
  readonly lifetimeMs?: number;
}

/** The certificate with its chain. Throws TrustError. */
export function issue(authority: AuthorityRecord, clusterKey: string, order: Order, now: number): string {
  const { identity, address = "", lifetimeMs = certificateLifetimeMs } = order;
  const issuer = unsealIssuer(authority, clusterKey);
  const hosts = {
    server: [address, identity.name],
    worker: [workerServerName(identity.id)],
    credential: [],
    service: [],
  };
  const options = {
    ...subjectOf(identity),
    hosts: hosts[identity.kind],
    isClientOnly: hosts[identity.kind].length === 0,
    notBefore: new Date(now - backdateMs),
    notAfter: new Date(now + lifetimeMs),
    issuer,
  };
  const { certificatePem } = signCertificate(options, readPublicKey(order.publicKey), issuer.key);
  return certificatePem + (authority.previous?.cross ?? "");
}

const rejoinMessage = (publicKey: string): Buffer => Buffer.from(`argosy rejoin 1\n${publicKey}`);

/** Shows that the holder of `privateKey` asks for a certificate for `publicKey`. TLS cannot show that once a certificate has expired. */
export function signRejoin(publicKey: string, privateKey: string): string {
  return sign("sha256", rejoinMessage(publicKey), privateKey).toString("base64");
}

/** The ID in the request's certificate, if a trusted CA issued that and its key signed the request. */
export function rejoiningHostId(
  authority: AuthorityRecord,
  { certificate, signature = "", publicKey }: Pick<JoinRequest, "certificate" | "signature" | "publicKey">,
): string | null {
  if (certificate === undefined) return null;
  try {
    const presented = new X509Certificate(certificate);
    const isProven =
      trustedCertificates(authority).some((ca) => isSignedBy(presented, new X509Certificate(ca))) &&
      verify("sha256", rejoinMessage(publicKey), presented.publicKey, Buffer.from(signature, "base64"));
    return (isProven && identityOf(presented.subject)?.id) || null;
  } catch (cause) {
    throw new TrustError(
      "trust.invalid",
      'the request field "certificate" must be a certificate in PEM format',
      cause,
    );
  }
}

function readPublicKey(text: string): KeyObject {
  const invalid = (cause?: unknown): TrustError =>
    new TrustError("trust.invalid", "the public key must be an ECDSA P-256 key in PEM format", cause);
  let key: KeyObject;
  try {
    key = createPublicKey(text);
    // The point at infinity can be parsed, but not exported into a certificate.
    key.export({ type: "spki", format: "der" });
  } catch (cause) {
    throw invalid(cause);
  }
  if (key.asymmetricKeyDetails?.namedCurve !== "prime256v1") throw invalid();
  return key;
}

const keyBytes = (clusterKey: string): Buffer =>
  Buffer.from(clusterKey.slice(clusterKeyPrefix.length), "hex");

/** An envelope in base64. */
export function seal(plain: Uint8Array, key: Uint8Array): string {
  return sealEnvelope(key, plain).toString("base64");
}

/** Throws TrustError if `key` is not the one that sealed the text. */
export function unseal(sealed: string, key: Uint8Array): Buffer {
  const plain = openEnvelope(key, Buffer.from(sealed, "base64"));
  if (plain !== null) return plain;
  const advice = "use the key that agent recovery-key printed on that cluster when the snapshot was saved";
  throw new TrustError(
    "trust.rejected",
    `the recovery key does not decrypt this cluster's CA key; ${advice}`,
  );
}

/** Throws TrustError if the cluster key is not the one that sealed the CA's key. */
export function unsealIssuer({ certificate, sealedKey }: AuthorityRecord, clusterKey: string): Issuer {
  const key = unseal(sealedKey, keyBytes(clusterKey));
  return issuerOf(certificate, createPrivateKey({ key, type: "pkcs8", format: "der" }));
}

/** The same CA under the cluster key `to`. Throws TrustError. */
export function withClusterKey(authority: AuthorityRecord, from: string, to: string): AuthorityRecord {
  const sealedKey = seal(unseal(authority.sealedKey, keyBytes(from)), keyBytes(to));
  return { ...authority, sealedKey, previousKey: seal(utf8.encode(from), keyBytes(to)) };
}

/** Decrypts `AuthorityRecord.previousKey`. Throws TrustError. */
export function previousClusterKey(sealed: string, clusterKey: string): string {
  return utf8.decode(unseal(sealed, keyBytes(clusterKey)));
}
