/** Validates a key and its chain, from an operator or a CA. The result is encoded again, so nothing else in the text reaches HAProxy. */
import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { errnoOf } from "../../../../base/errors.ts";
import { printable } from "../../../../base/printable.ts";
import { loadX509, pem } from "../../../../host/tls/x509.ts";
import type { Leaf, LeafProblem } from "./ports.ts";

const limits = { certificates: 16, names: 250, bytes: 60 * 1024 } as const;
/** The clock of a CA may be slightly ahead. */
const skewMs = 5 * 60_000;
const serverAuth = "1.3.6.1.5.5.7.3.1";
const curves: readonly unknown[] = ["prime256v1", "secp384r1", "secp521r1"];

export function readLeaf(text: string, wallMs: number): Leaf | LeafProblem {
  const blocks = [...text.matchAll(/-----BEGIN ([A-Z\d ]{1,40})-----([^-]*)-----END \1-----/g)].map(
    ([, label, body]) => ({ label: label!, pem: pem(label!, Buffer.from(body!, "base64")) }),
  );
  const textsOf = (label: RegExp): string[] => [
    ...new Set(blocks.filter((block) => label.test(block.label)).map((block) => block.pem)),
  ];
  if (/BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: *4, *ENCRYPTED/.test(text))
    return { problem: "the private key is encrypted; decrypt it with openssl pkey -in KEY -out PLAIN" };
  const [keys, texts] = [textsOf(/^(RSA |EC )?PRIVATE KEY$/), textsOf(/^CERTIFICATE$/)];
  if (texts.length === 0)
    return {
      problem:
        "there is no certificate in PEM format; convert DER with openssl x509, and PKCS #12 with openssl pkcs12",
    };
  if (texts.length > limits.certificates)
    return {
      problem: `there are more than ${limits.certificates} certificates; pass only the server's chain`,
    };
  if (keys.length === 0)
    return { problem: "there is no private key in PEM format; pass its file with --key-file" };
  if (keys.length > 1) return { problem: "there are several private keys; pass only the certificate's key" };
  try {
    return validate(
      texts.map((each) => new X509Certificate(each)),
      createPrivateKey(keys[0]!),
      wallMs,
    );
  } catch (error) {
    return /_(KEY_TOO_SMALL|MD_TOO_WEAK)$/.test(errnoOf(error) ?? "")
      ? { problem: "the chain has a weak key or a SHA-1 or MD5 signature; get a new certificate" }
      : { problem: "a certificate or the key is damaged; check them with openssl x509 and openssl pkey" };
  }
}

function validate(all: X509Certificate[], key: KeyObject, wallMs: number): Leaf | LeafProblem {
  all.sort((a, b) => +b.validToDate - +a.validToDate);
  const leaf = all.find((each) => each.checkPrivateKey(key));
  if (!leaf)
    return {
      problem: "the private key does not match the certificate; pass the key that it was requested with",
    };
  const { modulusLength = 0, namedCurve } = key.asymmetricKeyDetails ?? {};
  if (key.asymmetricKeyType === "rsa" ? modulusLength < 2048 : !curves.includes(namedCurve))
    return {
      problem:
        "the key is too weak or of an unsupported type; use RSA with at least 2048 bits, or ECDSA with P-256, P-384 or P-521",
    };
  const [notBefore, notAfter] = [+leaf.validFromDate, +leaf.validToDate];
  if (!(notAfter > wallMs))
    return { problem: `it expired at ${leaf.validToDate.toISOString()}; get a new certificate` };
  if (!(notBefore <= wallMs + skewMs))
    return {
      problem: `it is not valid before ${leaf.validFromDate.toISOString()}; try again then`,
      isEarly: true,
    };
  if (leaf.keyUsage && !leaf.keyUsage.includes(serverAuth))
    return { problem: "it is not for TLS servers; get one with the serverAuth usage" };
  const { names, renewalId } = extensionsOf(leaf);
  if (names.length === 0 || names.length > limits.names)
    return {
      problem: `it has ${names.length} DNS names in subjectAltName; get one with 1 to ${limits.names}`,
    };
  const cert = chainOf(leaf, all).join("");
  const keyPem = key.export({ type: "pkcs8", format: "pem" }).toString();
  if (cert.length + keyPem.length > limits.bytes)
    return { problem: "the chain exceeds 60 KiB; pass a shorter one" };
  // HAProxy loads it at this level, the default of Debian's OpenSSL.
  createSecureContext({ cert, key: keyPem, ciphers: "DEFAULT:@SECLEVEL=2" });
  return { pem: cert + keyPem, names, notBefore, notAfter, issuer: issuerName(leaf), renewalId };
}

/** From the leaf upwards, without the root, which clients must already have. */
function chainOf(leaf: X509Certificate, all: readonly X509Certificate[]): X509Certificate[] {
  const chain = [leaf];
  for (;;) {
    const last = chain.at(-1)!;
    const next = all.find(
      (each) =>
        !chain.includes(each) &&
        each.subject !== each.issuer &&
        last.checkIssued(each) &&
        last.verify(each.publicKey),
    );
    if (!next) return chain;
    chain.push(next);
  }
}

function extensionsOf(leaf: X509Certificate): Pick<Leaf, "names" | "renewalId"> {
  const x509 = loadX509();
  const { extensions, serialNumber } = x509.AsnConvert.parse(leaf.raw, x509.Certificate).tbsCertificate;
  const read = <Value>(id: string, type: new () => Value): Value | undefined => {
    const extension = extensions?.find(({ extnID }) => extnID === id);
    return extension && x509.AsnConvert.parse(extension.extnValue, type);
  };
  const names = [...(read(x509.id_ce_subjectAltName, x509.SubjectAlternativeName) ?? [])]
    .map(({ dNSName = "" }) => dNSName.toLowerCase())
    .filter((name) => /^(?=.{1,253}$)(?:\*\.)?[a-z\d-]+(?:\.[a-z\d-]+)*$/.test(name));
  const keyId = read(x509.id_ce_authorityKeyIdentifier, x509.AuthorityKeyIdentifier)?.keyIdentifier?.buffer;
  const renewalId =
    keyId && [keyId, serialNumber].map((part) => Buffer.from(part).toString("base64url")).join(".");
  return {
    names: [...new Set(names)],
    renewalId: renewalId && renewalId.length <= 128 ? renewalId : undefined,
  };
}

/** Such as `Let's Encrypt E7`. */
export function issuerName({ issuer = "" }: X509Certificate): string {
  const [organization = "", name = ""] = [/^O=(.*)/m, /^CN=(.*)/m].map((field) => field.exec(issuer)?.[1]);
  const text = name.startsWith(organization) ? name : `${organization} ${name}`;
  return printable(text.replace(/\\(.)/g, "$1").trim().slice(0, 100));
}
