/** The secrets that the proxy needs. They are kept in its directory, so that the next agent needs no leader to adopt it. */
import { createHash } from "node:crypto";
import { messageOf } from "../../../../base/errors.ts";
import { proxyFiles, secretKey } from "../core/names.ts";
import type { SecretRef } from "../core/state.ts";
import type { RunDirectory } from "./run-directory.ts";

/** At most 100 per call. Rejects without a leader. Null: the secret no longer exists. */
export type FetchSecrets = (refs: readonly SecretRef[]) => Promise<(Uint8Array | null)[]>;

const refsPerCall = 100;

export class SecretCache {
  readonly #files: RunDirectory;
  readonly #fetch: FetchSecrets;
  #stored = new Set<string>();
  /** By `secretKey`, why the last fetch failed. */
  readonly #problems = new Map<string, string>();
  /** Fetched, and not yet stored. A fetch may end after the directory was deleted, so it writes nothing itself. */
  readonly #arrived = new Map<string, string>();
  #fetching: Promise<void> | null = null;

  constructor(files: RunDirectory, fetch: FetchSecrets) {
    this.#files = files;
    this.#fetch = fetch;
  }

  get hasArrivals(): boolean {
    return this.#arrived.size > 0;
  }

  has(ref: SecretRef): boolean {
    return this.#stored.has(fileOf(ref));
  }

  read(ref: SecretRef): Promise<string | null> {
    return this.#files.read(`${proxyFiles.secrets}/${fileOf(ref)}`);
  }

  problemOf(ref: SecretRef): string {
    return (
      this.#problems.get(secretKey(ref)) ?? "it has not arrived yet; check the cluster with agent status"
    );
  }

  /** Never rejects. While a fetch is running, it only waits for that one. */
  fetch(refs: readonly SecretRef[]): Promise<void> {
    const missing = refs.filter((ref) => !this.has(ref) && !this.#arrived.has(fileOf(ref)));
    if (missing.length === 0) return Promise.resolve();
    this.#fetching ??= this.#fetchAll([
      ...new Map(missing.map((ref) => [secretKey(ref), ref])).values(),
    ]).finally(() => {
      this.#fetching = null;
    });
    return this.#fetching;
  }

  /** Stores what has arrived, and reads which secrets the directory has. */
  async store(): Promise<void> {
    for (const [file, text] of this.#arrived) {
      await this.#files.write(`${proxyFiles.secrets}/${file}`, text);
      this.#arrived.delete(file);
    }
    this.#stored = new Set(await this.#files.list(proxyFiles.secrets));
  }

  async keepOnly(refs: readonly SecretRef[]): Promise<void> {
    const kept = new Set(refs.map(fileOf));
    await this.#files.keepOnly(proxyFiles.secrets, kept);
    this.#stored = new Set([...kept].filter((file) => this.#stored.has(file)));
  }

  async #fetchAll(refs: readonly SecretRef[]): Promise<void> {
    const problems = new Map<string, string>();
    for (let start = 0; start < refs.length; start += refsPerCall) {
      const some = refs.slice(start, start + refsPerCall);
      try {
        const values = await this.#fetch(some);
        for (const [index, ref] of some.entries()) {
          const value = values[index];
          if (value) this.#arrived.set(fileOf(ref), new TextDecoder().decode(value));
          else
            problems.set(secretKey(ref), `version ${ref.version} no longer exists; deploy the service again`);
        }
      } catch (error) {
        for (const ref of refs.slice(start))
          problems.set(secretKey(ref), `failed to fetch it: ${messageOf(error)}`);
        break;
      }
    }
    this.#problems.clear();
    for (const [key, problem] of problems) this.#problems.set(key, problem);
  }
}

function fileOf(ref: SecretRef): string {
  return createHash("sha256").update(secretKey(ref)).digest("hex");
}
