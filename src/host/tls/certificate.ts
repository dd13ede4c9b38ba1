/** Creates X.509 certificates (RFC 5280) with ECDSA P-256 keys, for --auto-tls and for tests. */
import { createHash, generateKeyPairSync, type KeyObject, randomBytes, sign } from "node:crypto";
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
  readonly issuer?: Certificate;
}

export interface Certificate {
  readonly certificatePem: string;
  readonly keyPem: string;
  readonly key: KeyObject;
  readonly serial: bigint;
  /** The subject name in DER. */
  readonly subject: Buffer;
  /** The subject key identifier. */
  readonly keyId: Buffer;
}

const ecdsaWithSha256 = "1.2.840.10045.4.3.2";
const attributeTypes = { organization: "2.5.4.10", commonName: "2.5.4.3" } as const;

export function makeCertificate(options: CertificateOptions): Certificate {
  const x509 = loadX509();
  const { AsnConvert } = x509;
  const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  // The leading 1 keeps the DER integer positive and minimal.
  const serial = Buffer.concat([Buffer.of(1), randomBytes(15)]);
  const subject = subjectOf(options);
  const spki = publicKey.export({ type: "spki", format: "der" });
  const keyId = createHash("sha1").update(spki).digest();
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
  const signature = sign("sha256", encode(tbsCertificate), issuer?.key ?? privateKey);
  const signatureValue = new Uint8Array(signature).buffer;
  const certificate = new x509.Certificate({ tbsCertificate, signatureAlgorithm, signatureValue });
  return {
    certificatePem: pem("CERTIFICATE", encode(certificate)),
    keyPem: privateKey.export({ type: "pkcs8", format: "pem" }).toString(),
    key: privateKey,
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
  if (!isAuthority)
    add(x509.id_ce_extKeyUsage, new x509.ExtendedKeyUsage([x509.id_kp_serverAuth, x509.id_kp_clientAuth]));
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
