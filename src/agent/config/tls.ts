/**
 * The security flags (etcd.md 15.2, 17.8): what the client port and the peer port show and ask for, and how this agent shows
 * itself to others. Which files they name is decided here; they are read when the agent starts (host/tls).
 */

import { join } from "node:path";
import { ConfigError } from "../../base/config-error.ts";
import { cipherSuiteNames, opensslCiphers, unavailableCipherSuites } from "../../host/tls/cipher-suites.ts";
import type {
  CertificateFiles,
  DialTls,
  NamedFile,
  PeerTls,
  PortTls,
  SelfSigned,
  TlsVersions,
} from "../../host/tls/port-tls.ts";
import { type ListenAddress, placeOf } from "../../host/urls.ts";
import { type FlagName, type RunFlags, read } from "./flags.ts";

export interface TlsConfig {
  /** Of the client port, and of monitoring; null where no URL asks for it. */
  readonly client: PortTls | null;
  /** How this agent's own calls reach the client ports of servers. */
  readonly servers: DialTls;
  /** True if clients of a worker may use its client certificate without presenting one of their own. */
  readonly shareServersCert: boolean;
  /** Addresses that serve plain HTTP although the client port requires certificates. */
  readonly unprotected: readonly ListenAddress[];
  /** Flags that were given and keep nobody out, of both ports. */
  readonly ignored: readonly IgnoredFlag[];
  /** The names in --cipher-suites that are never offered. */
  readonly unavailableSuites: readonly string[];
}

export interface IgnoredFlag {
  readonly flag: string;
  readonly reason: string;
}

/** Where this agent listens, and by which names others know it. */
export interface TlsPlaces {
  readonly dataDir: string;
  readonly listen: readonly ListenAddress[];
  readonly hosts: readonly string[];
}

/** The flags of one port, which differ by their beginning only. */
interface PortFlags {
  readonly certFile: FlagName;
  readonly keyFile: FlagName;
  readonly ca: FlagName;
  readonly crl: FlagName;
  readonly requireCertificate: "client-cert-auth" | "peer-client-cert-auth";
  readonly auto: "auto-tls" | "peer-auto-tls";
  /** Which of the certificates that the authority signed may connect. */
  readonly allowed: readonly FlagName[];
}

const clientFlags: PortFlags = {
  certFile: "cert-file",
  keyFile: "key-file",
  ca: "trusted-ca-file",
  crl: "client-crl-file",
  requireCertificate: "client-cert-auth",
  auto: "auto-tls",
  allowed: ["client-cert-allowed-cn", "client-cert-allowed-hostname"],
};

const peerFlags: PortFlags = {
  certFile: "peer-cert-file",
  keyFile: "peer-key-file",
  ca: "peer-trusted-ca-file",
  crl: "peer-crl-file",
  requireCertificate: "peer-client-cert-auth",
  auto: "peer-auto-tls",
  allowed: ["peer-cert-allowed-cn", "peer-cert-allowed-hostname"],
};

/** `peer` is what `parsePeerTls` made; undefined for an agent without a peer port. Throws ConfigError. */
export function parseTls(flags: RunFlags, places: TlsPlaces, peer: PeerTls | undefined): TlsConfig {
  const client = parsePort(flags, clientFlags, "client", places, {
    allowedNames: read(flags, "client-cert-allowed-cn"),
    allowedHosts: read(flags, "client-cert-allowed-hostname"),
    checkAddress: false,
  });
  return {
    client,
    servers: parseServersDial(flags),
    shareServersCert: read(flags, "share-servers-cert"),
    unprotected: client?.requireCertificate
      ? places.listen.filter(
          ({ tls, path, flag }) => tls !== "only" && !path && flag !== "listen-metrics-urls",
        )
      : [],
    ignored: [
      ...ignoredOf(flags, clientFlags, client),
      ...(peer ? ignoredOf(flags, peerFlags, peer.port) : []),
    ],
    unavailableSuites: read(flags, "cipher-suites").filter((suite) =>
      unavailableCipherSuites.includes(suite),
    ),
  };
}

