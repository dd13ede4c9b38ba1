/** The leader's loop. It plans each name whose records or timer have changed, and runs the tasks with bounded concurrency. */
import { AgentError } from "../../../../base/errors.ts";
import { Instant } from "../../../../base/ids.ts";
import type { Timer } from "../../../../base/ports.ts";
import { TaskLoop } from "../../../../base/task-loop.ts";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { ChangeQueue } from "../../../../units/core/change-queue.ts";
import { ingressSettingsIn, ingressSettingsKey } from "../../../spec/model/ingress.ts";
import { isWildcard } from "../core/names.ts";
import {
  type AcmeSettings,
  acmeSettingsOf,
  type Facts,
  nextTask,
  type Progress,
  type Task,
} from "../core/plan.ts";
import {
  accountIn,
  certificateKeys,
  hasNewerRecord,
  nameRecordAt,
  nameRecordIn,
  uploadsIn,
} from "../core/records.ts";
import { indexUploads, type UploadIndex } from "../core/served.ts";
import { endpointsPrefix, WantedNames } from "../core/wanted.ts";
import { Issuer } from "./issuer.ts";
import type { CertificateModules } from "./ports.ts";
import type { CertificateStore } from "./store.ts";

/** Each kind of work has its own limit, so that names that hang or keep failing do not delay the others. */
const concurrency = {
  store: 4,
  sign: 1,
  check: 8,
  recheck: 8,
  order: 4,
  resume: 16,
  "renewal-info": 2,
} as const;
type Pool = keyof typeof concurrency;

const sliceMs = 4;
/** Plans use the wall clock, which may jump. */
const waitMsMax = 10 * 60_000;
const retryMs = { store: 1000, unsupported: 60_000 } as const;

interface Name {
  progress: Progress;
  timer?: Timer;
  /** A task is running, or has just failed. */
  isBusy?: boolean;
}

