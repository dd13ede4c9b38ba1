/** The files that make a data directory part of a secured cluster (docs/internals/format-trust.md). */

import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { errnoOf, messageOf } from "../../../base/errors.ts";
import { jsonOrNull } from "../../../base/json.ts";
import type { Logger } from "../../../base/ports.ts";
import { replaceFile, UnsafePathError } from "../../../host/replace-file.ts";
import { type Dialing, dialing } from "../../../host/tls/dialing.ts";
import { certificateBlocks } from "../../../host/tls/trust.ts";
import { TrustError } from "../core/errors.ts";
import type { RoleFields } from "../core/records.ts";

const parsedMax = 16;

export interface HostSettings extends RoleFields {
  readonly format: 1;
  readonly cluster: string;
  readonly name: string;
  readonly address: string;
  /** Behind 1:1 NAT: the address of the interface that receives the traffic for `address`. */
  readonly localAddress?: string | undefined;
  /** Client URLs of the servers, as last known. */
  readonly servers: readonly string[];
  /** Set on the host where `agent init` ran. */
  readonly isFounder?: true;
  /** Set if it encrypted the overlay, so that resuming it cannot ignore `--encrypt`. */
  readonly isEncrypted?: true;
}

export class HostFiles {
  /** Every check-in reads the certificates, which rarely change. */
  readonly #parsed = new Map<string, X509Certificate>();
  readonly dataDir: string;
  /** Written last: its presence means that the other files are complete. */
  readonly settingsPath: string;
  /** Exists while `agent init` or `agent join` is unfinished, and holds the secret of that attempt. */
  readonly attemptPath: string;
  readonly tlsDirectory: string;
  /** Certificate and private key in one file, so that a renewal replaces both at once. */
  readonly identityPath: string;
  /** During a change of role: the identity for the next role, and the response to the commit. */
  readonly nextIdentityPath: string;
  readonly nextRolePath: string;
  readonly authoritiesPath: string;
  readonly clusterKeyPath: string;
  readonly encryptionKeyPath: string;
  readonly revokedServersPath: string;

  constructor(dataDir: string) {
    this.dataDir = resolve(dataDir);
    this.settingsPath = join(this.dataDir, "host.json");
    this.attemptPath = join(this.dataDir, "setup-attempt");
    this.tlsDirectory = join(this.dataDir, "tls");
    this.identityPath = join(this.tlsDirectory, "host.pem");
    this.nextIdentityPath = join(this.tlsDirectory, "next-host.pem");
    this.nextRolePath = join(this.tlsDirectory, "next-role.json");
    this.authoritiesPath = join(this.tlsDirectory, "ca.pem");
    this.clusterKeyPath = join(this.dataDir, "cluster.key");
    this.encryptionKeyPath = join(this.tlsDirectory, "encryption.key");
    this.revokedServersPath = join(this.tlsDirectory, "revoked-servers");
  }

