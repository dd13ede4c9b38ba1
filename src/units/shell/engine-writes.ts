/**
 * Carries the engine's decisions out: many in one transaction, several transactions at once. Each compares the engine's claim, so a
 * deposed engine writes nothing. If anything was not as expected, the decisions of a transaction are tried one by one; not if the store is
 * full, which would refuse each.
 */
import { messageOf } from "../../base/errors.ts";
import { Instant } from "../../base/ids.ts";
import type { Clock, Logger } from "../../base/ports.ts";
import { sleep } from "../../base/sleep.ts";
import { type KvClient, KvError, type KvErrorCode } from "../../store/state/kv.ts";
import type { Decision } from "../core/engine.ts";
import { writeDecisions } from "../core/registry-writes.ts";
import { isStoreFull } from "./engine-claim.ts";
import type { RegistryView } from "./registry-view.ts";

export interface EngineWritesModules {
  readonly kv: KvClient;
  readonly view: RegistryView;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  /** What came of the decision is in the registry view now. */
  readonly written: (decision: Decision) => void;
  /** Decisions that came to nothing have to be made again. */
  readonly again: () => void;
  /** The store takes no decisions for now. */
  readonly full: () => void;
}

/** A transaction may hold 128 compares and as many operations: the claim, and at most two of each for a decision. */
export const decisionsPerWrite = 63;
const writesPendingMax = 8;
/** Wait before a decision that was refused is made again, and before a transaction without an answer is repeated. */
const retryMs = 200;
type Outcome = "written" | "refused" | "full";

/** After these a transaction may still come true. */
const unanswered: ReadonlySet<KvErrorCode> = new Set([
  "kv.timeout",
  "kv.timeout-connection-lost",
  "kv.timeout-leader-lost",
  "kv.unavailable",
]);

export class EngineWrites {
  readonly #modules: EngineWritesModules;
  readonly #underWay = new Set<Decision>();
  #pending = 0;

  constructor(modules: EngineWritesModules) {
    this.#modules = modules;
  }

  /** So many writes are under way that no more may be begun. */
  get isFull(): boolean {
    return this.#pending >= writesPendingMax;
  }

  /** Whether a unit is being moved away from the machine, which the registry does not show yet. */
  isMovingFrom(machine: string): boolean {
    for (const decision of this.#underWay)
      if (decision.type === "move" && decision.from === machine) return true;
    return false;
  }

  /** Resolves when it is known what came of them; `written` is called for each, then or soon. */
  async write(decisions: readonly Decision[], claim: number): Promise<void> {
    this.#pending++;
    for (const decision of decisions) this.#underWay.add(decision);
    try {
      let outcome = await this.#commit(decisions, claim);
      if (outcome === "written") return;
      for (const decision of decisions) {
        if (decisions.length > 1 && outcome !== "full") outcome = await this.#commit([decision], claim);
        if (outcome !== "written") this.#later(decision);
      }
    } finally {
      this.#pending--;
    }
  }

  /** Repeated until there is an answer: what may still come true cannot be decided anew. */
  async #commit(decisions: readonly Decision[], claim: number): Promise<Outcome> {
    const { kv, view, clock, logger, signal, full } = this.#modules;
    while (!signal.aborted) {
      try {
        const answer = await kv.txn(writeDecisions(decisions, claim), { signal, onFullDisk: "automatic" });
        if (!answer.succeeded) return "refused";
        await view.reached(answer.header!.revision);
        for (const decision of decisions) this.#written(decision);
        return "written";
      } catch (error) {
        if (signal.aborted) return "refused";
        if (isStoreFull(error)) {
          full();
          return "full";
        }
        logger.warn(
          { decisions: decisions.length, problem: messageOf(error) },
          "failed to write scheduling decisions",
        );
        if (!(error instanceof KvError && unanswered.has(error.code))) return "refused";
      }
      await sleep(clock, retryMs);
    }
    return "refused";
  }

  #written(decision: Decision): void {
    const { type, unit, machine, reason } = decision;
    this.#modules.logger.info({ decision: type, unit, machine, reason }, "scheduling decision");
    this.#underWay.delete(decision);
    this.#modules.written(decision);
  }

  #later(decision: Decision): void {
    const { clock, signal, written, again } = this.#modules;
    clock.at(Instant(clock.now() + retryMs), () => {
      this.#underWay.delete(decision);
      if (signal.aborted) return;
      written(decision);
      again();
    });
  }
}
