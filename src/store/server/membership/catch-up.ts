/**
 * Keeps clients away from a store that is older than what this member, or the cluster that added it, has already reported. etcd serves
 * no client until it has reached a quorum. Here a member that restarts without one still serves, so that operators can inspect it.
 */
import type { Clock } from "../../../base/ports.ts";
import { sleep } from "../../../base/sleep.ts";
import { KvError } from "../../state/errors.ts";
import { serverCatchingUp } from "../../state/wire/status.ts";

/** How long a member waits for a quorum after its start, before it serves what it has. */
const graceMs = 3000;
const pollMs = 10;

export interface CatchUpFacts {
  /** It was added to a running cluster. */
  readonly joined: boolean;
  /** Its store has the entry with its name, which follows the entry that added it. */
  readonly isPublished: boolean;
  readonly hasLeader: boolean;
  /** Its disk keeps it from applying entries. */
  readonly hasDiskFault: boolean;
  readonly applied: number;
  /** The log as it was found at the start. The stored commit index can be behind what had been applied. */
  readonly recovered: { readonly commit: number; readonly lastIndex: number };
}

/** Whether a member that has not reached a quorum since its start may serve clients. */
export function mayServe(facts: CatchUpFacts, uptimeMs: number): boolean {
  const { applied, recovered } = facts;
  if (!facts.isPublished) return !facts.joined && !facts.hasLeader && uptimeMs >= graceMs;
  if (applied >= recovered.lastIndex) return true;
  return uptimeMs >= graceMs && (applied >= recovered.commit || facts.hasDiskFault);
}

interface CatchUpModules {
  readonly facts: () => CatchUpFacts;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export class CatchUp {
  /** Set once a linearizable read has succeeded. */
  hasReachedQuorum = false;
  readonly #timeoutMs: number;
  readonly #modules: CatchUpModules;
  readonly #startedAt: number;

  constructor(options: { readonly timeoutMs: number }, modules: CatchUpModules) {
    this.#timeoutMs = options.timeoutMs;
    this.#modules = modules;
    this.#startedAt = modules.clock.now();
  }

  /** Null if clients may be served now. Otherwise resolves when they may, or rejects with `kv.unavailable`. */
  wait(): Promise<void> | null {
    return this.#mayServe() ? null : this.#poll();
  }

  #mayServe(): boolean {
    if (this.hasReachedQuorum) return true;
    const { facts, clock } = this.#modules;
    return mayServe(facts(), clock.now() - this.#startedAt);
  }

  async #poll(): Promise<void> {
    const { clock, signal } = this.#modules;
    const deadline = clock.now() + this.#timeoutMs;
    for (let pauseMs = pollMs; !this.#mayServe(); pauseMs = Math.min(2 * pauseMs, 10 * pollMs)) {
      if (signal.aborted || clock.now() >= deadline) throw new KvError("kv.unavailable", serverCatchingUp);
      await sleep(clock, pauseMs, signal);
    }
  }
}
