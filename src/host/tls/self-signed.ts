/** The certificate of --auto-tls and --peer-auto-tls: made at the first start, and anew when it is over (etcd.md 17.8). */
import { X509Certificate } from "node:crypto";
import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { errnoOf, messageOf } from "../../base/errors.ts";
import { syncPathBlocking } from "../sync-directory.ts";
import { makeCertificate } from "./certificate.ts";
import { TlsFileError } from "./client-tls.ts";
import type { CertificateFiles, SelfSigned } from "./port-tls.ts";

const yearMs = 365 * 86_400_000;
/** Clocks of clients may be behind. */
const earlyMs = 3_600_000;

/** The files, which exist then. Throws TlsFileError if they cannot be written. */
export function selfSignedFiles(options: SelfSigned): CertificateFiles {
  const { flag, directory } = options;
  const certificate = { flag, path: join(directory, "cert.pem") };
  const key = { flag, path: join(directory, "key.pem") };
  try {
    if (!isGood(certificate.path)) {
      const now = Date.now();
      const made = makeCertificate({
        organization: "argosy",
        hosts: options.hosts,
        notBefore: new Date(now - earlyMs),
        notAfter: new Date(now + options.validityYears * yearMs),
      });
      mkdirSync(directory, { recursive: true, mode: 0o700 });
      // The key first: a start that was cut off leaves no certificate, or the former one, which is over.
      write(key.path, made.keyPem, 0o600);
      write(certificate.path, made.certificatePem, 0o644);
    }
  } catch (cause) {
    throw new TlsFileError(
      flag,
      directory,
      `cannot be written (${errnoOf(cause) ?? messageOf(cause)})`,
      cause,
    );
  }
  return { type: "files", certificate, key };
}

function isGood(path: string): boolean {
  try {
    return Date.parse(new X509Certificate(readFileSync(path)).validTo) > Date.now();
  } catch {
    return false;
  }
}

function write(path: string, text: string, mode: number): void {
  writeFileSync(`${path}.tmp`, text, { mode, flush: true });
  renameSync(`${path}.tmp`, path);
  syncPathBlocking(path);
}
