/** How a client shows itself over TLS, and whom it believes: paths in, options of node's tls.connect out. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { isIP } from "node:net";
import {
  type ConnectionOptions,
  checkServerIdentity,
  createSecureContext,
  type PeerCertificate,
  type SecureContext,
} from "node:tls";
import { AgentError, errnoOf, messageOf } from "../../base/errors.ts";
import { shortKeyProblem } from "./client-chain.ts";
import { asAnchor, certificateBlocks, hostAuthorities, likeGo } from "./trust.ts";

export interface ClientTls {
  /** Authorities that may have signed the server's certificate; those of the system unless given. */
  readonly caFile?: string | undefined;
  /** The client's certificate and its key: both, or neither. */
  readonly certFile?: string | undefined;
  readonly keyFile?: string | undefined;
  /** The name that the server's certificate must have, in place of the host that is called. */
  readonly serverName?: string | undefined;
  /** Encrypts without knowing to whom. */
  readonly insecureSkipVerify?: boolean | undefined;
  /** For content that is not on disk. */
  readonly read?: typeof readTlsFile;
}

/** What the files are called where the operator named them, without dashes. */
export interface ClientTlsFlags {
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

const etcdctlFlags: ClientTlsFlags = { caFile: "cacert", certFile: "cert", keyFile: "key" };

/** A file that TLS needs cannot be used. `flag` has no dashes. */
export class TlsFileError extends AgentError<{
  readonly code: "tls.file";
  readonly flag: string;
  readonly path: string;
}> {
  override readonly name = "TlsFileError";
  constructor(flag: string, path: string, problem: string, cause?: unknown) {
    super(`--${flag}: ${path} ${problem}`, { code: "tls.file", flag, path }, { cause });
  }
}

/** Reads the files. Throws TlsFileError for one that is missing, unreadable, or not what it should be. */
export function clientTlsOptions(tls: ClientTls, flags: ClientTlsFlags = etcdctlFlags): ConnectionOptions {
  const { caFile, certFile, keyFile, read } = tls;
  if (certFile !== undefined && keyFile === undefined)
    throw new TlsFileError(flags.certFile, certFile, `requires a private key; also set --${flags.keyFile}`);
  if (keyFile !== undefined && certFile === undefined)
    throw new TlsFileError(flags.keyFile, keyFile, `requires a certificate; also set --${flags.certFile}`);
  const options: ConnectionOptions = {
    minVersion: "TLSv1.2",
    ciphers: likeGo(null),
    // As in Go, every certificate of the CA file is a trust anchor, also an intermediate CA.
    allowPartialTrustChain: true,
    // Always explicit: Node takes its default from the environment.
    rejectUnauthorized: !tls.insecureSkipVerify,
    checkServerIdentity: checkServerName,
  };
  if (caFile !== undefined)
    options.ca = readAuthorities(flags.caFile, caFile, read).map(({ certificate }) =>
      asAnchor(certificate, "serverAuth"),
    );
  if (certFile !== undefined && keyFile !== undefined) {
    options.cert = readCertificates(flags.certFile, certFile, read);
    options.key = readPrivateKey(flags.keyFile, keyFile, read);
    assertPair({ cert: options.cert, key: options.key }, { flag: flags.keyFile, path: keyFile }, certFile);
  }
  if (tls.serverName !== undefined) options.servername = tls.serverName;
  let context: SecureContext | undefined;
  return {
    ...options,
    // Made at the first connection, since the host's trust store is slow to load and a command may never use TLS.
    get secureContext(): SecureContext {
      context ??= createSecureContext({
        ...options,
        ca: options.ca ?? (tls.insecureSkipVerify ? [] : hostAuthorities()),
      });
      return context;
    },
  };
}

/** Node's check, and also what only Go accepts: a wildcard directly below a top-level domain, such as `*.internal`. */
export function checkServerName(host: string, certificate: PeerCertificate): Error | undefined {
  const error = checkServerIdentity(host, certificate);
  if (error === undefined) return undefined;
  if (isIP(host) !== 0) return new X509Certificate(certificate.raw).checkIP(host) ? undefined : error;
  const [, domain] = /^[^.]+\.([\w-]+)\.?$/.exec(host.toLowerCase()) ?? [];
  const names = certificate.subjectaltname?.toLowerCase().split(", ") ?? [];
  return domain !== undefined && names.includes(`dns:*.${domain}`) ? undefined : error;
}

/** The certificates of a PEM file, at least one. Throws TlsFileError. */
export function readAuthorities(
  flag: string,
  path: string,
  read: typeof readTlsFile = readTlsFile,
): { pem: string; certificate: X509Certificate }[] {
  const blocks = certificateBlocks(read(flag, path));
  if (blocks.length === 0)
    throw new TlsFileError(flag, path, "contains no PEM certificate (expected -----BEGIN CERTIFICATE-----)");
  return blocks.map((pem, at) => {
    try {
      return { pem, certificate: new X509Certificate(pem) };
    } catch (cause) {
      throw new TlsFileError(
        flag,
        path,
        `contains a malformed certificate (number ${at + 1}: ${messageOf(cause)})`,
        cause,
      );
    }
  });
}

/** A certificate to present, followed by its chain. Throws TlsFileError. */
export function readCertificates(flag: string, path: string, read: typeof readTlsFile = readTlsFile): Buffer {
  const chain = readAuthorities(flag, path, read);
  const cert = Buffer.from(chain.map(({ pem }) => `${pem}\n`).join(""), "latin1");
  try {
    createSecureContext({ ca: [], cert, ciphers: likeGo(null) });
  } catch (cause) {
    const short = chain.map(({ certificate }) => shortKeyProblem(certificate)).find(Boolean);
    const problem = /md too weak/.test(messageOf(cause))
      ? "is signed with SHA-1 or MD5, which is insecure; reissue it with SHA-256"
      : (short ?? `cannot be used (${messageOf(cause)})`);
    throw new TlsFileError(flag, path, `contains a certificate that ${problem}`, cause);
  }
  return cert;
}

/** A file with a PEM key. Throws TlsFileError. */
export function readPrivateKey(flag: string, path: string, read: typeof readTlsFile = readTlsFile): Buffer {
  const bytes = read(flag, path);
  if (!/-----BEGIN (\w+ )*PRIVATE KEY-----/.test(bytes.toString("latin1")))
    throw new TlsFileError(flag, path, "contains no PEM private key (expected -----BEGIN PRIVATE KEY-----)");
  if (/BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: 4,ENCRYPTED/.test(bytes.toString("latin1")))
    throw new TlsFileError(
      flag,
      path,
      "is encrypted with a passphrase; decrypt it with: openssl pkey -in FILE -out NEW",
    );
  return bytes;
}

/** Throws TlsFileError unless the key, which `file` names, is that of the certificate. */
export function assertPair(
  pair: { readonly cert: Buffer; readonly key: Buffer },
  file: { readonly flag: string; readonly path: string },
  certFile: string,
): void {
  try {
    createSecureContext({ ca: [], cert: pair.cert, key: pair.key, ciphers: likeGo(null) });
    // OpenSSL compares only keys of the same type.
    if (!new X509Certificate(pair.cert).checkPrivateKey(createPrivateKey(pair.key)))
      throw new Error("key type mismatch");
  } catch (cause) {
    const problem =
      errnoOf(cause) === "ERR_OSSL_X509_KEY_VALUES_MISMATCH" || /mismatch/.test(messageOf(cause))
        ? `does not match the certificate in ${certFile}`
        : `cannot be used (${messageOf(cause)})`;
    throw new TlsFileError(file.flag, file.path, problem, cause);
  }
}

const problems: Readonly<Record<string, string>> = {
  ENOENT: "does not exist",
  EACCES: "is not readable by this user",
  EISDIR: "is a directory",
};

export function readTlsFile(flag: string, path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (cause) {
    throw new TlsFileError(flag, path, problems[errnoOf(cause) ?? ""] ?? messageOf(cause), cause);
  }
}