/** The first given flag that makes the port's default address use TLS. */
export function flagAskingForTls(flags: RunFlags, port: "client" | "peer"): string | undefined {
  const own = port === "client" ? clientFlags : peerFlags;
  // On a worker the CA file alone only verifies the servers.
  const isWorker = flags.servers !== undefined || flags["etcd-endpoints"] !== undefined;
  const ca = isWorker ? [] : [own.ca];
  const asking = [own.certFile, own.auto, own.requireCertificate, ...ca, own.crl, ...own.allowed];
  return asking.find((flag) => isGiven(flags, flag));
}

function isGiven(flags: RunFlags, flag: FlagName): boolean {
  return !["", "false"].includes(flags[flag] ?? "");
}

/** True if every one of these addresses admits only clients with a certificate from the operator's own CA. */
export function verifiesAllClients(
  { client }: Pick<TlsConfig, "client">,
  listen: readonly Pick<ListenAddress, "tls">[],
): boolean {
  return client !== null && client.ca !== null && listen.every(({ tls }) => tls === "only");
}

function ignoredOf(flags: RunFlags, own: PortFlags, port: PortTls | null): IgnoredFlag[] {
  const judging = [own.crl, ...own.allowed];
  const given = (list: readonly FlagName[], reason: string): IgnoredFlag[] =>
    list.filter((flag) => isGiven(flags, flag)).map((flag) => ({ flag, reason }));
  if (port === null) {
    const all = [own.certFile, own.requireCertificate, own.auto, ...judging];
    return given(all, "no listen URL uses TLS");
  }
  if (port.requireCertificate) return [];
  return given(judging, `client certificates are not required; set --${own.requireCertificate}`);
}

/** Throws ConfigError. */
export function parsePeerTls(flags: RunFlags, places: TlsPlaces): PeerTls {
  const allowedNames = read(flags, "peer-cert-allowed-cn");
  const allowedHosts = read(flags, "peer-cert-allowed-hostname");
  if (allowedNames.length > 0 && allowedHosts.length > 0) {
    throw new ConfigError(
      "peer-cert-allowed-cn",
      "cannot be given together with --peer-cert-allowed-hostname",
    );
  }
  const both = places.listen.find((address) => address.tls === "optional");
  if (both !== undefined) {
    throw new ConfigError(
      both.flag,
      `${placeOf(both)} is listed both with and without TLS; a peer address must use one scheme`,
    );
  }
  const port = parsePort(flags, peerFlags, "peer", places, {
    allowedNames,
    allowedHosts,
    checkAddress: !read(flags, "peer-skip-client-san-verification"),
  });
  const own =
    pairOf(flags, "peer-client-cert-file", "peer-client-key-file") ??
    pairOf(flags, "peer-cert-file", "peer-key-file");
  const ca = flags["peer-trusted-ca-file"];
  return {
    port,
    dial: {
      tls: {
        caFile: ca,
        certFile: own?.certificate.path,
        keyFile: own?.key.path,
        // Nobody signed the others' certificates, so nobody can tell whose they are.
        insecureSkipVerify: ca === undefined && read(flags, "peer-auto-tls"),
      },
      flags: {
        caFile: "peer-trusted-ca-file",
        certFile: own?.certificate.flag ?? "peer-cert-file",
        keyFile: own?.key.flag ?? "peer-key-file",
      },
      allowedNames,
      allowedHosts,
    },
  };
}

