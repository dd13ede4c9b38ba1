/**
 * Decides when to return the memory that a burst of work has left: when the event loop has time to spare and the process is still much
 * larger than before. The start is the first burst. spare-memory.ts does the work.
 */
import { Instant } from "../base/ids.ts";
import type { Clock, Timer } from "../base/ports.ts";
import { alignedTick } from "../base/repeat.ts";
import type { Workload } from "./compiler.ts";

/** The process as its keeper sees it. */
export interface MemoryHost {
  /** What it holds in memory that is no copy of a file. */
  anonymousBytes(): number;
  /** Share of the time since the last call in which the event loop worked. */
  busyShare(): number;
  /** Has garbage collected in small steps; after a second or so there is more to release. */
  beginCollection(): void;
  /** Whether collections discard all code that has not run since the last one. */
  dropsCode(drops: boolean): void;
  /** Gives back what is free, in some milliseconds. */
  release(): Promise<void>;
}

/** A store's load may begin at once, and would add to the start's memory. An orchestrator first has to join and to start its units. */
const afterStartMs: Readonly<Record<Workload, number>> = { store: 100, orchestrator: 2_500 };
/** A collection is over when as much time has passed. */
const lookEveryMs = 3_000;
/** How often in a row it has to be found idle and too large: bursts that follow each other closely count as one. */
const spareLooksMin = 3;
/**
 * V8 compiles an idle agent's periodic work bit by bit, less and less often, and each time loads the pages of its compilers. They are
 * released after this many idle checks, and again whenever that number has doubled. The count restarts when a burst ends, because that
 * loads pages too, and its threads exit later.
 */
const warmUpLooks = 4;
/** Event-loop utilization from which a collection would delay clients. A Kubernetes control plane never stops, but stays below it. */
const busyShareMin = 0.5;
/** Below this utilization the start is over, including a join. Most of the code that it compiled never runs again. */
const idleShareMax = 0.1;
/** Less than this is not worth the pages of the executable that have to come back. */
const growthBytesMin = 12 * 1024 * 1024;

export class MemoryKeeper {
  readonly #clock: Clock;
  readonly #host: MemoryHost;
  /** The least that the idle process had since the last release. Before the first one, any size is too large. */
  #leastBytes = 0;
  #spareLooks = 0;
  #idleLooks = 0;
  #releaseAtLook = warmUpLooks;
  #wasIdle = true;
  #hasDroppedCode = false;
  #next: "collect" | "release" | null = null;
  #timer: Timer;

  constructor(workload: Workload, modules: { clock: Clock; host: MemoryHost }) {
    this.#clock = modules.clock;
    this.#host = modules.host;
    // Most pages of the executable that the start has read are never needed again.
    this.#timer = this.#clock.at(Instant(this.#clock.now() + afterStartMs[workload]), () => {
      void this.#host.release();
      this.#collect();
      this.#timer = this.#lookLater(Instant(this.#clock.now() + lookEveryMs));
    });
  }

  stop(): void {
    this.#timer.cancel();
  }

  #lookLater(at = alignedTick(this.#clock, lookEveryMs)): Timer {
    return this.#clock.at(at, () => {
      this.#look();
      this.#timer = this.#lookLater();
    });
  }

  #look(): void {
    const busyShare = this.#host.busyShare();
    const isIdle = busyShare < idleShareMax;
    if (isIdle && !this.#wasIdle) {
      this.#idleLooks = 0;
      this.#releaseAtLook = warmUpLooks;
    }
    this.#wasIdle = isIdle;
    if (this.#next === "collect") this.#host.dropsCode(false);
    if (busyShare >= busyShareMin) this.#spareLooks = 0;
    else if (this.#next === "collect") this.#collect();
    else if (this.#next === "release") void this.#release();
    else if (!this.#hasDroppedCode && isIdle) this.#dropCode();
    else this.#measure();
  }

  #measure(): void {
    const bytes = this.#host.anonymousBytes();
    this.#leastBytes = Math.min(this.#leastBytes, bytes);
    this.#spareLooks = bytes > this.#leastBytes + growthBytesMin ? this.#spareLooks + 1 : 0;
    if (this.#spareLooks >= spareLooksMin) this.#collect();
    else if (this.#spareLooks === 0 && ++this.#idleLooks === this.#releaseAtLook) {
      this.#releaseAtLook *= 2;
      void this.#host.release();
    }
  }

  #collect(): void {
    this.#spareLooks = 0;
    this.#next = "release";
    this.#host.beginCollection();
  }

  /** This leaves holes all over the heap, which a second collection compacts. */
  #dropCode(): void {
    this.#hasDroppedCode = true;
    this.#next = "collect";
    this.#host.dropsCode(true);
    this.#host.beginCollection();
  }

  async #release(): Promise<void> {
    this.#next = null;
    await this.#host.release();
    // At once, since the next burst may begin before the next look.
    this.#leastBytes = this.#host.anonymousBytes();
  }
}
