/** The files behind a port that speaks TLS, and what they say. */
import { X509Certificate } from "node:crypto";
import type { SecureContextOptions } from "node:tls";
import type { Logger } from "../../base/ports.ts";
import type { Revocation } from "./admission.ts";
import {
  assertPair,
  readAuthorities,
  readCertificates,
  readPrivateKey,
  readTlsFile,
  TlsFileError,
} from "./client-tls.ts";
import { FreshFiles } from "./fresh-files.ts";
import type { CertificateFiles, NamedFile, PortTls } from "./port-tls.ts";
import { revokedSerials } from "./revocation-list.ts";
import { hostAuthorities, likeGo } from "./trust.ts";

export interface PortSecrets extends Revocation {
  /** Without `ca`, which depends on the time (`clientAnchors`). */
  readonly context: SecureContextOptions;
}

/** Throws TlsFileError. With a logger, says so if the certificate is not good today. */
export function readPort(options: PortTls, files: CertificateFiles, logger?: Logger): PortSecrets {
  const { certificate, key } = files;
  const pair = {
    cert: readCertificates(certificate.flag, certificate.path),
    key: readPrivateKey(key.flag, key.path),
  };
  assertPair(pair, key, certificate.path);
  const { ca, revoked, minVersion, maxVersion, ciphers } = options;
  const authorities = ca
    ? readAuthorities(ca.flag, ca.path).map((each) => each.certificate)
    : authoritiesOfHost(options);
  const secrets = {
    context: {
      ...pair,
      minVersion,
      maxVersion,
      ciphers: likeGo(ciphers),
    },
    revoked: revoked === null ? new Set<string>() : readRevoked(revoked),
    authorities,
  };
  if (logger) judge(certificate, new X509Certificate(pair.cert), logger);
  return secrets;
}

/** Read again when they change. */
export function portFiles(
  options: PortTls,
  modules: { readonly files: CertificateFiles; readonly logger: Logger },
): FreshFiles<PortSecrets> {
  const { files, logger } = modules;
  const named = [files.certificate, files.key, options.ca, options.revoked];
  return new FreshFiles(
    {
      paths: named.flatMap((file) => file?.path ?? []),
      read: () => readPort(options, files, logger),
    },
    modules,
  );
}

/** None for a port that asks for no certificate. A damaged entry of the host's store is skipped, as in Go. */
function authoritiesOfHost({ requireCertificate }: PortTls): X509Certificate[] {
  return (requireCertificate ? hostAuthorities() : []).flatMap((text) => {
    try {
      return new X509Certificate(text);
    } catch {
      return [];
    }
  });
}

function readRevoked({ flag, path }: NamedFile): Set<string> {
  const bytes = readTlsFile(flag, path);
  try {
    return revokedSerials(bytes);
  } catch (cause) {
    throw new TlsFileError(flag, path, "is not a certificate revocation list (PEM or DER)", cause);
  }
}

/** Clients refuse a certificate that is out of date; the port is served all the same, as etcd does, and waits for a new one. */
function judge({ flag, path }: NamedFile, certificate: X509Certificate, logger: Logger): void {
  const { validFrom, validTo } = certificate;
  const fields = { flag, path, from: validFrom, until: validTo };
  const now = Date.now();
  if (Date.parse(validTo) < now) logger.warn(fields, "certificate has expired; clients will reject it");
  else if (Date.parse(validFrom) > now)
    logger.warn(fields, "certificate is not valid yet; clients will reject it");
}