function parsePort(
  flags: RunFlags,
  own: PortFlags,
  kind: "client" | "peer",
  places: TlsPlaces,
  allowed: Pick<PortTls, "allowedNames" | "allowedHosts" | "checkAddress">,
): PortTls | null {
  const pair = pairOf(flags, own.certFile, own.keyFile);
  const automatic = read(flags, own.auto);
  const requireCertificate = read(flags, own.requireCertificate);
  const versions = parseVersions(flags);
  const validityYears = read(flags, "self-signed-cert-validity");
  const secured = places.listen.find((address) => address.tls !== undefined);
  if (secured === undefined) return null;
  if (pair === null && !automatic) {
    const asking = flags[secured.flag as FlagName] ? undefined : flagAskingForTls(flags, kind);
    const reason = asking ? `--${asking} turns on TLS` : `--${secured.flag} has a URL with TLS`;
    const problem = `is required because ${reason}; set it and --${own.keyFile}, or use --${own.auto}`;
    throw new ConfigError(own.certFile, problem);
  }
  const selfSigned: SelfSigned = {
    type: "self-signed",
    flag: own.auto,
    directory: join(places.dataDir, "fixtures", kind),
    hosts: places.hosts,
    validityYears,
  };
  const ca = file(flags, own.ca);
  return {
    ...versions,
    ...allowed,
    identity: pair ?? selfSigned,
    // As in etcd: whoever names an authority wants to see what it signed.
    requireCertificate: requireCertificate || ca !== null,
    namesUser: requireCertificate,
    ca,
    revoked: file(flags, own.crl),
  };
}

/** The first pair and the first authority that are given: for this very purpose, for clients, for the client port. */
function parseServersDial(flags: RunFlags): DialTls {
  const pair =
    pairOf(flags, "servers-cert-file", "servers-key-file") ??
    pairOf(flags, "client-cert-file", "client-key-file") ??
    pairOf(flags, "cert-file", "key-file");
  const ca = (["servers-ca-file", "trusted-ca-file", "peer-trusted-ca-file"] as const).find(
    (flag) => flags[flag],
  );
  return {
    tls: {
      caFile: ca === undefined ? undefined : flags[ca],
      certFile: pair?.certificate.path,
      keyFile: pair?.key.path,
      insecureSkipVerify: ca === undefined && pair === null && read(flags, "auto-tls"),
    },
    flags: {
      caFile: ca ?? "servers-ca-file",
      certFile: pair?.certificate.flag ?? "servers-cert-file",
      keyFile: pair?.key.flag ?? "servers-key-file",
    },
  };
}

const versionNames = { "TLS1.2": "TLSv1.2", "TLS1.3": "TLSv1.3" } as const;

function parseVersions(flags: RunFlags): TlsVersions {
  const min = read(flags, "tls-min-version");
  const max = read(flags, "tls-max-version");
  if (min > max) throw new ConfigError("tls-min-version", `${min} is above --tls-max-version ${max}`);
  const suites = read(flags, "cipher-suites");
  const hasAvailable = suites.some((suite) => cipherSuiteNames.includes(suite));
  const unknown = suites.find(
    (suite) =>
      !cipherSuiteNames.includes(suite) && !(hasAvailable && unavailableCipherSuites.includes(suite)),
  );
  if (unknown !== undefined) {
    const example = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256";
    throw new ConfigError(
      "cipher-suites",
      `"${unknown}" is not a supported cipher suite; use a name such as ${example}`,
    );
  }
  if (suites.length > 0 && min === "TLS1.3") {
    throw new ConfigError("cipher-suites", "cannot be set when --tls-min-version is TLS1.3");
  }
  return {
    minVersion: versionNames[min],
    maxVersion: versionNames[max],
    ciphers: suites.length > 0 ? opensslCiphers(suites) : null,
  };
}

function pairOf(flags: RunFlags, certFlag: FlagName, keyFlag: FlagName): CertificateFiles | null {
  const certificate = file(flags, certFlag);
  const key = file(flags, keyFlag);
  if (certificate === null && key === null) return null;
  if (certificate === null) throw new ConfigError(keyFlag, `requires a certificate; set --${certFlag} too`);
  if (key === null) throw new ConfigError(certFlag, `requires a private key; set --${keyFlag} too`);
  return { type: "files", certificate, key };
}

/** An empty path is as none, as in etcd. */
function file(flags: RunFlags, flag: FlagName): NamedFile | null {
  const path = flags[flag];
  return path === undefined || path === "" ? null : { flag, path };
}
