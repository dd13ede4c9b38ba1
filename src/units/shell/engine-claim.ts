/**
 * The engine's claim on the registry: a key that each new engine rewrites. Its mod revision is the claim; whoever claimed last is the
 * engine, and everything that an engine writes or promises depends on its claim still standing.
 */

import { registryPrefix } from "../../base/agent-keys.ts";
import { prefixEnd, utf8 } from "../../base/bytes.ts";
import type { Clock } from "../../base/ports.ts";
import { SharedRun } from "../../base/shared-run.ts";
import { sleep } from "../../base/sleep.ts";
import { type KvClient, KvError } from "../../store/state/kv.ts";
import { registryKeys } from "../core/registry.ts";
import { claimEngine } from "../core/registry-writes.ts";
import type { RegistryView } from "./registry-view.ts";

export interface EngineClaimModules {
  readonly kv: KvClient;
  readonly view: RegistryView;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export class EngineClaim {
  readonly #machineId: string;
  readonly #modules: EngineClaimModules;
  readonly #barrier = new SharedRun(() => this.#read());
  #revision = 0;
  #batch: Promise<boolean> | null = null;

  constructor(machineId: string, modules: EngineClaimModules) {
    this.#machineId = machineId;
    this.#modules = modules;
  }

  /** 0 while nobody has claimed. */
  get revision(): number {
    return this.#revision;
  }

  /**
   * Claims the registry. While there has never been a unit, nothing is written: a store that nobody used is at revision 1, as etcd's
   * is. The engine then stands on revision 0 of its key, "nobody has claimed", which is checked like any other claim.
   */
  async make(): Promise<void> {
    if (await this.#isUnused()) this.#revision = 0;
    else
      await this.#write().catch((error: unknown) => {
        if (isStoreFull(error)) return this.#withdrawFormer();
        throw error;
      });
  }

  /**
   * Nothing can be written to a full store, but units behind the fence need an engine that confirms their hosts. To remove the former
   * claim is allowed, and ends the former engine as well; then this one stands on revision 0, too, and decides nothing until it can claim.
   */
  async #withdrawFormer(): Promise<void> {
    const { kv, view, signal } = this.#modules;
    const answer = await kv.deleteRange({ key: utf8.encode(registryKeys.engineLeader()) }, { signal });
    if (answer.deleted > 0) await view.reached(answer.header!.revision);
    // Removed by another engine before: what was decided until then has to be known here.
    if (view.registry.engine !== null) throw new KvError("kv.no-space");
    this.#revision = 0;
  }

  /** Claims again, provided that the former claim still stands. */
  makeAgain(): Promise<boolean> {
    return this.#write(this.#revision);
  }

  /**
   * Whether the claim has to be written again before anything is decided: because nobody has written one yet and now there is
   * a unit, or because this copy of the registry was listed anew. Releases may have come and gone unseen before that, and
   * only a revision of the registry that is later than the list can be asked of every machine.
   */
  get isStale(): boolean {
    const { registry } = this.#modules.view;
    return this.#revision === 0 ? registry.units.size > 0 : registry.resetRevision > this.#revision;
  }

  /** Another agent has claimed since. */
  get isSuperseded(): boolean {
    const { engine } = this.#modules.view.registry;
    return engine !== null && engine.revision > this.#revision;
  }

  /** Whether the claim stands, by a linearizable read that begins after this call and is shared by the callers of the next `batchMs`. */
  stands(batchMs: number): Promise<boolean> {
    if (batchMs === 0) return this.#barrier.run();
    this.#batch ??= sleep(this.#modules.clock, batchMs).then(() => {
      this.#batch = null;
      return this.#barrier.run();
    });
    return this.#batch;
  }

  #read(): Promise<boolean> {
    const { kv, signal } = this.#modules;
    const key = utf8.encode(registryKeys.engineLeader());
    return kv
      .range({ key, keys_only: true }, { signal })
      .then((answer) => (answer.kvs[0]?.mod_revision ?? 0) === this.#revision && !signal.aborted)
      .catch(() => false);
  }

  async #isUnused(): Promise<boolean> {
    const { kv, signal } = this.#modules;
    const key = utf8.encode(registryPrefix);
    const answer = await kv.range({ key, range_end: prefixEnd(key), limit: 1, keys_only: true }, { signal });
    return answer.kvs.length === 0;
  }

  /** Resolves when the registry view shows the claim; false if the former one did not stand. */
  async #write(former?: number): Promise<boolean> {
    const { kv, view, signal } = this.#modules;
    const answer = await kv.txn(claimEngine(this.#machineId, former), { signal, onFullDisk: "automatic" });
    if (!answer.succeeded) return false;
    await view.reached(answer.header!.revision);
    this.#revision = answer.header!.revision;
    return true;
  }
}

/** Whether the store refused a write because it is full. */
export function isStoreFull(error: unknown): boolean {
  return error instanceof KvError && error.code === "kv.no-space";
}
