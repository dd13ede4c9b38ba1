/** Certificates of many kinds, each with CAs of its own: key usages, key types, chains, PEM forms and names. */
import { createPrivateKey, generateKeyPairSync, type KeyObject, sign } from "node:crypto";
import { pem } from "../../src/host/tls/x509.ts";
import { bitString, element, integer, objectId, sequence, tags, time } from "./der.ts";

export interface CertificateCase {
  readonly name: string;
  /** The contents of the three files. */
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** The host that a client asks for. Only cases about names have one. */
  readonly host?: string;
}

export const matrixHost = "etcd.example.test";

type Pair = { publicKey: KeyObject; privateKey: KeyObject };
interface Made extends Pair {
  readonly subject: Buffer;
  readonly pem: string;
}
interface Shape {
  readonly pair?: Pair;
  readonly subject?: Buffer;
  readonly issuer?: Made;
  readonly hash?: "sha1" | "sha256" | "sha512";
  /** First and last day of validity, from today. */
  readonly days?: readonly [number, number];
  /** None makes a certificate of version 1. */
  readonly extensions: readonly Buffer[];
}

const yes = element(tags.boolean, Buffer.of(0xff));
const extension = (id: string, value: Buffer, critical = false) =>
  sequence(objectId(id), ...(critical ? [yes] : []), element(tags.octetString, value));
const isCa = (pathLength?: number) =>
  extension(
    "2.5.29.19",
    sequence(yes, ...(pathLength === undefined ? [] : [integer(BigInt(pathLength))])),
    true,
  );
const notCa = extension("2.5.29.19", sequence(), true);
const dns = (name: string) => element(0x82, Buffer.from(name));
const ip = (hex: string) => element(0x87, Buffer.from(hex, "hex"));
const names = (...list: Buffer[]) => extension("2.5.29.17", sequence(...list));
const permits = (name: string) => extension("2.5.29.30", sequence(element(0xa0, sequence(dns(name)))), true);
const usageBits = {
  digitalSignature: 0x80,
  nonRepudiation: 0x40,
  keyEncipherment: 0x20,
  keyAgreement: 8,
  keyCertSign: 4,
};
const usage = (...list: (keyof typeof usageBits)[]) =>
  extension("2.5.29.15", bitString(Buffer.of(list.reduce((bits, each) => bits | usageBits[each], 0))), true);
const purposeIds = {
  serverAuth: "1.3.6.1.5.5.7.3.1",
  clientAuth: "1.3.6.1.5.5.7.3.2",
  codeSigning: "1.3.6.1.5.5.7.3.3",
  any: "2.5.29.37.0",
};
const purposes = (...list: (keyof typeof purposeIds)[]) =>
  extension("2.5.29.37", sequence(...list.map((each) => objectId(purposeIds[each]))));
const named = (text: string) =>
  sequence(element(tags.set, sequence(objectId("2.5.4.3"), element(tags.utf8String, Buffer.from(text)))));
const ec = (namedCurve = "P-256") => generateKeyPairSync("ec", { namedCurve });
const rsa = (modulusLength: number) => generateKeyPairSync("rsa", { modulusLength });
const algorithms: Record<string, string> = {
  "ec sha1": "1.2.840.10045.4.1",
  "ec sha256": "1.2.840.10045.4.3.2",
  "ec sha512": "1.2.840.10045.4.3.4",
  "rsa sha256": "1.2.840.113549.1.1.11",
  "ed25519 sha256": "1.3.101.112",
};
const host = names(dns(matrixHost));
let serial = 0n;

function make({
  pair = ec(),
  subject = named(`number ${serial}`),
  issuer,
  hash = "sha256",
  days = [-1, 9],
  extensions,
}: Shape): Made {
  const signer = issuer ?? { ...pair, subject };
  const type = signer.privateKey.asymmetricKeyType;
  const algorithm = sequence(
    objectId(algorithms[`${type} ${hash}`]!),
    ...(type === "rsa" ? [element(5)] : []),
  );
  const isV3 = extensions.length > 0;
  const body = sequence(
    ...(isV3 ? [element(0xa0, integer(2n))] : []),
    ...[integer(++serial), algorithm, signer.subject],
    sequence(...days.map((day) => time(new Date(Date.now() + day * 86_400_000)))),
    ...[subject, pair.publicKey.export({ type: "spki", format: "der" })],
    ...(isV3 ? [element(0xa3, sequence(...extensions))] : []),
  );
  const signature = sign(type === "ed25519" ? null : hash, body, signer.privateKey);
  return { ...pair, subject, pem: pem("CERTIFICATE", sequence(body, algorithm, bitString(signature))) };
}

const authority = (shape: Partial<Shape> = {}) => make({ extensions: [isCa()], ...shape });

