/**
 * The shell of the engine on the agent that leads: claims the registry, takes reports, lets the engine decide whenever
 * something changed, a few milliseconds at a time, and has its decisions written. Ends with the leadership.
 *
 * Confirming a report is a promise not to give the machine's fenced units away before its fence has fired; a leader that was
 * deposed without noticing must not make it. So after a report has arrived the claim is read from the store, by a
 * linearizable read, shared by all reports that wait: if it still stands, no newer engine had begun when the report came in.
 */

import { messageOf } from "../../base/errors.ts";
import { Instant } from "../../base/ids.ts";
import { LimitedLog } from "../../base/limited-log.ts";
import type { Clock, Logger, Timer } from "../../base/ports.ts";
import type { KvClient } from "../../store/state/kv.ts";
import { type Decision, Engine } from "../core/engine.ts";
import { hostTimings } from "../core/host-timings.ts";
import { MachineTable, machinesMax } from "../core/machine-table.ts";
import { outageRoundMs } from "../core/outage.ts";
import { batchMsFor } from "../core/pace.ts";
import type { RegistryDelta } from "../core/registry.ts";
import {
  duplicateIdAdvice,
  type MachineReport,
  otherTtlAdvice,
  type ReportAnswer,
  reportRetryMs,
} from "../core/report.ts";
import { validateReport } from "../core/report-validation.ts";
import { EngineAnswers } from "./engine-answers.ts";
import { EngineClaim, isStoreFull } from "./engine-claim.ts";
import type { EngineCompanion, EngineContext } from "./engine-companion.ts";
import { decisionsPerWrite, EngineWrites } from "./engine-writes.ts";
import { HostProber } from "./host-prober.ts";
import type { CheckIns, FindHost, PeerHttp, WatchedHosts } from "./ports.ts";
import type { RegistryView } from "./registry-view.ts";
import { Settling } from "./settling.ts";

export interface EngineLoopOptions {
  readonly machineId: string;
  readonly ttlMs: number;
}

export interface EngineLoopModules {
  readonly kv: KvClient;
  readonly view: RegistryView;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Without it, no host is probed, and replicas move only after the TTL. */
  readonly http?: PeerHttp;
  /** Called when another agent has claimed the engine. */
  readonly onSuperseded?: () => void;
  /** Absent on a cluster without host records. */
  readonly findHost?: FindHost | undefined;
  readonly checkIns?: CheckIns | undefined;
  readonly joined?: WatchedHosts | undefined;
  /** Starts the service controller, which ends with this engine. */
  readonly startController?: ((context: EngineContext) => EngineCompanion) | undefined;
}

const tooManyMachines = `rejected a report from a new machine, because the cluster has ${machinesMax} machines; remove some first`;

const retryMs = 200;
/** How often it is tried whether a store that was full takes a claim or decisions. */
const fullRetryMs = 1_000;
/** Longest turn of deciding; the rest waits for the next turn of the event loop. */
const sliceMs = 4;
const pauseMs = 2;
const stepsPerLook = 16;
/**
 * A new engine gives no unit a machine before the others had time to report, or all would go to the first. Agents without a
 * leader look for one every 250 ms.
 */
const gatherMs = 500;

interface Running {
  readonly table: MachineTable;
  readonly engine: Engine;
  readonly answers: EngineAnswers;
  readonly prober: HostProber | undefined;
  readonly placesFrom: Instant;
}

export class EngineLoop {
  readonly #options: EngineLoopOptions;
  readonly #modules: EngineLoopModules;
  readonly #abort = new AbortController();
  readonly #claim: EngineClaim;
  readonly #writes: EngineWrites;
  #running: Running | null = null;
  #controller: EngineCompanion | null = null;
  #busy = false;
  #sliceEnd = Instant(Number.NEGATIVE_INFINITY);
  #claiming = false;
  #isStoreFull = false;
  /** When the last wait for room ended. */
  #triedAgainAt = Instant(Number.NEGATIVE_INFINITY);
  #timer: Timer | null = null;
  #silenceTimer: Timer | null = null;
  #roundTimer: Timer | null = null;
  readonly #settling: Settling;
  #isInformed = false;
  /** The highest that the store has had under this engine. */
  #format: number;
  readonly #introductions = Promise.withResolvers<void>();
  readonly #introductionTimer: Timer;
  readonly #begun: Promise<void>;
  readonly #otherTtls: LimitedLog;
  readonly #excessMachines: LimitedLog;

