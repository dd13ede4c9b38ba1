/** Decides whether the proxy may send the responses that it holds (../core/gate.ts). In doubt, it may not. */
import { Instant } from "../../../../base/ids.ts";
import type { Logger, Timer } from "../../../../base/ports.ts";
import { sleep } from "../../../../base/sleep.ts";
import type { RegistryView } from "../../../../units/shell/registry-view.ts";
import { volumeKeyPrefix } from "../../../spec/model/volumes.ts";
import { bypassReportMs, type GateOutcome, type HeldResponse } from "../core/gate.ts";
import { isSamePrimary, type Primary, precedesFailover, primariesIn } from "../core/primaries.ts";
import { PrimaryCalls, type PrimaryCallsModules } from "./primary-calls.ts";

/** What the next agent needs in order to go on without the registry. */
export interface SavedGate {
  readonly primaries: readonly (readonly [project: string, Primary])[];
  readonly bypassed: readonly string[];
}

export interface WriteGateModules extends PrimaryCallsModules {
  readonly registry: RegistryView["registry"];
  /** Monotonic, and the same for every agent until the host reboots. */
  readonly uptimeMs: () => number;
  /** Resolves when the proxy has the replicas that the registry has now. */
  readonly proxyUpdated: () => Promise<void>;
  readonly save: (saved: SavedGate) => void;
  readonly observe: (project: string, outcome: GateOutcome, waitedMs: number) => void;
  readonly logger: Logger;
}

export const waitersMax = { perProject: 2048, total: 8192 } as const;
const retryMs = 100;
const warningIntervalMs = 10_000;
/** HAProxy's times and the wall clock have whole milliseconds. */
const roundingMs = 3;