  /** Null if the directory is not part of a secured cluster. Throws TrustError. */
  settings(): HostSettings | null {
    if (!existsSync(this.settingsPath)) return null;
    const settings: Partial<HostSettings> | null = jsonOrNull(this.#read(this.settingsPath));
    if (Number(settings?.format) > 1)
      throw new TrustError(
        "trust.invalid",
        `${this.settingsPath} was written by a newer release; upgrade this host`,
      );
    const texts = [settings?.cluster, settings?.name, settings?.role, settings?.address];
    if (texts.every((text) => typeof text === "string") && Array.isArray(settings?.servers))
      return settings as HostSettings;
    throw new TrustError(
      "trust.invalid",
      `${this.settingsPath} is damaged; run agent reset --force and join again`,
    );
  }

  /** Throws TrustError if the directory is, or was about to become, part of a secured cluster: served any other way, its data would be exposed. */
  assertUnclaimed(): void {
    if (existsSync(this.settingsPath))
      throw new TrustError(
        "trust.conflict",
        `${this.dataDir} belongs to a cluster created by agent init; start it with agent run --data-dir`,
      );
    if (existsSync(this.attemptPath))
      throw new TrustError(
        "trust.conflict",
        `${this.dataDir} holds an unfinished agent init or agent join; repeat that command, or run agent reset`,
      );
  }

  isChangingRole(): boolean {
    return existsSync(this.nextIdentityPath) || existsSync(this.nextRolePath);
  }

  clusterKey(): string {
    return this.#read(this.clusterKeyPath).trim();
  }

  encryptionKey(): string {
    return this.#read(this.encryptionKeyPath);
  }

  revokedServers(): string[] {
    return existsSync(this.revokedServersPath)
      ? (this.#read(this.revokedServersPath).match(/\w+/g) ?? [])
      : [];
  }

  certificate(): X509Certificate {
    return this.#parse(this.identityPath, this.#read(this.identityPath));
  }

  /** The certificate and its private key. */
  identity(): string {
    return this.#read(this.identityPath);
  }

  authorities(): string[] {
    return certificateBlocks(Buffer.from(this.#read(this.authoritiesPath))).map((block) =>
      this.#parse(this.authoritiesPath, block).toString(),
    );
  }

  /** Connects as this host, with whatever the files hold at that moment. */
  dialing(logger: Logger, identityPath: string = this.identityPath): Dialing {
    const tls = { caFile: this.authoritiesPath, certFile: identityPath, keyFile: identityPath };
    return dialing(
      { tls, flags: { caFile: "data-dir", certFile: "data-dir", keyFile: "data-dir" } },
      { logger },
    );
  }

  writeSettings(settings: HostSettings): Promise<void> {
    return writePrivateFile(this.settingsPath, `${JSON.stringify(settings, null, 2)}\n`);
  }

  writeAuthorities(authorities: readonly string[]): Promise<void> {
    return writePrivateFile(this.authoritiesPath, authorities.join(""));
  }

  writeIdentity(certificate: string, privateKey: string): Promise<void> {
    return writePrivateFile(this.identityPath, certificate + privateKey);
  }

  writeClusterKey(clusterKey: string): Promise<void> {
    return writePrivateFile(this.clusterKeyPath, `${clusterKey}\n`);
  }

  writeRevokedServers(ids: readonly string[]): Promise<void> {
    return writePrivateFile(this.revokedServersPath, `${ids.join("\n")}\n`);
  }

  #parse(path: string, text: string): X509Certificate {
    try {
      if (this.#parsed.size >= parsedMax) this.#parsed.clear();
      if (!this.#parsed.has(text)) this.#parsed.set(text, new X509Certificate(text));
      return this.#parsed.get(text)!;
    } catch (cause) {
      throw new TrustError(
        "trust.invalid",
        `${path} is damaged; restore it, or run agent reset --force and join again`,
        cause,
      );
    }
  }

  #read(path: string): string {
    try {
      return readFileSync(path, "utf8");
    } catch (cause) {
      const advice =
        errnoOf(cause) === "EACCES" ? "run as root" : "restore it, or run agent reset --force and join again";
      throw new TrustError(
        "trust.invalid",
        `cannot read ${path} (${errnoOf(cause) ?? messageOf(cause)}); ${advice}`,
        cause,
      );
    }
  }
}

/** Atomic and durable, readable only by the owner. Throws TrustError. */
export async function writePrivateFile(path: string, text: string): Promise<void> {
  try {
    await replaceFile(path, text, { mode: 0o600, directoryMode: 0o700 });
  } catch (cause) {
    if (cause instanceof UnsafePathError) throw new TrustError("trust.invalid", cause.message, cause);
    const errno = errnoOf(cause);
    const advice =
      errno === "EACCES" ? "run as root, or choose another directory" : "check the free disk space";
    throw new TrustError(
      "trust.unavailable",
      `cannot write to ${dirname(path)} (${errno ?? messageOf(cause)}); ${advice}`,
      cause,
    );
  }
}