  constructor(options: EngineLoopOptions, modules: EngineLoopModules) {
    this.#options = options;
    this.#modules = modules;
    this.#format = modules.view.registry.format;
    const { signal } = this.#abort;
    this.#otherTtls = new LimitedLog({ message: otherTtlAdvice, counter: "reports" }, modules);
    this.#excessMachines = new LimitedLog({ message: tooManyMachines, counter: "reports" }, modules);
    this.#claim = new EngineClaim(options.machineId, { ...modules, signal });
    this.#writes = new EngineWrites({
      ...modules,
      signal,
      written: (decision) => this.#running?.engine.written(decision),
      again: () => this.#work(),
      full: () => this.#waitForRoom(),
    });
    this.#settling = new Settling({ clock: modules.clock, hasSettled: (unit) => this.#hasSettled(unit) });
    this.#introductionTimer = modules.clock.at(
      Instant(modules.clock.now() + hostTimings.introduction),
      this.#introductions.resolve,
    );
    modules.joined?.onRemoval(() => this.#controller?.machinesChanged(), signal);
    this.#begun = this.#begin();
  }

  /** Resolves when all joined hosts and all machines with units have reported, or had the time to: only then is the cluster known. */
  get informed(): Promise<void> {
    return this.#introductions.promise;
  }

  close(): void {
    this.#abort.abort();
    this.#introductionTimer.cancel();
    this.#introductions.resolve();
    this.#settling.close();
    this.#controller?.close();
    this.#timer?.cancel();
    this.#roundTimer?.cancel();
    this.#silenceTimer?.cancel();
  }

  /** See Settling. Resolves at once if this agent is not the engine any more. */
  settled(unit: string, withinMs: number): Promise<void> {
    return this.#abort.signal.aborted ? Promise.resolve() : this.#settling.settled(unit, withinMs);
  }

  /** Whether its machine has started it, and it runs or has ended since. */
  #hasSettled(name: string): boolean {
    const unit = this.#modules.view.registry.units.get(name);
    const { states } = this.answers?.factsOf([name]) ?? { states: [] };
    const state = states.find(({ machineId }) => machineId === unit?.target);
    if (!state?.launched || state.hash !== unit?.content.hash) return false;
    return !["inactive", "activating"].includes(state.active);
  }

  /** Another agent has claimed the engine since, or the store is in an older format; this one decides and confirms nothing any more. */
  get superseded(): boolean {
    if (this.#modules.view.registry.format < this.#format) return true;
    return !this.#claiming && this.#running !== null && this.#claim.isSuperseded;
  }

  registryChanged(delta: RegistryDelta): void {
    const { format } = this.#modules.view.registry;
    // An external etcd was restored. The controller of the next engine migrates the records before it reads them.
    if (format < this.#format) this.#controller?.close();
    this.#format = Math.max(this.#format, format);
    this.#running?.engine.registryChanged(delta);
    this.#controller?.registryChanged(delta);
    this.#learnt();
  }

  async report(given: MachineReport): Promise<ReportAnswer> {
    const refused = { confirmed: false, reason: "not-leader", revision: 0 } as const;
    // Agents report as soon as they know who leads.
    await this.#begun;
    const { clock, logger, view, findHost } = this.#modules;
    const { id } = given.machine;
    const host = findHost ? await findHost(id) : null;
    const running = this.#running;
    if (!running || this.#abort.signal.aborted) return refused;
    if (!running.table.hasRoomFor(id)) {
      this.#excessMachines.warn({ machine: id });
      return { confirmed: false, reason: "too-many-machines", revision: 0 };
    }
    const known = running.table.machines.get(id);
    const { report, isComplete } = validateReport(given, { registry: view.registry, known, host });
    if (running.table.isDuplicate(report, clock.now())) {
      const { name, primaryIp } = report.machine;
      if (running.table.refuse(report)) logger.error({ machine: id, name, primaryIp }, duplicateIdAdvice);
      return { confirmed: false, reason: "duplicate-id", revision: 0 };
    }
    if (!running.table.follows(report)) return { confirmed: false, reason: "resync", revision: 0 };
    this.#take(report, running);
    const isCheckedIn =
      typeof given.checkIn === "string" && this.#modules.checkIns?.renew?.(id, given.checkIn);
    // A new engine has heard from few machines so far.
    const machines = Math.max(running.table.machines.size, view.registry.assignedMachineCount);
    const confirms = given.skipConfirmation !== true;
    if (
      confirms &&
      !(await this.#claim.stands(Math.min(batchMsFor(machines), reportRetryMs(given.ttlMs)) / 4))
    )
      return refused;
    // Read at the last moment: a release that became known meanwhile counts.
    const required = this.#revisionRequiredOf(given);
    const taken = {
      machines,
      ...(isComplete && { deltas: true as const }),
      ...(isCheckedIn && { checkedIn: true as const }),
    };
    // The validated revision is lower while this agent's registry lags, and the machine would then retry without a pause.
    if (given.revision < required)
      return { confirmed: false, reason: "behind", revision: required, ...taken };
    if (!confirms) return { confirmed: false, reason: "skipped", revision: 0, ...taken };
    return { confirmed: true, revision: view.registry.changeRevision, ...taken };
  }

  /** What the machine has to act on before it is confirmed. A unit that is just being moved away from it is taken by a later change. */
  #revisionRequiredOf({ machine: { id }, revision }: MachineReport): number {
    const { registry } = this.#modules.view;
    if (this.#writes.isMovingFrom(id)) return Math.max(revision, registry.revision) + 1;
    return Math.max(this.#claim.revision, registry.lastReleaseFrom(id));
  }

  #take(report: MachineReport, running: Running): void {
    const { table, engine } = running;
    const { clock, logger } = this.#modules;
    const { id } = report.machine;
    const former = table.machines.get(id)?.report;
    if (!former) logger.info({ machine: id }, "received first report from machine");
    if (report.ttlMs !== this.#options.ttlMs && report.ttlMs !== former?.ttlMs)
      this.#otherTtls.warn({ machine: id });
    const change = table.take(report, clock.now());
    engine.reported(id, change);
    this.#settling.look();
    this.#controller?.unitsReported([...change.units, ...report.units.map(({ name }) => name)]);
    if (change.machine) {
      this.#controller?.machinesChanged();
      this.#watchSilence();
      this.#lookWhoIsMissing(running);
      running.prober?.check();
    }
    this.#work();
  }

  /** There may be something to decide, or to tell those who wait. */
  #learnt(): void {
    if (this.#running) this.#lookWhoIsMissing(this.#running);
    this.#work();
  }

  #lookWhoIsMissing({ table, placesFrom }: Running): void {
    const { clock, view } = this.#modules;
    if (this.#isInformed || view.registry.revision === 0) return;
    // Any machine may have those, so all get their time to report.
    if (view.registry.globalUnits.size > 0 && clock.now() < placesFrom) return;
    for (const machine of view.registry.machinesWithUnits) if (!table.machines.has(machine)) return;
    if (table.joined && table.awaitsFirstReports(clock.now())) return;
    this.#isInformed = true;
    this.#introductions.resolve();
  }

  /** What it knows; null while this agent is not the engine. */
  get answers(): EngineAnswers | null {
    return this.#abort.signal.aborted || this.superseded ? null : (this.#running?.answers ?? null);
  }

  async #begin(): Promise<void> {
    const { clock, logger, view } = this.#modules;
    try {
      await this.#claim.make();
      if (this.#abort.signal.aborted) return;
      const now = clock.now();
      const table = new MachineTable({
        ttlMs: this.#options.ttlMs,
        since: now,
        joined: this.#modules.joined,
        hasCheckedIn: (machine) => this.#modules.checkIns?.hasCheckedIn?.(machine) ?? false,
        registry: view.registry,
        hasFencedUnits: (machine) => view.registry.hasFencedUnits(machine),
      });
      // Where there are no units it has nothing to do, and on servers that are called etcd there may never be one.
      const isUsed = this.#claim.revision > 0;
      if (isUsed && view.registry.revision >= this.#claim.revision) table.inherit(clock.wallMs());
      if (isUsed) logger.info({ revision: this.#claim.revision }, "unit engine started");
      const placesFrom = Instant(now + (isUsed ? gatherMs : 0));
      const engine = new Engine({ registry: view.registry, table });
      const { registry } = view;
      const answers = new EngineAnswers({ engine, table, registry, clock, since: registry.revision });
      const { http } = this.#modules;
      const [{ signal }, changed] = [this.#abort, () => this.#controller?.machinesChanged()];
      const prober = http && new HostProber({ ...this.#modules, http, registry, table, signal, changed });
      void this.informed.then(() => prober?.check());
      this.#running = { table, engine, answers, prober, placesFrom };
      const claim = (): number => this.#claim.revision;
      this.#controller =
        this.#modules.startController?.({ engine, table, prober, view, claim, informed: this.informed }) ??
        null;
      this.#lookWhoIsMissing(this.#running);
      if (isUsed) clock.at(placesFrom, () => this.#learnt());
      this.#watchSilence();
      this.#work();
    } catch (error) {
      this.#beginLater(error);
    }
  }

  #beginLater(error: unknown): void {
    if (this.#abort.signal.aborted) return;
    const { clock, logger } = this.#modules;
    this.#running = null;
    this.#controller?.close();
    this.#controller = null;
    logger.warn({ problem: messageOf(error) }, "failed to acquire unit engine leadership; retrying");
    this.#timer = clock.at(Instant(clock.now() + retryMs), () => void this.#begin());
  }

  /**
   * What machines have reported stays: facts do not age. What was confirmed before counts for nothing: a second engine may
   * have stood on revision 0 too, so every machine gets a full TTL from now before it is called gone, and is confirmed only
   * when it has seen the new claim.
   */
  async #claimAgain({ table }: Running): Promise<void> {
    const { clock, logger } = this.#modules;
    this.#claiming = true;
    try {
      // If it fails, whether the claim was written is not known: nothing of the former one is left to stand on.
      if (!(await this.#claim.makeAgain())) throw new Error("another agent is the engine leader");
      table.renew(clock.now());
      logger.info({ revision: this.#claim.revision }, "unit engine acquired leadership");
    } catch (error) {
      if (isStoreFull(error)) this.#waitForRoom();
      else this.#beginLater(error);
    } finally {
      this.#claiming = false;
    }
    this.#watchSilence();
    this.#work();
  }

  /** Hosts are confirmed meanwhile, but nothing is decided. */
  #waitForRoom(): void {
    if (this.#isStoreFull) return;
    const { clock, logger } = this.#modules;
    this.#isStoreFull = true;
    // Said once, not after each try.
    if (clock.now() > this.#triedAgainAt + fullRetryMs)
      logger.warn({}, "store is full; unit scheduling is paused until space is freed");
    this.#timer = clock.at(Instant(clock.now() + fullRetryMs), () => {
      this.#isStoreFull = false;
      this.#triedAgainAt = clock.now();
      this.#work();
    });
  }

  /** Decides until nothing is left to do, in turns. */
  #work(): void {
    const running = this.#running;
    if (this.superseded) this.#modules.onSuperseded?.();
    if (!running || this.#busy || this.#claiming || this.#isStoreFull || this.#abort.signal.aborted) return;
    if (this.#claim.isStale) {
      void this.#claimAgain(running);
      return;
    }
    const { clock } = this.#modules;
    const now = clock.now();
    // Several writes may end in one turn: together they go on deciding for one slice.
    if (now >= this.#sliceEnd + pauseMs) this.#sliceEnd = Instant(now + sliceMs);
    const decisions: Decision[] = [];
    const placing = now >= running.placesFrom;
    while (running.engine.hasWork(placing) && !this.#writes.isFull && clock.now() < this.#sliceEnd) {
      for (let i = 0; i < stepsPerLook && decisions.length < decisionsPerWrite; i++) {
        const decision = running.engine.step(clock.now(), placing);
        if (decision) decisions.push(decision);
      }
      if (decisions.length === decisionsPerWrite) this.#write(decisions.splice(0));
    }
    if (decisions.length > 0) this.#write(decisions);
    if (running.engine.delayed.size > 0) this.#scheduleRound();
    if (!running.engine.hasWork(placing) || this.#writes.isFull) return;
    this.#busy = true;
    this.#timer = clock.at(Instant(this.#sliceEnd + pauseMs), () => {
      this.#busy = false;
      this.#work();
    });
  }

  #scheduleRound(): void {
    const { clock } = this.#modules;
    this.#roundTimer ??= clock.at(Instant(clock.now() + outageRoundMs), () => {
      this.#roundTimer = null;
      this.#running?.engine.startRound(clock.now());
      this.#work();
    });
  }

  #write(decisions: readonly Decision[]): void {
    void this.#writes.write(decisions, this.#claim.revision).then(() => this.#work());
  }

  /** Wakes the engine when a machine has been silent for so long that this means something. */
  #watchSilence(): void {
    const running = this.#running;
    if (!running || this.#abort.signal.aborted) return;
    const { clock, logger } = this.#modules;
    this.#silenceTimer?.cancel();
    const at = running.table.nextChange(clock.now());
    if (at === null) return;
    this.#silenceTimer = clock.at(at, () => {
      // A process that stood still has heard nobody meanwhile: their silence says nothing.
      if (clock.now() - at > this.#options.ttlMs / 3) running.table.renew(clock.now());
      const changed = running.engine.timePassed(clock.now());
      for (const machine of changed)
        if (running.table.conditionOf(machine, clock.now()) === "gone")
          logger.warn({ machine, name: running.table.nameOf(machine) }, "machine is gone");
      this.#work();
      if (changed.length > 0) {
        this.#controller?.machinesChanged();
        running.prober?.check();
      }
      this.#watchSilence();
    });
  }
}
