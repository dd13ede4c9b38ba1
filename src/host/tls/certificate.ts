/** Creates X.509 certificates (RFC 5280) with ECDSA P-256 keys, for a secured cluster's CA, --auto-tls and tests. */
import {
  createHash,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from "node:crypto";
import { isIP } from "node:net";
import { loadX509, pem, type X509 } from "./x509.ts";

export interface CertificateOptions {
  readonly commonName?: string;
  readonly organization?: string;
  /** Subject alternative names: DNS names and IP addresses. */
  readonly hosts?: readonly string[];
  readonly notBefore: Date;
  readonly notAfter: Date;
  readonly isAuthority?: boolean;
  /** The signing CA. Without it the certificate is self-signed. */
  readonly issuer?: Issuer;
  /** Leaves out the serverAuth usage. */
  readonly isClientOnly?: boolean;
}

export interface Certificate extends Issuer {
  readonly certificatePem: string;
  readonly keyPem: string;
  readonly serial: bigint;
}

export interface Issuer {
  readonly key: KeyObject;
  /** The subject name in DER. */
  readonly subject: Buffer;
  /** The subject key identifier. */
  readonly keyId: Buffer;
}

const ecdsaWithSha256 = "1.2.840.10045.4.3.2";
const attributeTypes = { organization: "2.5.4.10", commonName: "2.5.4.3" } as const;

/** With a new key. */
export function makeCertificate(options: CertificateOptions): Certificate {
  const { privateKey: key, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const keyPem = key.export({ type: "pkcs8", format: "pem" }).toString();
  return { ...signCertificate(options, publicKey, options.issuer?.key ?? key), key, keyPem };
}

/** The CA of a certificate that this module created. */
export function issuerOf(certificatePem: string, key: KeyObject): Issuer {
  const { AsnConvert, Certificate } = loadX509();
  const { raw, publicKey } = new X509Certificate(certificatePem);
  const { subject } = AsnConvert.parse(raw, Certificate).tbsCertificate;
  return { key, subject: Buffer.from(AsnConvert.serialize(subject)), keyId: keyIdOf(publicKey) };
}

function keyIdOf(publicKey: KeyObject): Buffer {
  return createHash("sha1")
    .update(publicKey.export({ type: "spki", format: "der" }))
    .digest();
}

export function signCertificate(
  options: CertificateOptions,
  publicKey: KeyObject,
  signingKey: KeyObject,
): Omit<Certificate, "key" | "keyPem"> {
  const x509 = loadX509();
  const { AsnConvert } = x509;
  // The leading 1 keeps the DER integer positive and minimal.
  const serial = Buffer.concat([Buffer.of(1), randomBytes(15)]);
  const subject = subjectOf(options);
  const spki = publicKey.export({ type: "spki", format: "der" });
  const keyId = keyIdOf(publicKey);
  const { issuer } = options;
  const signatureAlgorithm = new x509.AlgorithmIdentifier({ algorithm: ecdsaWithSha256 });
  const tbsCertificate = new x509.TBSCertificate({
    version: x509.Version.v3,
    serialNumber: new Uint8Array(serial).buffer,
    signature: signatureAlgorithm,
    issuer: issuer ? AsnConvert.parse(issuer.subject, x509.Name) : subject,
    validity: new x509.Validity(options),
    subject,
    subjectPublicKeyInfo: AsnConvert.parse(spki, x509.SubjectPublicKeyInfo),
    extensions: new x509.Extensions(extensionsOf(options, keyId)),
  });
  const encode = (value: object): Buffer => Buffer.from(AsnConvert.serialize(value));
  const signature = sign("sha256", encode(tbsCertificate), signingKey);
  const signatureValue = new Uint8Array(signature).buffer;
  const certificate = new x509.Certificate({ tbsCertificate, signatureAlgorithm, signatureValue });
  return {
    certificatePem: pem("CERTIFICATE", encode(certificate)),
    serial: BigInt(`0x${serial.toString("hex")}`),
    subject: encode(subject),
    keyId,
  };
}

function subjectOf(options: CertificateOptions): X509.Name {
  const x509 = loadX509();
  const subject = new x509.Name();
  for (const attribute of ["organization", "commonName"] as const) {
    const utf8String = options[attribute];
    if (utf8String === undefined) continue;
    const value = new x509.AttributeValue({ utf8String });
    const pair = new x509.AttributeTypeAndValue({ type: attributeTypes[attribute], value });
    subject.push(new x509.RelativeDistinguishedName([pair]));
  }
  return subject;
}

function extensionsOf(options: CertificateOptions, keyId: Buffer): X509.Extension[] {
  const x509 = loadX509();
  const { isAuthority = false, hosts = [], issuer } = options;
  const extensions: X509.Extension[] = [];
  const add = (extnID: string, value: object, { critical = false } = {}): void => {
    const extnValue = new x509.OctetString(x509.AsnConvert.serialize(value));
    extensions.push(new x509.Extension({ extnID, critical, extnValue }));
  };
  const { keyCertSign, cRLSign, digitalSignature, keyEncipherment } = x509.KeyUsageFlags;
  const usage = isAuthority ? keyCertSign | cRLSign : digitalSignature | keyEncipherment;
  add(x509.id_ce_basicConstraints, new x509.BasicConstraints({ cA: isAuthority }), { critical: true });
  add(x509.id_ce_keyUsage, new x509.KeyUsage(usage), { critical: true });
  add(x509.id_ce_subjectKeyIdentifier, new x509.SubjectKeyIdentifier(keyId));
  if (issuer) {
    const keyIdentifier = new x509.KeyIdentifier(issuer.keyId);
    add(x509.id_ce_authorityKeyIdentifier, new x509.AuthorityKeyIdentifier({ keyIdentifier }));
  }
  const purposes = [...(options.isClientOnly ? [] : [x509.id_kp_serverAuth]), x509.id_kp_clientAuth];
  if (!isAuthority) add(x509.id_ce_extKeyUsage, new x509.ExtendedKeyUsage(purposes));
  if (hosts.length > 0) {
    const names = hosts.map((host) => new x509.GeneralName(generalName(host)));
    add(x509.id_ce_subjectAltName, new x509.SubjectAlternativeName(names));
  }
  return extensions;
}

function generalName(host: string): Partial<X509.GeneralName> {
  const family = isIP(host);
  if (family === 0) return { dNSName: host };
  // The library cannot read a dotted IPv4 suffix in an IPv6 address; URL rewrites it in hexadecimal.
  return { iPAddress: family === 4 ? host : new URL(`http://[${host}]`).hostname.slice(1, -1) };
}
