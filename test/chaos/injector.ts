/**
 * Carries a plan out. Each lane goes through its faults one after the other; what a fault did, to whom, and when is
 * reported as it happens. A fault that the cluster's state makes impossible (nobody leads, a member does not run) is told and
 * left out. `stop` ends what is under way, in every case.
 */
import { setTimeout as pause } from "node:timers/promises";
import { until } from "../support/until.ts";
import type { Operator } from "./operator.ts";
import { describeFault, type Fault, type Lane, type PlannedFault, type Target } from "./plan.ts";
import type { Losses, Site, Undo } from "./site.ts";

/** A fault that is meant for the leader waits so long for one. */
const leaderWithinMs = 5_000;

export interface InjectorOptions {
  readonly plan: readonly PlannedFault[];
  /** No fault begins that would end later than this after the start. */
  readonly durationMs: number;
  /** Slots of the first voters; the one after them is the spare. */
  readonly voters: number;
}

export interface InjectorModules {
  readonly site: Site;
  readonly operator: Operator;
  /** Told of everything that is done, with the milliseconds since the start. */
  readonly report: (atMs: number, text: string) => void;
}

export class Injector {
  /** Faults that were carried out, by kind. */
  readonly done = new Map<string, number>();
  /** Faults that could not be. */
  readonly skipped = new Map<string, number>();
  readonly #options: InjectorOptions;
  readonly #modules: InjectorModules;
  readonly #stop = new AbortController();

  constructor(options: InjectorOptions, modules: InjectorModules) {
    this.#options = options;
    this.#modules = modules;
  }

  /** Resolves when the last fault has ended. `startMs` is `performance.now()` of the run's start. */
  async run(startMs: number): Promise<void> {
    const lanes = Map.groupBy(this.#options.plan, ({ lane }) => lane);
    await Promise.all([...lanes.values()].map((faults) => this.#lane(faults, startMs)));
  }

  /** No further fault begins, and those under way end now. */
  stop(): void {
    this.#stop.abort();
  }

  async #lane(faults: readonly PlannedFault[], startMs: number): Promise<void> {
    const sleep = (ms: number): Promise<void> =>
      pause(Math.max(0, ms), undefined, { signal: this.#stop.signal }).catch(() => undefined);
    for (const { fault, atMs, forMs, lane } of faults) {
      await sleep(startMs + atMs - performance.now());
      if (this.#stop.signal.aborted) return;
      // Those before it took longer than planned: a change of membership waits for a healthy cluster.
      if (performance.now() - startMs + forMs > this.#options.durationMs) {
        count(this.skipped, fault.kind);
        continue;
      }
      const say = (text: string): void =>
        this.#modules.report(performance.now() - startMs, `${lane}: ${describeFault(fault)}${text}`);
      await this.#inject(fault, forMs, { say, sleep, lane });
    }
  }

  async #inject(
    fault: Fault,
    forMs: number,
    { say, sleep }: { say: (text: string) => void; sleep: (ms: number) => Promise<void>; lane: Lane },
  ): Promise<void> {
    let undo: Undo;
    try {
      undo = await this.#begin(fault, say);
    } catch (error) {
      count(this.skipped, fault.kind);
      say(` left out: ${(error as Error).message}`);
      return;
    }
    count(this.done, fault.kind);
    await sleep(forMs);
    // An end that fails would leave the fault in place for the rest of the run, which proves something else than was meant.
    await undo();
    if (forMs > 0) say(" ended");
  }

  async #begin(fault: Fault, say: (text: string) => void): Promise<Undo> {
    const { site, operator } = this.#modules;
    const spare = this.#options.voters;
    const at = async (target: Target): Promise<number> => {
      const slot = target === "leader" ? await this.#leader() : target;
      say(` begins${target === "leader" ? `, which is ${site.name(slot)}` : ""}`);
      return slot;
    };
    switch (fault.kind) {
      case "kill":
        return site.kill([await at(fault.target)]);
      case "kill-all":
        say(" begins");
        return site.kill(this.#everyone());
      case "power":
        return site.power(await at(fault.target));
      case "pause":
        return site.pause(await at(fault.target));
      case "upgrade":
        return done(site.upgrade(await at(fault.target)));
      case "clock":
        return site.clock(await at(fault.target), fault.stepSeconds);
      case "cut": {
        say(" begins");
        const there = { from: fault.one, to: fault.other };
        const back = { from: fault.other, to: fault.one };
        return site.lose(fault.oneWay ? [there] : [there, back], 100);
      }
      case "isolate":
        return site.lose(this.#ways(await at(fault.target), fault.direction), 100);
      case "cable":
        return site.cable(await at(fault.target));
      case "loss":
        say(" begins");
        return site.lose(
          this.#everyone().flatMap((slot) => this.#ways(slot, "out")),
          fault.percent,
        );
      case "delay":
        say(" begins");
        return site.delay!(fault.delayMs);
      case "drop":
        return site.drop!(await at(fault.target));
      case "disk-full":
        return site.diskFull(await at(fault.target));
      case "disk-stall":
        return site.diskStall(await at(fault.target));
      case "disk-slow":
        return site.diskSlow(await at(fault.target), fault.syncMs);
      case "move-leader":
        say(" begins");
        return done(operator.moveLeader());
      case "replace":
        return done(operator.replace(await at(fault.target)));
      case "learner":
        say(" begins");
        await operator.remove(spare);
        await operator.add(spare, true);
        await operator.promote(spare);
        say(" votes");
        return () => operator.remove(spare).catch((error: Error) => say(` stays for now: ${error.message}`));
      case "defragment":
        return done(operator.defragment(await at(fault.target)));
      case "snapshot":
        say(` of ${await operator.snapshot(await at(fault.target))} bytes`);
        return async () => undefined;
    }
  }

  /** Whoever leads when the fault is due, or soon after. */
  #leader(): Promise<number> {
    // 0 is a slot, too, so the answer is wrapped.
    const look = async () => {
      const slot = await this.#modules.operator.leader();
      return slot === undefined ? undefined : { slot };
    };
    return until("someone leads", look, { withinMs: leaderWithinMs, everyMs: 100 }).then(({ slot }) => slot);
  }

  #everyone(): number[] {
    return Array.from({ length: this.#modules.site.slots }, (_, slot) => slot);
  }

  #ways(slot: number, direction: "both" | "in" | "out"): Losses[] {
    return this.#everyone().flatMap((other): Losses[] => {
      if (other === slot) return [];
      const [out, into] = [
        { from: slot, to: other },
        { from: other, to: slot },
      ];
      return direction === "out" ? [out] : direction === "in" ? [into] : [out, into];
    });
  }
}

/** For what is over when it is done. */
async function done(act: Promise<void>): Promise<Undo> {
  await act;
  return async () => undefined;
}

function count(counts: Map<string, number>, kind: string): void {
  counts.set(kind, (counts.get(kind) ?? 0) + 1);
}
