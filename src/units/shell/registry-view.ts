/** This agent's copy of the registry, kept up to date by a watch; who needs a certain revision can await it. */

import { registryPrefix } from "../../base/agent-keys.ts";
import { utf8 } from "../../base/bytes.ts";
import { Instant } from "../../base/ids.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import type { Steps } from "../../base/steps.ts";
import { runSliced } from "../../base/time-slice.ts";
import { followPrefix, isDelete } from "../../store/client/follow-prefix.ts";
import { lacksRights, storeFailure } from "../../store/client/store-problem.ts";
import { type Event, type KeyValue, type KvClient, KvError } from "../../store/state/kv.ts";
import { Registry, type RegistryChange, type RegistryDelta } from "../core/registry.ts";

interface Waiter {
  readonly revision: number;
  wake(): void;
}

/** Longest wait for a revision: without a quorum it may never come. */
const reachedMs = 5_000;

const sliceMs = 4;
const pairsPerStep = 128;
const backoffMs = { first: 50, max: 2_000 } as const;

export class RegistryView {
  readonly registry = new Registry();
  readonly #waiters = new Set<Waiter>();
  readonly #listeners: ((delta: RegistryDelta) => void)[] = [];
  readonly #following: { close(): void };
  readonly #modules: { readonly clock: Clock };
  #closed = false;
  #denied: KvError | null = null;

  constructor(modules: { readonly kv: KvClient; readonly clock: Clock; readonly logger: Logger }) {
    this.#modules = modules;
    const follower = {
      reset: async (pairs: readonly KeyValue[], revision: number): Promise<void> => {
        this.#denied = null;
        const fresh = await runSliced(readRegistry(pairs, revision), sliceMs, modules.clock);
        if (!this.#closed) this.#changed(this.registry.become(fresh, revision));
      },
      change: (events: readonly Event[], revision: number): void => {
        const changes = events.map((event) =>
          isDelete(event) ? { ...toChange(event.kv!), value: null } : toChange(event.kv!),
        );
        this.#changed(this.registry.apply(changes, revision));
      },
      failed: (error: unknown): void => {
        if (!lacksRights(error)) return;
        const problem = storeFailure(error, registryPrefix);
        if (this.#denied === null) modules.logger.warn({ problem }, "failed to read units from the store");
        this.#denied = new KvError(error.detail.code, problem, { cause: error });
      },
    };
    this.#following = followPrefix(
      { prefix: registryPrefix, recovery: "resume", backoffMs },
      { ...modules, follower },
    );
  }

  /** Calls `listener` after each change, synchronously. */
  onChange(listener: (delta: RegistryDelta) => void): void {
    this.#listeners.push(listener);
  }

  /** Resolves once the copy stands at `revision` or later, or when the view is closed. KvError `kv.timeout` after 5 s, or the cause if this agent may not read it. */
  async reached(revision: number): Promise<void> {
    if (this.#denied !== null) throw this.#denied;
    if (this.registry.revision >= revision || this.#closed) return;
    const { clock } = this.#modules;
    await new Promise<void>((resolve, reject) => {
      const waiter = {
        revision,
        wake: () => {
          timer.cancel();
          resolve();
        },
      };
      const timer = clock.at(Instant(clock.now() + reachedMs), () => {
        this.#waiters.delete(waiter);
        reject(new KvError("kv.timeout"));
      });
      this.#waiters.add(waiter);
    });
  }

  /** Callers of `reached` that still wait. */
  get waiting(): number {
    return this.#waiters.size;
  }

  close(): void {
    this.#closed = true;
    this.#following.close();
    for (const waiter of this.#waiters) waiter.wake();
    this.#waiters.clear();
  }

  #changed(delta: RegistryDelta): void {
    for (const waiter of this.#waiters) {
      if (waiter.revision > this.registry.revision) continue;
      this.#waiters.delete(waiter);
      waiter.wake();
    }
    for (const listener of this.#listeners) listener(delta);
  }
}

function* readRegistry(pairs: readonly KeyValue[], revision: number): Steps<Registry> {
  const registry = new Registry();
  for (let at = 0; at < pairs.length; at += pairsPerStep) {
    registry.apply(pairs.slice(at, at + pairsPerStep).map(toChange), revision);
    yield;
  }
  return registry;
}

function toChange(pair: KeyValue): RegistryChange {
  return { key: utf8.decode(pair.key), value: utf8.decode(pair.value), revision: pair.mod_revision };
}
