/** Writes and renews the certificates and endpoints of this host's replicas. The files are the only state, so they survive a restart. */
import { createPublicKey } from "node:crypto";
import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "../../../../base/errors.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import { TaskLoop } from "../../../../base/task-loop.ts";
import { unavailable } from "../../../../cluster/records/core/service-error.ts";
import { TrustError } from "../../../../cluster/trust/core/errors.ts";
import { newKeyPair } from "../../../../cluster/trust/host/ca.ts";
import { readOrEmpty } from "../../../../host/read-file.ts";
import { runFilesOf } from "../../driver/core/unit.ts";
import type { Owner } from "../../driver/host/process-settings.ts";
import type { StoreAccess } from "../../driver/host/replica-host.ts";
import type { StoreCredentials } from "../shell/leader.ts";

interface Modules {
  readonly fetch: (unit: string, publicKey: string) => Promise<StoreCredentials>;
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly logger: Logger;
}

const retryMs = { first: 250, max: 5000 } as const;

export class CredentialFiles implements StoreAccess {
  readonly #runDirectory: string;
  readonly #modules: Modules;
  readonly #queue = new SerialQueue();
  /** By unit, the host's trust state that its files have yet to be renewed for. */
  #outdated = new Map<string, string>();
  #state = "";
  #loop: TaskLoop | null = null;

  constructor(options: { readonly runDirectory: string }, modules: Modules) {
    this.#runDirectory = options.runDirectory;
    this.#modules = modules;
  }

  /** A restart keeps its files, and so needs no quorum. */
  async prepare(unit: string, reader: Owner | null): Promise<void> {
    const { store, storeVariables } = runFilesOf(this.#runDirectory, unit);
    if (existsSync(storeVariables)) return;
    const key = this.#keyPathOf(unit);
    mkdirSync(store, { recursive: true });
    chmodSync(store, 0o755);
    if (!existsSync(key)) publish(key, newKeyPair().privateKey, reader);
    await this.#renew(unit).catch((cause: unknown) => {
      throw unavailable(`failed to get a certificate for the store: ${messageOf(cause)}`);
    });
  }

  /** See RenewReplicas. */
  renewFor(state: string): boolean {
    if (state !== this.#state) {
      this.#state = state;
      const all = existsSync(this.#runDirectory) ? readdirSync(this.#runDirectory) : [];
      const units = all.filter((unit) => existsSync(this.#keyPathOf(unit)));
      this.#outdated = new Map(units.map((unit) => [unit, state]));
    }
    if (this.#outdated.size === 0) return true;
    this.#loop ??= new TaskLoop(
      { action: "renew the store certificates of replicas", retryMs, step: () => this.#renewOutdated() },
      this.#modules,
    );
    this.#loop.wake();
    return false;
  }

  async #renewOutdated(): Promise<number> {
    let problem: string | undefined;
    for (const [unit, state] of [...this.#outdated]) {
      try {
        await this.#renew(unit);
      } catch (error) {
        const isUnassigned = error instanceof TrustError && error.code === "trust.not-found";
        if (!isUnassigned && existsSync(this.#keyPathOf(unit))) {
          problem = `${unit}: ${messageOf(error)}`;
          continue;
        }
      }
      if (state === this.#state) this.#outdated.delete(unit);
    }
    if (problem) throw unavailable(problem);
    return Number.POSITIVE_INFINITY;
  }

  /** The key stays the same, so a program never reads a certificate and a key that do not match. */
  #renew(unit: string): Promise<void> {
    const { store, storeVariables } = runFilesOf(this.#runDirectory, unit);
    return this.#queue.run(async () => {
      const key = readOrEmpty(this.#keyPathOf(unit));
      const publicKey = createPublicKey(key).export({ type: "spki", format: "pem" }).toString();
      const { certificate, authorities, servers, prefix } = await this.#modules.fetch(unit, publicKey);
      // The replica was stopped meanwhile.
      if (key !== readOrEmpty(this.#keyPathOf(unit))) return;
      publish(join(store, "ca.crt"), authorities.join(""));
      publish(join(store, "client.crt"), certificate);
      publish(join(store, "endpoints"), `${servers.join()}\n`);
      const hosts = servers.map((url) => new URL(url).host);
      publish(
        storeVariables,
        `ARGOSY_STORE_PREFIX=${prefix}\nARGOSY_STORE_ENDPOINTS=${servers.join()}\nARGOSY_STORE_HOSTS=${hosts.join()}\n`,
      );
    }, unit);
  }

  #keyPathOf(unit: string): string {
    return join(runFilesOf(this.#runDirectory, unit).store, "client.key");
  }
}

/** Atomic. Without a `reader`, any user of the replica can read the file; on the host, the run directory protects it. */
function publish(path: string, text: string, reader: Owner | null = null): void {
  const partial = `${path}.new`;
  writeFileSync(partial, text, { mode: 0o600 });
  if (reader) chownSync(partial, reader.uid, reader.gid);
  else chmodSync(partial, 0o644);
  renameSync(partial, path);
}
