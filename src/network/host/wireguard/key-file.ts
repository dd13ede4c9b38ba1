/**
 * This host's WireGuard key: a file with the private key in base64 and nothing else, readable by its owner alone, made at the first
 * use (flannel.md 4.5). Peers know the host by the public key, so it must survive a restart.
 */
import { createPrivateKey, createPublicKey, randomBytes } from "node:crypto";
import { linkSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { AgentError, messageOf } from "../../../base/errors.ts";
import { readOrNull } from "../../../host/read-file.ts";
import { syncPathBlocking } from "../../../host/sync-directory.ts";
import type { KeyRotation } from "../../core/backends/backend.ts";

/** The file of the private key cannot be read or made, or holds something else. */
class WireguardError extends AgentError<{ readonly code: "wireguard.key"; readonly path: string }> {
  override readonly name = "WireguardError";
}

/** Both base64 of 32 bytes. */
export interface WireguardKey {
  readonly privateKey: string;
  readonly publicKey: string;
}

/** What stands before the bytes of a private key in the form that node:crypto reads (RFC 8410). */
const pkcs8Prefix = Buffer.from("302e020100300506032b656e04220420", "hex");

/** Reads the key, or makes one. Throws WireguardError. */
export function wireguardKey(path: string): WireguardKey {
  const privateKey = readKey(path) ?? makeKey(path);
  const bytes = Buffer.from(privateKey, "base64");
  if (bytes.length !== 32 || bytes.toString("base64") !== privateKey)
    throw new WireguardError(
      `${path} does not contain a valid WireGuard key (32 bytes in base64); fix the file, or remove it to generate a new key`,
      { code: "wireguard.key", path },
    );
  const key = createPrivateKey({ key: Buffer.concat([pkcs8Prefix, bytes]), format: "der", type: "pkcs8" });
  const publicKey = createPublicKey(key).export({ format: "der", type: "spki" }).subarray(-32);
  return { privateKey, publicKey: publicKey.toString("base64") };
}

/**
 * Replaces the key once for each request, which a file beside the key records. That file is written last: after a crash in between, the
 * key is replaced again. Throws WireguardError.
 */
export function rotatedKey(path: string, { network, id }: KeyRotation): WireguardKey {
  const record = `${path}.rotation-${encodeURIComponent(network)}`;
  if (readKey(record) === id) return wireguardKey(path);
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
    replaceFile(path, randomKey());
    replaceFile(record, id);
  } catch (error) {
    throw unusable(path, error);
  }
  return wireguardKey(path);
}

function replaceFile(path: string, text: string): void {
  const draft = `${path}.new`;
  rmSync(draft, { force: true });
  writeFileSync(draft, text, { mode: 0o400, flag: "wx", flush: true });
  renameSync(draft, path);
  syncPathBlocking(path);
}

function randomKey(): string {
  const bytes = randomBytes(32);
  bytes[0]! &= 248;
  bytes[31] = (bytes[31]! & 127) | 64;
  return bytes.toString("base64");
}

function readKey(path: string): string | null {
  try {
    return readOrNull(path)?.trim() ?? null;
  } catch (error) {
    throw unusable(path, error);
  }
}

/** Never half a file, and never over another's: the name appears with its content, and who comes second reads it. */
function makeKey(path: string): string {
  const key = randomKey();
  const draft = `${path}.${randomBytes(4).toString("hex")}`;
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
    writeFileSync(draft, key, { mode: 0o400, flag: "wx", flush: true });
    linkSync(draft, path);
    syncPathBlocking(path);
    return key;
  } catch (error) {
    const made = (error as NodeJS.ErrnoException).code === "EEXIST" ? readKey(path) : null;
    if (made !== null) return made;
    throw unusable(path, error);
  } finally {
    rmSync(draft, { force: true });
  }
}

function unusable(path: string, error: unknown): WireguardError {
  return new WireguardError(
    `cannot use WireGuard key file ${path}: ${messageOf(error)}`,
    { code: "wireguard.key", path },
    { cause: error },
  );
}
