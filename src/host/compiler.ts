/**
 * Settings of V8's optimizing compilers. Their thread competes with the event loop for a small host's CPUs just when a load begins.
 * So in a store Maglev, the quick compiler, starts early. Turbofan, the slow one, starts early only while a CPU is free.
 */
import { setFlagsFromString } from "node:v8";
import { Instant } from "../base/ids.ts";
import type { Clock } from "../base/ports.ts";

/** A store serves many requests with little code. An orchestrator runs much code a few times for each deploy. */
export type Workload = "store" | "orchestrator";

const workloadFlags: Record<Workload, readonly string[]> = {
  store: ["--invocation-count-for-maglev=40", "--minimum-invocations-after-ic-update=30"],
  // Maglev keeps its default of 400 calls. Sparkplug, the baseline compiler, would compile nearly everything, and V8 never discards its code.
  // Inlining would multiply the machine code.
  orchestrator: ["--no-sparkplug", "--no-maglev-inlining"],
};

const flags = [
  // It would compile the same code twice. Turbofan still applies it.
  "--no-maglev-loop-peeling",
  // The background thread would free a finished job only once none is queued. The first second of a load would then take 40 MiB more.
  "--no-maglev-destroy-on-background",
];

/** Calls before Turbofan compiles a function. V8 multiplies this by up to 60 KiB of bytecode, in a signed 32-bit integer. */
const turbofanCalls = { early: 1000, late: 30_000 };
/** How long Turbofan stays late after a backlog. */
const busyMs = 1000;

/** V8 reads the threshold when a function reaches Maglev, so it has to be right within the first requests of a load. */
export class CompilerPace {
  readonly #workload: Workload;
  readonly #hasSpareCpu: boolean;
  readonly #clock: Clock;
  readonly #setFlag: (flag: string) => void;
  #isEarly = false;
  #hasBacklog = false;

  constructor(
    options: { workload: Workload; hasSpareCpu: boolean },
    modules: { clock: Clock; setFlag?: (flag: string) => void },
  ) {
    this.#workload = options.workload;
    this.#hasSpareCpu = options.hasSpareCpu;
    this.#clock = modules.clock;
    this.#setFlag = modules.setFlag ?? setFlagsFromString;
  }

  /** For a process that has started, for the reason given at `paceCollector`. */
  start(): void {
    for (const flag of [...workloadFlags[this.#workload], ...flags]) this.#setFlag(flag);
    this.#setEarly(this.#workload === "store" && this.#hasSpareCpu);
  }

  /** Work had to wait for the event loop. */
  backlog(): void {
    this.#hasBacklog = true;
    if (!this.#isEarly) return;
    this.#setEarly(false);
    this.#awaitCalm();
  }

  #awaitCalm(): void {
    this.#hasBacklog = false;
    this.#clock.at(Instant(this.#clock.now() + busyMs), () => {
      if (this.#hasBacklog) this.#awaitCalm();
      else this.#setEarly(true);
    });
  }

  #setEarly(isEarly: boolean): void {
    this.#isEarly = isEarly;
    this.#setFlag(`--invocation-count-for-turbofan=${isEarly ? turbofanCalls.early : turbofanCalls.late}`);
  }
}
