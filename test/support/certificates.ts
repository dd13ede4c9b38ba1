/** Certificates that a test makes for itself: an authority in a directory of its own, and what it signs. */
import { sign } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Test } from "tap";
import {
  type Certificate,
  type CertificateOptions,
  makeCertificate,
} from "../../src/host/tls/certificate.ts";
import { pem } from "../../src/host/tls/x509.ts";
import { bitString, integer, objectId, sequence, time } from "./der.ts";

const dayMs = 86_400_000;
const ecdsaWithSha256 = sequence(objectId("1.2.840.10045.4.3.2"));

export interface Issued {
  readonly cert: string;
  readonly key: string;
  readonly certificate: Certificate;
}

export interface Authority {
  readonly directory: string;
  /** The file of its own certificate. */
  readonly ca: string;
  /** Writes NAME.pem and NAME.key; over what was there, as somebody who renews. Good from yesterday for a month, unless said otherwise. */
  issue(name: string, options?: Partial<CertificateOptions>): Issued;
  /** Writes a revocation list. */
  revoke(name: string, list: readonly Certificate[]): string;
}

export const loopback: readonly string[] = ["localhost", "127.0.0.1"];

/** The directory goes with the test. */
export function authority(t: Pick<Test, "teardown">, commonName = "test authority"): Authority {
  const directory = mkdtempSync(join(tmpdir(), "argosy-certificates-"));
  t.teardown(() => rmSync(directory, { recursive: true, force: true }));
  const good = { notBefore: new Date(Date.now() - dayMs), notAfter: new Date(Date.now() + 30 * dayMs) };
  const own = makeCertificate({ ...good, commonName, isAuthority: true });
  const write = (name: string, text: string): string => {
    const path = join(directory, name);
    writeFileSync(path, text);
    return path;
  };
  return {
    directory,
    ca: write("ca.pem", own.certificatePem),
    issue(name, options = {}) {
      const certificate = makeCertificate({ ...good, commonName: name, issuer: own, ...options });
      return {
        cert: write(`${name}.pem`, certificate.certificatePem),
        key: write(`${name}.key`, certificate.keyPem),
        certificate,
      };
    },
    revoke(name, list) {
      const entries = list.map(({ serial }) => sequence(integer(serial), time(good.notBefore)));
      const body = sequence(
        integer(1n), // version 2
        ecdsaWithSha256,
        own.subject,
        time(good.notBefore),
        time(good.notAfter),
        ...(entries.length === 0 ? [] : [sequence(...entries)]),
      );
      const signature = bitString(sign("sha256", body, own.key));
      return write(name, pem("X509 CRL", sequence(body, ecdsaWithSha256, signature)));
    },
  };
}

/** Yesterday's, and tomorrow's. */
export const expired: Pick<CertificateOptions, "notBefore" | "notAfter"> = {
  notBefore: new Date(Date.now() - 3 * dayMs),
  notAfter: new Date(Date.now() - dayMs),
};
export const early: Pick<CertificateOptions, "notBefore" | "notAfter"> = {
  notBefore: new Date(Date.now() + dayMs),
  notAfter: new Date(Date.now() + 3 * dayMs),
};
