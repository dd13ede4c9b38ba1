/** What a port that speaks TLS shows of itself, and whom it lets in. Types only; agent/config/tls.ts makes them from flags. */
import type { ClientTls, ClientTlsFlags } from "./client-tls.ts";

/** A file, and the flag (without dashes) that named it: every message about it has both. */
export interface NamedFile {
  readonly flag: string;
  readonly path: string;
}

export interface CertificateFiles {
  readonly type: "files";
  readonly certificate: NamedFile;
  readonly key: NamedFile;
}

/** Made at the first start, and kept in a directory. */
export interface SelfSigned {
  readonly type: "self-signed";
  readonly flag: string;
  readonly directory: string;
  /** Names and addresses that it is for. */
  readonly hosts: readonly string[];
  readonly validityYears: number;
}

export interface TlsVersions {
  readonly minVersion: "TLSv1.2" | "TLSv1.3";
  readonly maxVersion: "TLSv1.2" | "TLSv1.3";
  /** In OpenSSL's words; null: its choice. */
  readonly ciphers: string | null;
}

export interface PortTls extends TlsVersions {
  readonly identity: CertificateFiles | SelfSigned;
  /** Who connects must show a certificate that the authorities signed. */
  readonly requireCertificate: boolean;
  /** The common name of that certificate is the user who calls. */
  readonly namesUser: boolean;
  /** Null: the system's authorities. */
  readonly ca: NamedFile | null;
  /** Certificates that are no longer good. */
  readonly revoked: NamedFile | null;
  /** Common names that may connect; empty: all. */
  readonly allowedNames: readonly string[];
  /** The certificate must be for one of these hosts; empty: for any. */
  readonly allowedHosts: readonly string[];
  /** Whether a certificate that names hosts must name the one that it comes from. */
  readonly checkAddress: boolean;
}

/** How this process shows itself when it connects; `flags` named the files. */
export interface DialTls {
  readonly tls: ClientTls;
  readonly flags: ClientTlsFlags;
}

/** Both directions of the peer port. */
export interface PeerTls {
  /** Null: no URL to listen on is https. */
  readonly port: PortTls | null;
  readonly dial: DialTls & {
    readonly allowedNames: readonly string[];
    readonly allowedHosts: readonly string[];
  };
}
