/** A server's cluster key, which operators know as the recovery key, and its rotation (DESIGN.md). */
import { existsSync } from "node:fs";
import { utf8 } from "../../../base/bytes.ts";
import { messageOf } from "../../../base/errors.ts";
import type { Logger } from "../../../base/ports.ts";
import { SerialQueue } from "../../../base/serial-queue.ts";
import { type KvClient, KvError } from "../../../store/state/kv.ts";
import { TrustError } from "../core/errors.ts";
import { recipientsOfNewKey } from "../core/key-rotation.ts";
import { type AuthorityRecord, trustPrefix } from "../core/records.ts";
import { newClusterKey, previousClusterKey, unsealIssuer, withClusterKey } from "../host/ca.ts";
import { type HostFiles, writePrivateFile } from "../host/host-files.ts";
import {
  newEncryptionKey,
  publicEncryptionKey,
  unwrapAsServer,
  wrapForServer,
} from "../host/key-wrapping.ts";
import type { RecordStore } from "./record-store.ts";

export interface EncryptionKey {
  readonly privateKey: string;
  readonly publicKey: string;
}

/** Creates the key at the first call. Null if the file cannot be used, which must not keep a server with a full disk from starting. */
export async function openEncryptionKey(files: HostFiles, logger: Logger): Promise<EncryptionKey | null> {
  const path = files.encryptionKeyPath;
  try {
    if (!existsSync(path)) await writePrivateFile(path, newEncryptionKey());
    const privateKey = files.encryptionKey();
    return { privateKey, publicKey: publicEncryptionKey(privateKey) };
  } catch (error) {
    logger.warn(
      { path, error: messageOf(error) },
      "cannot use this server's encryption key, so the recovery key cannot be rotated; repair or delete the file and restart the agent",
    );
    return null;
  }
}

export function recordKeyHandedOut(records: RecordStore): Promise<void> {
  return records.change(({ authority }) => [["ca", "current", { ...authority, isKeyHandedOut: true }]]);
}

export interface ClusterKeyModules {
  readonly kv: KvClient;
  readonly records: RecordStore;
  readonly files: HostFiles;
}

export class ClusterKey {
  readonly #own: EncryptionKey | null;
  readonly #modules: ClusterKeyModules;
  /** The contents of the file. */
  #saved: string;
  readonly #saving = new SerialQueue();
  #finishing: Promise<void> | null = null;
  #reencrypt: (() => Promise<void>) | null = null;

  constructor(own: EncryptionKey | null, modules: ClusterKeyModules) {
    this.#own = own;
    this.#modules = modules;
    this.#saved = modules.files.clusterKey();
  }

  /** The key that this record is encrypted with. A server that joined after the last rotation has it only in its file. Throws TrustError. */
  of(authority: AuthorityRecord): string {
    const wrapped = this.#own && authority.serverKeys?.[this.#own.publicKey];
    if (wrapped) return unwrapAsServer(wrapped, this.#own!.privateKey);
    try {
      // A server that missed a rotation and lost its encryption key must not encrypt secrets with the retired key.
      if (authority.serverKeys) unsealIssuer(authority, this.#saved);
    } catch (cause) {
      const problem = `${this.#modules.files.clusterKeyPath} does not hold the current recovery key`;
      throw new TrustError(
        "trust.unavailable",
        `${problem}; copy it from another server and restart the agent`,
        cause,
      );
    }
    return this.#saved;
  }

  /**
   * Returns the key, and records that an admin has it. Without a quorum it falls back to this server's copy, because a restore needs the
   * key when the quorum is lost.
   */
  async handOut(): Promise<string> {
    const { records } = this.#modules;
    const unlessStoreFails = (error: unknown): null => {
      if (error instanceof KvError || error instanceof TrustError) return null;
      throw error;
    };
    const latest = await records.authority("linearizable").catch(unlessStoreFails);
    const key = this.of(latest ?? (await records.authority("local")));
    if (latest && !latest.isKeyHandedOut) await recordKeyHandedOut(records).catch(unlessStoreFails);
    return key;
  }

  /** Needs a quorum. */
  async isHandedOut(): Promise<boolean> {
    return (await this.#modules.records.authority("linearizable")).isKeyHandedOut === true;
  }

  /** The current key, followed during a rotation by the previous one. Needs a quorum. */
  async keys(): Promise<readonly [string, ...string[]]> {
    const authority = await this.#modules.records.authority("linearizable");
    const key = this.of(authority);
    return authority.previousKey === undefined
      ? [key]
      : [key, previousClusterKey(authority.previousKey, key)];
  }

  /** Registers the step of a rotation that encrypts all secrets with the current key. */
  onRotation(reencrypt: () => Promise<void>): void {
    this.#reencrypt = reencrypt;
  }

  /** Switches to a new key in one change, and returns it. `finishRotation` does the rest. */
  async rotate({ isHandedOut = true } = {}): Promise<string> {
    // The secrets could not be encrypted again, and the old key would stay useful.
    const { errors } = await this.#modules.kv.status({});
    if (errors.some((error) => error.includes("NOSPACE")))
      throw new TrustError(
        "trust.conflict",
        "the store is full, so the recovery key was not changed; free space as agent status describes",
      );
    const key = newClusterKey();
    await this.#modules.records.change((state) => {
      const serverKeys = Object.fromEntries(
        recipientsOfNewKey(state).map((each) => [each, wrapForServer(key, each)]),
      );
      const rotated = withClusterKey(state.authority, this.of(state.authority), key);
      const isKeyHandedOut = isHandedOut || undefined;
      return [["ca", "current", { ...rotated, serverKeys, isKeyHandedOut, isKeyExposed: undefined }]];
    });
    // The store has the key, and the file is written again later.
    await this.save().catch((error: unknown) => {
      if (!(error instanceof TrustError)) throw error;
    });
    return key;
  }

  /** Brings the file up to date with this server's copy of the store. */
  save(): Promise<void> {
    return this.#saving.run(async () => {
      const key = this.of(await this.#modules.records.authority("local"));
      if (key === this.#saved) return;
      await this.#modules.files.writeClusterKey(key);
      this.#saved = key;
    });
  }

  /** Removes all that the previous key decrypts from the store. Can be repeated, and does nothing unless a rotation is unfinished. */
  finishRotation(): Promise<void> {
    this.#finishing ??= this.#finish().finally(() => {
      this.#finishing = null;
    });
    return this.#finishing;
  }

  async #finish(): Promise<void> {
    const { kv, records } = this.#modules;
    const { previousKey } = await records.authority("local");
    if (previousKey === undefined || this.#reencrypt === null) return;
    await this.#reencrypt();
    // Snapshots include the history, in which the CA's key and the secrets are still encrypted with the previous key.
    const { header } = await kv.range({ key: utf8.encode(trustPrefix) });
    await kv.compact({ revision: header!.revision, physical: true }).catch((error: unknown) => {
      if (!(error instanceof KvError && error.code === "kv.compacted")) throw error;
    });
    await records.change(({ authority: { previousKey: stored, ...authority } }) =>
      stored === previousKey ? [["ca", "current", authority]] : [],
    );
  }
}
