/** Runs the memory budget (base/memory-budget.ts) of this process: its timer, its log lines and its figures. */
import { getHeapStatistics } from "node:v8";
import { Instant } from "../base/ids.ts";
import { LimitedLog } from "../base/limited-log.ts";
import { MemoryKind } from "../base/memory-account.ts";
import { MemoryBudget, type Rejection } from "../base/memory-budget.ts";
import type { Clock, Logger, Timer } from "../base/ports.ts";
import { garbageCollector } from "./collect-garbage.ts";
import {
  type MemoryLimit,
  type MemoryShares,
  memoryLimit,
  memoryShares,
  residentBytes,
} from "./memory-limit.ts";

const reviewMs = 250;
/** Under pressure, garbage is collected at once if the process has reached this share of its limit. */
const collectAbove = 0.6;

const actions: Readonly<Record<Rejection, string>> = {
  stalled: "closed a stalled connection",
  largest: "closed the connection that held the most memory",
  idle: "closed an idle connection",
  response: "rejected a request with a large response",
  index: "rejected a write because the key index is full; delete keys and compact",
};

export interface MemoryStatus {
  readonly limitBytes: number;
  readonly source: MemoryLimit["source"];
  readonly clientBytes: number;
  readonly clientBytesMax: number;
  readonly indexBytes: number;
  readonly indexBytesMax: number;
}

export class MemoryGuard {
  readonly limit: MemoryLimit;
  readonly shares: MemoryShares;
  readonly budget: MemoryBudget;
  readonly rejections: Record<Rejection, number> = { stalled: 0, largest: 0, idle: 0, response: 0, index: 0 };
  /** Set by the server, once it has a store. */
  indexBytes: () => number = () => 0;
  readonly #clock: Clock;
  readonly #log: LimitedLog;
  #timer: Timer | null = null;
  #collectAfterMs = 0;
  #gc: (() => void) | undefined;

  constructor(
    options: { readonly limitBytes: number | undefined; readonly requestBytesMax: number },
    modules: { readonly clock: Clock; readonly logger: Logger },
  ) {
    this.#clock = modules.clock;
    const message = "memory budget exceeded; reduce the load or raise --memory-limit";
    this.#log = new LimitedLog({ message, counter: "rejections" }, modules);
    this.limit = memoryLimit(options.limitBytes);
    this.shares = memoryShares(this.limit, { ...options, heapBytesMax: getHeapStatistics().heap_size_limit });
    this.budget = new MemoryBudget(
      {
        bytesMax: this.shares.clientBytes,
        responseBytesMax: () => this.shares.responseBytes(this.indexBytes()),
      },
      {
        // Not a later event-loop iteration: one iteration can read from thousands of sockets.
        wake: () => queueMicrotask(() => this.#enforce()),
        rejected: (reason, bytes, address) => this.rejected(reason, bytes, address),
      },
    );
  }

  rejected(reason: Rejection, bytes: number, remoteAddress?: string): void {
    this.rejections[reason]++;
    this.#log.warn({ action: actions[reason], bytes, remoteAddress }, reason);
  }

  /** Bytes in use, by kind. */
  use(): [kind: string, bytes: number][] {
    const { bytes } = this.budget;
    const clients = Object.entries(MemoryKind).map(([name, kind]): [string, number] => [name, bytes[kind]!]);
    return [...clients, ["index", this.indexBytes()]];
  }

  status(): MemoryStatus {
    return {
      limitBytes: this.limit.bytes,
      source: this.limit.source,
      clientBytes: this.budget.bytes.reduce((sum, bytes) => sum + bytes),
      clientBytesMax: this.shares.clientBytes,
      indexBytes: this.indexBytes(),
      indexBytesMax: this.shares.indexBytes,
    };
  }

  /**
   * V8 does not know the limit, and would keep the buffers of dropped clients until the kernel kills the process. The collection
   * blocks the event loop, so it gets at most a fifth of the time.
   */
  #collectNearLimit(startMs: number): void {
    if (residentBytes() > this.limit.bytes * collectAbove) {
      this.#gc ??= garbageCollector();
      this.#gc();
    }
    const now = this.#clock.now();
    this.#collectAfterMs = now + Math.max(20, 4 * (now - startMs));
  }

  #enforce(): void {
    const now = this.#clock.now();
    this.budget.enforce(now);
    if (now >= this.#collectAfterMs) this.#collectNearLimit(now);
    if (this.#timer !== null || !this.budget.isUnderPressure) return;
    this.#timer = this.#clock.at(Instant(now + reviewMs), () => {
      this.#timer = null;
      this.budget.review(this.#clock.now());
      this.#enforce();
    });
  }
}
