/** Keys, certificate requests and the private CA, all with ECDSA P-256. */
import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  randomBytes,
  randomInt,
  sign,
  X509Certificate,
} from "node:crypto";
import { calculateJwkThumbprint } from "jose";
import { issuerOf, makeCertificate } from "../../../../host/tls/certificate.ts";
import { loadX509 } from "../../../../host/tls/x509.ts";
import type { Pki } from "./ports.ts";
import { issuerName, readLeaf } from "./read-leaf.ts";

const dayMs = 86_400_000;
const lifetimeMs = { ca: 20 * 365 * dayMs, leaf: 90 * dayMs } as const;
/** For clients whose clock is behind. */
const backdateMs = 3_600_000;
const commonNameMax = 64;

function validity(wallMs: number, ms: number): { notBefore: Date; notAfter: Date } {
  const start = Math.floor(wallMs / 1000) * 1000;
  return { notBefore: new Date(start - backdateMs), notAfter: new Date(start + ms) };
}

export const pki: Pki = {
  newKey: () =>
    generateKeyPairSync("ec", { namedCurve: "P-256" })
      .privateKey.export({ type: "pkcs8", format: "pem" })
      .toString(),
  thumbprintOf: (key) => calculateJwkThumbprint(createPublicKey(key).export({ format: "jwk" })),
  newCa(wallMs) {
    // Clients find a root by its name, and may trust several clusters.
    const commonName = `Argosy private CA ${randomBytes(4).toString("hex")}`;
    const ca = makeCertificate({ commonName, isAuthority: true, ...validity(wallMs, lifetimeMs.ca) });
    return ca.certificatePem + ca.keyPem;
  },
  signerOf(ca) {
    const issuer = issuerOf(ca, createPrivateKey(ca));
    const name = issuerName(new X509Certificate(ca));
    return (host, wallMs) => {
      const { notBefore, notAfter } = validity(wallMs, lifetimeMs.leaf);
      const subject = host.length <= commonNameMax ? { commonName: host } : { organization: "Argosy" };
      const { certificatePem, keyPem } = makeCertificate({
        ...subject,
        hosts: [host],
        notBefore,
        notAfter,
        issuer,
      });
      return {
        pem: certificatePem + keyPem,
        names: [host],
        notBefore: +notBefore,
        notAfter: +notAfter,
        issuer: name,
      };
    };
  },
  readLeaf,
  fraction: () => randomInt(2 ** 32) / 2 ** 32,
};

/** A PKCS #10 request (RFC 2986) in DER. The library has its parts, but not the two outer sequences. */
export function certificateRequest(host: string, keyPem: string): Buffer {
  const x509 = loadX509();
  const encode = (value: object): Buffer => Buffer.from(x509.AsnConvert.serialize(value));
  const value = new x509.AttributeValue({ utf8String: host });
  const commonName = new x509.RelativeDistinguishedName([
    new x509.AttributeTypeAndValue({ type: "2.5.4.3", value }),
  ]);
  const names = encode(new x509.SubjectAlternativeName([new x509.GeneralName({ dNSName: host })]));
  const extension = new x509.Extension({
    extnID: x509.id_ce_subjectAltName,
    extnValue: new x509.OctetString(names),
  });
  const extensions = new Uint8Array(encode(new x509.Extensions([extension]))).buffer;
  const extensionRequest = new x509.Attribute({ type: "1.2.840.113549.1.9.14", values: [extensions] });
  const info = der(
    0x30,
    der(0x02, Buffer.of(0)),
    encode(new x509.Name(host.length <= commonNameMax ? [commonName] : [])),
    createPublicKey(keyPem).export({ type: "spki", format: "der" }),
    der(0xa0, encode(extensionRequest)),
  );
  const ecdsaWithSha256 = encode(new x509.AlgorithmIdentifier({ algorithm: "1.2.840.10045.4.3.2" }));
  return der(0x30, info, ecdsaWithSha256, der(0x03, Buffer.of(0), sign("sha256", info, keyPem)));
}

function der(tag: number, ...parts: Buffer[]): Buffer {
  const size = parts.reduce((sum, { length }) => sum + length, 0);
  const length = size < 128 ? [size] : size < 256 ? [0x81, size] : [0x82, size >> 8, size & 0xff];
  return Buffer.concat([Buffer.of(tag, ...length), ...parts]);
}
