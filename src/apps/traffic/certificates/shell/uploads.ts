/** Uploaded certificates. They share one record, so that a host finds the one for a name without a scan. */
import { AgentError } from "../../../../base/errors.ts";
import { sleep } from "../../../../base/sleep.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { certificateKeys, secretNames, type Upload, uploadsIn } from "../core/records.ts";
import type { CertificateModules } from "./ports.ts";
import type { CertificateStore } from "./store.ts";

const recordBytesMax = 256 * 1024;
const waitMs = { max: 10 * 60_000, failed: 1000 } as const;

export class Uploads {
  readonly #store: CertificateStore;
  readonly #modules: CertificateModules;
  #changed = new AbortController();

  constructor(store: CertificateStore, modules: CertificateModules) {
    this.#store = store;
    this.#modules = modules;
    store.signal.addEventListener("abort", () => this.changed());
    void this.#maintain();
  }

  /** Call it when the record has changed. */
  changed(): void {
    this.#changed.abort();
  }

  /** Replaces the upload with the same first name. */
  async add(text: string): Promise<Upload> {
    const leaf = this.#modules.pki.readLeaf(text, this.#modules.clock.wallMs());
    if ("problem" in leaf)
      throw new ServiceError("services.invalid", `cannot use the certificate: ${leaf.problem}`);
    const { pem, names, notBefore, notAfter, issuer } = leaf;
    const version = await this.#store.writeSecret(secretNames.upload(names[0]!), pem);
    const upload: Upload = { names, version, notBefore, notAfter, issuer };
    await this.#replace(names[0]!, (before) => {
      // The concurrent upload may already have pruned this one's secret.
      if (before && before.version > version)
        throw conflict(`another certificate for ${names[0]} was uploaded meanwhile; try again`);
      return { ...upload, previous: before?.lost ? undefined : before?.version };
    });
    return upload;
  }

  remove(name: string): Promise<void> {
    return this.#replace(name, () => undefined);
  }

  async #replace(name: string, decide: (before: Upload | undefined) => Upload | undefined): Promise<void> {
    let [before, after]: (Upload | undefined)[] = [];
    await this.#store.change((records) => {
      const all = uploadsIn(records);
      before = all.find(({ names }) => names[0] === name);
      after = decide(before);
      if (after === before) return {};
      const uploads = [...all.filter((each) => each !== before), ...(after ? [after] : [])];
      if (after?.version !== before?.version && after && JSON.stringify(uploads).length > recordBytesMax)
        throw conflict(
          "there are too many uploaded certificates; remove some with agent certificate remove NAME",
        );
      return { [certificateKeys.uploads]: uploads.length > 0 ? { format: 1, uploads } : null };
    });
    await this.#store.prune(secretNames.upload(name), before, after);
  }

  /** Marks the uploads that have expired or lost their secret. */
  async #maintain(): Promise<void> {
    const { clock, logger } = this.#modules;
    const verified = new Set<number>();
    while (!this.#store.signal.aborted) {
      this.#changed = new AbortController();
      let delayMs: number = waitMs.max;
      try {
        for (const { names, version, notAfter, expired, lost } of uploadsIn(this.#store.records())) {
          const mark = (flag: Partial<Upload>): Promise<void> =>
            this.#replace(names[0]!, (now) => (now?.version === version ? { ...now, ...flag } : now));
          if (lost || (expired && notAfter <= clock.wallMs())) continue;
          if (
            !verified.has(version) &&
            !(await this.#store.hasSecret(secretNames.upload(names[0]!), version))
          )
            await mark({ lost: true });
          else if (notAfter <= clock.wallMs()) await mark({ expired: true });
          // The clock of an earlier leader was ahead.
          else if (expired) await mark({ expired: undefined });
          else delayMs = Math.min(delayMs, Math.ceil(notAfter - clock.wallMs()));
          verified.add(version);
        }
      } catch (error) {
        if (this.#store.signal.aborted) return;
        if (!(error instanceof AgentError)) throw error;
        logger.warn({ problem: error.message }, "failed to update the uploaded certificates; retrying");
        delayMs = waitMs.failed;
      }
      await sleep(clock, delayMs, this.#changed.signal);
    }
  }
}