/** `sent` follow the leaf in its file. */
function files(name: string, trusted: readonly Made[], leaf: Made, ...sent: Made[]): CertificateCase {
  const text = (list: readonly Made[]) => list.map((each) => each.pem).join("");
  const key = leaf.privateKey.export({ type: "pkcs8", format: "pem" }).toString();
  return { name, ca: text(trusted), cert: text([leaf, ...sent]), key };
}

function simple(name: string, leaf: Partial<Shape> = {}, ca: Partial<Shape> = {}): CertificateCase {
  const issuer = authority(ca);
  return files(name, [issuer], make({ issuer, extensions: [host], ...leaf }));
}

function* usages(rsa2048: Pair): Generator<CertificateCase> {
  for (const bit of Object.keys(usageBits) as (keyof typeof usageBits)[]) {
    yield simple(`key usage ${bit}, EC`, { extensions: [host, usage(bit)] });
    yield simple(`key usage ${bit}, RSA`, { pair: rsa2048, extensions: [host, usage(bit)] });
  }
  for (const purpose of Object.keys(purposeIds) as (keyof typeof purposeIds)[]) {
    yield simple(`extended key usage ${purpose}`, { extensions: [host, purposes(purpose)] });
    yield simple(`CA with extended key usage ${purpose}`, {}, { extensions: [isCa(), purposes(purpose)] });
  }
  yield simple("Netscape type server", {
    extensions: [host, extension("2.16.840.1.113730.1.1", bitString(Buffer.of(0x40)))],
  });
  yield simple("CA without keyCertSign", {}, { extensions: [isCa(), usage("digitalSignature")] });
  const lone = make({ extensions: [host, isCa(), usage("keyCertSign")] });
  yield files("a CA's own certificate", [lone], lone);
  yield simple("CA of version 1", {}, { extensions: [] });
  yield simple("leaf of version 1", { extensions: [] });
}

function* keys(rsa2048: Pair): Generator<CertificateCase> {
  const pairs = {
    ...{ "RSA 768": rsa(768), "RSA 1024": rsa(1024), "RSA 2048": rsa2048 },
    ...{ "P-256": ec(), "P-384": ec("P-384"), "P-521": ec("P-521"), Ed25519: generateKeyPairSync("ed25519") },
  };
  for (const [name, pair] of Object.entries(pairs)) {
    yield simple(`key ${name}`, { pair });
    yield simple(`CA with key ${name}`, {}, { pair });
  }
  yield simple("signature SHA-512", { hash: "sha512" });
  yield simple("CA self-signed with SHA-1", {}, { hash: "sha1" });
}

/** With a key usage that OpenSSL rejects in a client, the same chains test the second verifier (host/tls/client-chain.ts). */
function* chains(suffix: string, more: readonly Buffer[]): Generator<CertificateCase> {
  const leaf = (issuer?: Made, shape: Partial<Shape> = {}) =>
    make({ ...(issuer && { issuer }), extensions: [host, ...more], ...shape });
  type Chain = { root: Made; middle: Made; end: Made };
  const chain = (root: Partial<Shape> = {}, middle: Partial<Shape> = {}, end: Partial<Shape> = {}): Chain => {
    const top = authority(root);
    const issuer = authority({ issuer: top, ...middle });
    return { root: top, middle: issuer, end: leaf(issuer, end) };
  };
  const whole = ({ root, middle, end }: Chain) => [[root], end, middle] as const;
  const anchored = ({ middle, end }: Chain) => [[middle], end] as const;
  const past = { days: [-9, -1] } as const;
  const faults: Record<string, () => Chain> = {
    "sound chain": () => chain(),
    "expired leaf": () => chain({}, {}, past),
    "future leaf": () => chain({}, {}, { days: [1, 9] }),
    "signature SHA-1": () => chain({}, {}, { hash: "sha1" }),
    "expired intermediate": () => chain({}, past),
    "expired root": () => chain(past),
    "path length 0": () => chain({ extensions: [isCa(0)] }),
    "issuer is no CA": () => chain({}, { extensions: [notCa] }),
    "intermediate for servers only": () => chain({}, { extensions: [isCa(), purposes("serverAuth")] }),
    "name within constraints": () => chain({}, { extensions: [isCa(), permits("example.test")] }),
    "name outside constraints": () => chain({}, { extensions: [isCa(), permits("other.test")] }),
    "unknown critical extension": () =>
      chain({}, {}, { extensions: [host, ...more, extension("1.2.3.4", element(5), true)] }),
    "forged issuer": () => {
      const real = chain();
      return { ...real, end: leaf(authority({ subject: real.middle.subject })) };
    },
  };
  for (const [name, build] of Object.entries(faults)) {
    for (const [trusted, pick] of [
      ["root", whole],
      ["intermediate", anchored],
    ] as const) {
      const [anchors, end, ...sent] = pick(build());
      yield files(`${name}, ${trusted} trusted${suffix}`, anchors, end, ...sent);
    }
  }
  const layouts: Record<string, (made: Chain) => [Made[], Made, ...Made[]]> = {
    "intermediate missing": ({ root, end }) => [[root], end],
    "root and intermediate trusted": ({ root, middle, end }) => [[root, middle], end],
    "intermediate trusted, whole chain sent": ({ root, middle, end }) => [[middle], end, middle, root],
    "chain sent out of order": ({ root, middle, end }) => [[root], end, root, middle],
    "sibling of the trusted intermediate": ({ root, middle, end }) => [
      [authority({ issuer: root })],
      end,
      middle,
      root,
    ],
    "untrusted root sent": ({ root, middle, end }) => [[authority()], end, middle, root],
    "leaf trusted": ({ end }) => [[end], end],
    "expired and renewed root trusted": ({ root, middle, end }) => [
      [authority({ pair: root, subject: root.subject, ...past }), root],
      end,
      middle,
    ],
    "self-signed leaf trusted": () => {
      const own = leaf();
      return [[own], own];
    },
  };
  for (const [name, layout] of Object.entries(layouts)) yield files(name + suffix, ...layout(chain()));
}