export class CertificateManager {
  readonly wanted = new WantedNames();
  readonly issuer: Issuer;
  readonly #store: CertificateStore;
  readonly #modules: CertificateModules;
  readonly #names = new Map<string, Name>();
  readonly #changedKeys = new ChangeQueue();
  readonly #unplanned = new ChangeQueue();
  readonly #pools = new Map(
    Object.keys(concurrency).map((pool) => [pool as Pool, { running: 0, waiting: new ChangeQueue() }]),
  );
  #settings: AcmeSettings | null = acmeSettingsOf({});
  #uploads: UploadIndex = new Map();
  #pause = "";
  readonly #loop: TaskLoop;

  constructor(store: CertificateStore, modules: CertificateModules) {
    this.issuer = new Issuer(store, modules);
    this.#store = store;
    this.#modules = modules;
    this.#loop = new TaskLoop(
      { action: "plan certificates", gapMs: 1, step: () => this.#runSlice() },
      { ...modules, signal: store.signal },
    );
    store.signal.addEventListener("abort", () => {
      for (const { timer } of this.#names.values()) timer?.cancel();
    });
    this.recordsChanged(store.records().keys());
  }

  recordsChanged(keys: Iterable<string>): void {
    for (const key of keys)
      if (key.startsWith(endpointsPrefix) || key.startsWith("certificates/") || key === ingressSettingsKey)
        this.#changedKeys.add(key);
    this.#loop.wake();
  }

  /** The current facts, or null if the settings are unreadable. A command needs them at once, so this is not sliced. */
  facts(): Facts | null {
    while (this.#changedKeys.size > 0) this.#read(this.#changedKeys.take()!);
    const { wanted } = this;
    const [records, wallMs] = [this.#store.records(), this.#modules.clock.wallMs()];
    return this.#settings && { records, wanted, uploads: this.#uploads, settings: this.#settings, wallMs };
  }

  /** Forgets the delay after failed name checks. */
  retry(host: string): void {
    const name = this.#names.get(host);
    if (name) name.progress.checkAt = undefined;
    this.#unplanned.add(host);
    this.#loop.wake();
  }

  #runSlice(): number {
    const { clock } = this.#modules;
    const end = clock.now() + sliceMs;
    while (this.#hasWork() && clock.now() < end) this.#step();
    return this.#hasWork() ? 0 : Number.POSITIVE_INFINITY;
  }

  #hasWork(): boolean {
    return this.#changedKeys.size + this.#unplanned.size > 0 || this.#freePool() !== undefined;
  }

  #freePool(): Pool | undefined {
    for (const [pool, { running, waiting }] of this.#pools)
      if (waiting.size > 0 && running < concurrency[pool]) return pool;
    return undefined;
  }

  #step(): void {
    const pool = this.#freePool();
    if (this.#changedKeys.size > 0) this.#read(this.#changedKeys.take()!);
    else if (pool) this.#plan(this.#pools.get(pool)!.waiting.take()!, pool);
    else this.#plan(this.#unplanned.take()!, null);
  }

  #read(key: string): void {
    const records = this.#store.records();
    let hosts: string[] = [];
    let affectsAll = false;
    if (key.startsWith(endpointsPrefix)) hosts = this.wanted.update(records, key);
    else if (key.startsWith(certificateKeys.names)) hosts = [nameRecordAt(records, key)?.host ?? []].flat();
    else if (key === certificateKeys.account) {
      const before = this.#pause;
      this.#pause = JSON.stringify(accountIn(records)?.pause ?? null);
      affectsAll = this.#pause !== before;
    } else {
      this.#uploads = indexUploads(uploadsIn(records));
      if (key === ingressSettingsKey) this.#readSettings();
      affectsAll = true;
    }
    for (const host of hosts) this.#unplanned.add(host);
    const suffixes = hosts.filter(isWildcard).map((host) => host.slice(1));
    if (!affectsAll && suffixes.length === 0) return;
    for (const host of this.#names.keys())
      if (affectsAll || suffixes.includes(host.slice(host.indexOf(".")))) this.#unplanned.add(host);
  }

  #readSettings(): void {
    const settings = ingressSettingsIn(this.#store.records());
    this.#settings = settings && acmeSettingsOf(settings);
    if (!settings)
      this.#modules.logger.warn({}, "cannot read the ingress settings; no certificate is ordered or renewed");
    for (const name of this.#names.values()) name.progress = { verified: name.progress.verified };
  }

  /** `free` is the pool in which the name has waited, and which now has a free slot. */
  #plan(host: string, free: Pool | null): void {
    const name = this.#names.get(host) ?? { progress: {} };
    this.#names.set(host, name);
    const facts = this.facts();
    if (name.isBusy || !facts) return;
    name.timer?.cancel();
    const task: Task = hasNewerRecord(facts.records, host)
      ? { type: "wait", until: Number.POSITIVE_INFINITY }
      : nextTask(host, name.progress, facts);
    if (task.type !== "wait") {
      const pool = poolOf(task, name.progress);
      if (pool === free)
        void this.#run(host, name, pool, () => this.#perform(host, task, name.progress, facts));
      else this.#pools.get(pool)!.waiting.add(host);
    } else if (this.wanted.sourceOf(host) || nameRecordIn(facts.records, host))
      this.#wake(host, name, Math.min(task.until - facts.wallMs, waitMsMax));
    else this.#names.delete(host);
  }

  async #run(host: string, name: Name, pool: Pool, perform: () => Promise<unknown>): Promise<void> {
    const state = this.#pools.get(pool)!;
    name.isBusy = true;
    state.running++;
    let delayMs = 0;
    try {
      await perform();
    } catch (error) {
      if (this.#store.signal.aborted) return;
      if (!(error instanceof AgentError)) throw error;
      delayMs = await this.#failed(host, error);
    }
    state.running--;
    this.#wake(host, name, delayMs);
    this.#loop.wake();
  }

  /** Returns the time until the next try. */
  async #failed(host: string, error: AgentError): Promise<number> {
    const isLasting =
      error instanceof ServiceError && ["services.invalid", "services.not-found"].includes(error.code);
    if (!isLasting) {
      this.#modules.logger.warn({ host, problem: error.message }, "failed to update a certificate; retrying");
      return retryMs.store;
    }
    const problem = `cannot store or read the key of ${host}: ${error.message}`;
    await this.issuer.report(host, problem).catch(() => {});
    return retryMs.unsupported;
  }

  #perform(
    host: string,
    task: Exclude<Task, { type: "wait" }>,
    progress: Progress,
    facts: Facts,
  ): Promise<unknown> {
    const { issuer } = this;
    switch (task.type) {
      case "tidy": {
        const planned = JSON.stringify(nameRecordIn(facts.records, host));
        return this.#store.changeName(host, (record) =>
          JSON.stringify(record) === planned ? task.record : undefined,
        );
      }
      case "verify":
        return issuer.verify(host, progress);
      case "sign":
        return issuer.sign(host, progress);
      case "check":
        return issuer.check(host, progress, facts.settings);
      case "order":
        return issuer.order(host, task.challenge, progress, facts);
      case "resume":
        return issuer.resume(host, progress, facts.settings);
      case "renewal-info":
        return issuer.askRenewalInfo(host, progress, facts.settings);
    }
  }

  #wake(host: string, name: Name, inMs: number): void {
    const { clock } = this.#modules;
    if (this.#store.signal.aborted) return;
    name.timer = clock.at(Instant(clock.now() + Math.ceil(inMs)), () => {
      name.isBusy = false;
      this.#unplanned.add(host);
      this.#loop.wake();
    });
  }
}

function poolOf({ type }: Exclude<Task, { type: "wait" }>, { failedChecks }: Progress): Pool {
  if (type === "tidy" || type === "verify") return "store";
  return type === "check" && failedChecks ? "recheck" : type;
}