export class WriteGate {
  readonly #modules: WriteGateModules;
  readonly #calls = new Map<string, PrimaryCalls>();
  readonly #waiters = new Map<string, number>();
  #waitersInAll = 0;
  #primaries: Map<string, Primary>;
  /** The projects whose responses the proxy cannot hold. */
  #bypassed: readonly string[] = [];
  #bypassTimer: Timer | undefined;
  #hasReadRegistry = false;
  #warnedAt = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(saved: SavedGate | null, modules: WriteGateModules) {
    this.#modules = modules;
    this.#primaries = new Map();
    for (const [project, primary] of saved?.primaries ?? [])
      this.#primaries.set(project, { ...primary, safeFrom: primary.safeFrom ?? modules.uptimeMs() });
    this.setBypassed(saved?.bypassed ?? []);
    this.registryChanged([]);
  }

  registryChanged(keys: Iterable<string>): void {
    const { registry } = this.#modules;
    if (registry.revision === 0 || this.#isClosed) return;
    if (this.#hasReadRegistry && ![...keys].some((key) => key.startsWith(volumeKeyPrefix))) return;
    this.#hasReadRegistry = true;
    const earlier = this.#primaries;
    this.#primaries = primariesIn(registry, earlier);
    for (const [project, calls] of this.#calls) {
      if (isSamePrimary(earlier.get(project)!, this.#primaries.get(project))) continue;
      this.#calls.delete(project);
      calls.close();
    }
    for (const [project, { failoverTime }] of this.#primaries)
      if (failoverTime !== (earlier.get(project)?.failoverTime ?? null))
        void this.#noteFailover(project, failoverTime);
    this.#save();
  }

  /** `signal` aborts when the proxy no longer waits. */
  async confirm(response: HeldResponse, signal: AbortSignal): Promise<boolean> {
    const { clock, observe } = this.#modules;
    const { project } = response;
    const began = clock.now();
    const isFull =
      this.#waitersInAll >= waitersMax.total || (this.#waiters.get(project) ?? 0) >= waitersMax.perProject;
    const outcome = isFull ? "overload" : await this.#wait(response, signal);
    if (signal.aborted) return false;
    observe(project, outcome, clock.now() - began);
    if (outcome !== "confirmed") this.#warn(project, outcome);
    return outcome === "confirmed";
  }

  /** Call it every `bypassReportMs` while writes of the project can pass the gate. */
  noteBypass(project: string): void {
    const primary = this.#primaries.get(project);
    if (primary?.isPooled && !this.#isClosed) this.#callsTo(project, primary).renewBypass();
  }

  setBypassed(projects: readonly string[]): void {
    if (projects.join() === this.#bypassed.join() || this.#isClosed) return;
    this.#bypassed = projects;
    this.#save();
    this.#repeatBypasses();
  }

  /** Abort the signals of the waiters first. */
  close(): void {
    this.#isClosed = true;
    this.#bypassTimer?.cancel();
    for (const calls of this.#calls.values()) calls.close();
  }

  async #wait(response: HeldResponse, signal: AbortSignal): Promise<GateOutcome> {
    const { clock, uptimeMs } = this.#modules;
    const { project, isUpgrade, waitMs } = response;
    const passedAt = uptimeMs() - Math.max(0, clock.wallMs() - response.passedAt) - roundingMs;
    const ended = Promise.withResolvers<false>();
    let hasEnded = false;
    const end = (): void => {
      hasEnded = true;
      ended.resolve(false);
    };
    const timeout = clock.at(Instant(clock.now() + waitMs), end);
    signal.addEventListener("abort", end);
    this.#count(project, 1);
    try {
      for (let isConfirmed = false; !hasEnded; ) {
        const primary = this.#primaries.get(project);
        if (primary && precedesFailover(passedAt, primary)) return "failover";
        if (isConfirmed || (this.#hasReadRegistry && !primary?.isPooled)) return "confirmed";
        if (primary)
          isConfirmed = await Promise.race([
            this.#callsTo(project, primary).confirm(isUpgrade),
            ended.promise,
          ]);
        if (!isConfirmed && !hasEnded) await Promise.race([sleep(clock, retryMs), ended.promise]);
      }
      return "timeout";
    } finally {
      timeout.cancel();
      this.#count(project, -1);
    }
  }

  #count(project: string, added: number): void {
    const count = (this.#waiters.get(project) ?? 0) + added;
    if (count > 0) this.#waiters.set(project, count);
    else this.#waiters.delete(project);
    this.#waitersInAll += added;
  }

  #callsTo(project: string, primary: Primary): PrimaryCalls {
    const calls = this.#calls.get(project) ?? new PrimaryCalls(project, primary, this.#modules);
    this.#calls.set(project, calls);
    return calls;
  }

  /** Until the proxy is updated, it may still send requests to a replica on the old primary. */
  async #noteFailover(project: string, failoverTime: number | null): Promise<void> {
    await this.#modules.proxyUpdated();
    const primary = this.#primaries.get(project);
    if (primary?.failoverTime !== failoverTime || this.#isClosed) return;
    this.#primaries.set(project, { ...primary, safeFrom: this.#modules.uptimeMs() });
    this.#save();
  }

  #repeatBypasses(): void {
    const { clock } = this.#modules;
    this.#bypassTimer?.cancel();
    if (this.#bypassed.length === 0) return;
    for (const project of this.#bypassed) this.noteBypass(project);
    this.#bypassTimer = clock.at(Instant(clock.now() + bypassReportMs), () => this.#repeatBypasses());
  }

  #save(): void {
    this.#modules.save({ primaries: [...this.#primaries], bypassed: this.#bypassed });
  }

  #warn(project: string, reason: GateOutcome): void {
    const { clock, logger } = this.#modules;
    if (clock.now() - this.#warnedAt < warningIntervalMs) return;
    this.#warnedAt = clock.now();
    const problem = this.#calls.get(project)?.problem ?? undefined;
    logger.warn({ project, reason, problem }, "failed to confirm a write; its client gets status 504");
  }
}