function* forms(rsa2048: Pair): Generator<CertificateCase> {
  const texts: Record<string, (text: string) => string> = {
    CRLF: (text) => text.replaceAll("\n", "\r\n"),
    "text around the blocks": (text) => `Bag Attributes\n  friendlyName: a-b\n${text}\n# end\n`,
    "no final newline": (text) => text.trimEnd(),
    "base64 on one line": (text) => text.replace(/(?<!-)\n(?!-)/g, ""),
    "spaces at line ends": (text) => text.replaceAll("\n", " \n"),
  };
  for (const [name, change] of Object.entries(texts)) {
    const { ca, cert, key } = simple(name);
    yield { name, ca: change(ca), cert: change(cert), key: change(key) };
  }
  const exported = (key: string, options: object) =>
    String(createPrivateKey(key).export({ format: "pem", ...options } as never));
  const parameters = pem("EC PARAMETERS", objectId("1.2.840.10045.3.1.7"));
  const pairs: Record<string, (made: CertificateCase) => Partial<CertificateCase>> = {
    "key before the certificate in one file": ({ cert, key }) => ({ cert: key + cert, key: key + cert }),
    "key after the certificate in one file": ({ cert, key }) => ({ cert: cert + key, key: cert + key }),
    "SEC 1 key with parameters": ({ key }) => ({ key: parameters + exported(key, { type: "sec1" }) }),
    "encrypted key": ({ key }) => ({
      key: exported(key, { type: "pkcs8", cipher: "aes-128-cbc", passphrase: "p" }),
    }),
    "key of another type": () => ({ key: simple("", { pair: rsa2048 }).key }),
  };
  for (const [name, change] of Object.entries(pairs)) {
    const made = simple(name);
    yield { ...made, ...change(made) };
  }
  const made = simple("PKCS 1 key", { pair: rsa2048 });
  yield { ...made, key: exported(made.key, { type: "pkcs1" }) };
}

function* hosts(): Generator<CertificateCase> {
  const cases: [string, string, Buffer][] = [
    ["upper case", matrixHost, dns(matrixHost.toUpperCase())],
    ["trailing dot in the URL", `${matrixHost}.`, dns(matrixHost)],
    ["underscore", "etcd_1.example.test", dns("etcd_1.example.test")],
    ["another host", matrixHost, dns("other.example.test")],
    ["wildcard", matrixHost, dns("*.example.test")],
    ["wildcard below a top-level domain", "etcd.test", dns("*.test")],
    ["wildcard for two labels", matrixHost, dns("*.test")],
    ["partial wildcard", matrixHost, dns("et*.example.test")],
    ["IPv4", "127.0.0.1", ip("7f000001")],
    ["IPv4 as a DNS name", "127.0.0.1", dns("127.0.0.1")],
    ["another IPv4", "127.0.0.1", ip("7f000002")],
  ];
  for (const [name, asked, has] of cases)
    yield { ...simple(`name: ${name}`, { extensions: [names(has)] }), host: asked };
  yield {
    ...simple("name: common name only", { subject: named(matrixHost), extensions: [notCa] }),
    host: matrixHost,
  };
}

export function certificateMatrix(): CertificateCase[] {
  const rsa2048 = rsa(2048);
  return [
    ...[...usages(rsa2048), ...keys(rsa2048), ...forms(rsa2048), ...hosts()],
    ...[...chains("", []), ...chains(", keyEncipherment only", [usage("keyEncipherment")])],
  ];
}
