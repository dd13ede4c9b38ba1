/**
 * The shell of the machine reconciler: feeds it the registry, the driver's events and confirmations, carries its tasks
 * out, and reports to the engine: regularly, and at once when something changed.
 */

import { backoffMs, withJitter } from "../../base/backoff.ts";
import { utf8 } from "../../base/bytes.ts";
import { crc32c } from "../../base/crc32c.ts";
import { messageOf } from "../../base/errors.ts";
import { Instant } from "../../base/ids.ts";
import type { Clock, Logger, Timer } from "../../base/ports.ts";
import { desiredUnits, leadsToStart } from "../core/desired.ts";
import type { DriverEvent, UnitDriver } from "../core/driver.ts";
import { Machine, type MachineEffect, type MachineEvent } from "../core/machine.ts";
import { batchMsFor, stretchFor } from "../core/pace.ts";
import type { RegistryDelta, Unit } from "../core/registry.ts";
import {
  drainingKey,
  duplicateIdAdvice,
  fenceMs,
  fenceStepMs,
  type MachineDescription,
  type MachineReport,
  type ReportAnswer,
  replicaReportPeriodMs,
  reportPeriodMs,
  reportRetryMs,
  type UnitReport,
} from "../core/report.ts";
import { ReportDelta } from "../core/report-delta.ts";
import { hashOfUnitText } from "../core/unit-file.ts";
import type { Confirmations } from "./confirmations.ts";
import type { StartGuard } from "./ports.ts";
import type { RegistryView } from "./registry-view.ts";

export interface MachineLoopOptions {
  readonly machine: MachineDescription;
  readonly ttlMs: number;
  /** See MachineReport. */
  readonly incarnation: string;
  readonly formerly?: string;
}

export interface MachineLoopModules {
  readonly driver: UnitDriver;
  readonly view: RegistryView;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Brings a report to the engine, wherever it is. Rejects when there is none. */
  readonly send: (report: MachineReport) => Promise<ReportAnswer>;
  readonly confirmations?: Confirmations;
  readonly guard?: StartGuard | null | undefined;
  /** The driver is of no further use, and this loop has closed itself. */
  readonly lost: () => void;
}

const reportDelayMs = 10;

type Task = Extract<MachineEffect, { type: "task" }>;

export class MachineLoop {
  #options: MachineLoopOptions;
  readonly #modules: MachineLoopModules;
  readonly #machine: Machine;
  readonly #delta = new ReportDelta();
  readonly #session: number;
  #wanted: ReadonlyMap<string, Unit> = new Map();
  #sending = false;
  #unreported = false;
  #confirmed: boolean | null = null;
  /** When the last confirmed report was sent. */
  #confirmedAt = Number.NEGATIVE_INFINITY;
  #sentAt = 0;
  #duplicate = false;
  /** The size of the cluster, as the leader last stated it. */
  #machines = 0;
  #failures = 0;
  /** The offer that the engine took with the last report. */
  #takenOffer: MachineDescription["offer"];
  /** A report is due at once, because the leader has changed since the last one was sent. */
  #hasNewLeader = false;
  #wakeTimer: Timer | null = null;
  #reportTimer: Timer | null = null;
  #soon: Timer | null = null;
  #started = false;
  #closed = false;
  #draining = false;
  #letsGo = false;

  constructor(options: MachineLoopOptions, modules: MachineLoopModules) {
    this.#options = options;
    this.#modules = modules;
    this.#machine = new Machine({
      fenceStepMs: fenceStepMs(options.ttlMs),
      canFreeze: modules.driver.canFreeze,
    });
    // 0 would mean that no report can build on another.
    this.#session = Math.max(1, Math.floor(modules.clock.wallMs()));
  }

  /** Takes over what runs already. Rejects if the driver cannot say what that is. */
  async start(): Promise<void> {
    const { driver, logger } = this.#modules;
    driver.listen((event) => this.#driverEvent(event));
    const found = await driver.inventory();
    for (const { name, state } of found) logger.info({ unit: name, active: state.active }, "unit adopted");
    const units = found.map((unit) => ({ ...unit, hash: hashOfUnitText(unit.text) }));
    this.#step({ now: this.#now(), type: "found", units });
    this.#started = true;
    this.#report();
  }

  /** Units go on running. */
  close(): void {
    this.#closed = true;
    this.#wakeTimer?.cancel();
    this.#reportTimer?.cancel();
    this.#soon?.cancel();
  }

  /** The machine has other metadata, or another address. */
  describe(machine: MachineDescription): void {
    this.#options = { ...this.#options, machine };
    this.registryChanged(null);
    this.#reportChange();
  }

  /** A change that affects no unit. It is reported as often as a host with replicas reports, or with the next retry. */
  updateFigures(machine: MachineDescription): void {
    this.#options = { ...this.#options, machine };
    if (this.#sending || this.#unreported || this.#closed || !this.confirmed) return;
    this.#reportAt(
      Instant(
        this.#sentAt +
          Math.min(replicaReportPeriodMs * stretchFor(this.#machines), reportPeriodMs(this.#options.ttlMs)),
      ),
    );
  }

  /** Says from now on that this machine is leaving: it gets nothing new, and the engine takes its units away. */
  drain(): void {
    this.#draining = true;
    this.#report();
  }

  /** Stops and unloads everything, whatever the registry says. */
  letGo(): void {
    this.#letsGo = true;
    this.registryChanged(null);
  }

  /** Drained by an operator, by metadata that others can see and set, or because its agent is about to end. */
  #description(): MachineDescription {
    const { machine } = this.#options;
    const drained = this.#modules.view.registry.metadataOf(machine)[drainingKey] === "true";
    return { ...machine, draining: this.#draining || drained };
  }

  /** The units of this machine, as it would report them now. */
  get units(): readonly UnitReport[] {
    return this.#machine.reports();
  }

  /** Units that are here, or not quite gone. */
  get holds(): number {
    return this.#machine.reports().length;
  }

  get isFenced(): boolean {
    return this.#machine.behindFence > 0;
  }

  /** Whether the engine confirmed the last report. */
  get confirmed(): boolean {
    return this.#confirmed === true;
  }

  #now(): Instant {
    return this.#modules.clock.now();
  }

  /** The registry changed; null: it may have. What touches other machines only is not looked at. */
  registryChanged(delta: RegistryDelta | null): void {
    const { registry } = this.#modules.view;
    if (!this.#started || registry.revision === 0) return;
    const { id } = this.#options.machine;
    if (delta && !delta.everywhere && !delta.machines.has(id) && !delta.metadata.has(id)) return;
    const units = this.#letsGo ? new Map() : desiredUnits(registry, this.#options.machine);
    const { defaultLost, revision } = registry;
    this.#wanted = units;
    this.#step({ now: this.#now(), type: "wanted", units, defaultLost, revision });
  }

  #driverEvent(event: DriverEvent): void {
    const { logger } = this.#modules;
    if (event.type === "lost") {
      // What cannot be driven must not be confirmed either: the fence and the engine do the rest.
      logger.error(
        { reason: event.reason },
        "lost connection to the service manager; units are no longer managed",
      );
      this.close();
      this.#modules.lost();
      return;
    }
    // A lease that nobody needed any more runs out, too.
    const units = event.type === "fenced" ? this.#machine.behindFence : 0;
    if (units > 0) logger.warn({ units }, "fence triggered; stopped units with Lost=stop");
    this.#step({ now: this.#now(), ...event });
  }

  #step(event: MachineEvent): void {
    if (this.#closed) return;
    for (const effect of this.#machine.step(event)) this.#do(effect);
  }

  #do(effect: MachineEffect): void {
    switch (effect.type) {
      case "task":
        void this.#run(effect);
        return;
      case "arm":
        void this.#arm(effect.until);
        return;
      case "report":
        this.#reportSoon();
        return;
      case "wake":
        this.#wakeTimer?.cancel();
        this.#wakeTimer = this.#modules.clock.at(effect.at, () =>
          this.#step({ now: this.#now(), type: "wake" }),
        );
    }
  }

  async #run({ task, unit, given, order, reason }: Task): Promise<void> {
    const { driver, guard, logger } = this.#modules;
    const problem = guard && leadsToStart(task, this.#wanted.get(unit)) ? await guard.admit() : null;
    if (this.#closed) return;
    if (problem !== null) {
      logger.warn({ task, unit, reason, problem }, "unit task held back");
      this.#step({ now: this.#now(), type: "failed", unit, task });
      return;
    }
    try {
      if (task === "load") await driver.load(unit, given.text, given.fenced);
      else if (task === "start") await driver.start(unit, order);
      else await driver[task](unit);
      logger.info({ task, unit, reason }, "unit task completed");
      this.#step({ now: this.#now(), type: "done", unit, task });
    } catch (error) {
      logger.warn({ task, unit, reason, problem: messageOf(error) }, "unit task failed; retrying");
      this.#step({ now: this.#now(), type: "failed", unit, task });
    }
  }

  async #arm(until: Instant): Promise<void> {
    const { driver, logger } = this.#modules;
    try {
      await driver.arm(until);
      this.#step({ now: this.#now(), type: "armed", until });
    } catch (error) {
      logger.warn({ problem: messageOf(error) }, "failed to arm fence");
      this.#step({ now: this.#now(), type: "arm-failed" });
    }
  }

  /** One report at a time: what changes meanwhile goes into the next, which leaves as soon as this one is answered. */
  #report(): void {
    // Before it is known what runs here, a report would say that nothing does.
    if (!this.#started || this.#closed) return;
    if (this.#sending) this.#unreported = true;
    else void this.#sendReport();
  }

  /** What a machine does at once, such as loading and starting a unit, is to go into one report. */
  #reportSoon(): void {
    if (this.#soon || this.#closed) return;
    this.#soon = this.#modules.clock.at(Instant(this.#now() + reportDelayMs), () => {
      this.#soon = null;
      this.#reportChange();
    });
  }

  /** In a large cluster, changes that follow each other closely share a report. */
  #reportChange(): void {
    this.#unreported = true;
    const at = this.#sentAt + Math.min(batchMsFor(this.#machines), reportRetryMs(this.#options.ttlMs));
    if (this.#sending || this.#closed || at <= this.#now()) this.#report();
    else this.#reportAt(Instant(at));
  }

  /** The engine may have moved to another agent: it is to hear of this machine soon. */
  leaderChanged(): void {
    this.#hasNewLeader = true;
    this.#report();
  }

  /** The last report: the engine strikes this machine off the list at once. The loop is closed then. */
  async farewell(): Promise<void> {
    this.close();
    // Whole, so that every engine can take it: it is sent once.
    this.#delta.forget();
    await this.#modules.send({ ...this.#nextReport(), left: true }).catch(() => {});
  }

  #nextReport(): MachineReport {
    const { ttlMs, incarnation, formerly } = this.#options;
    const machine = this.#description();
    // What did not touch this machine was acted on by doing nothing.
    const revision = this.#machine.revision === 0 ? 0 : this.#modules.view.registry.revision;
    const challenged = this.#duplicate;
    const session = this.#session;
    const units = this.#machine.reports();
    const periodMs = replicaReportPeriodMs * stretchFor(this.#machines);
    const hasTraffic =
      this.#options.machine.ingressAddress?.isHeld || units.some(({ health }) => health !== undefined);
    const reportsOften = reportPeriodMs(ttlMs) > periodMs && hasTraffic;
    const delta = { ...this.#delta.next(units), ...(reportsOften && { periodMs }) };
    const former = formerly ? { formerly } : {};
    // The extra reports of a host with replicas only show that it is alive. Its fence needs no more confirmations than any other.
    const isFresh = this.#now() + periodMs <= this.#confirmedAt + reportPeriodMs(ttlMs);
    const skip = reportsOften && this.confirmed && isFresh && { skipConfirmation: true };
    return { machine, incarnation, ...former, challenged, revision, ttlMs, session, ...delta, ...skip };
  }

  async #sendReport(): Promise<void> {
    this.#sending = true;
    this.#reportTimer?.cancel();
    // Let everything that this turn brings go into one report.
    await null;
    // Nothing is said after the farewell.
    if (this.#closed) return;
    this.#unreported = false;
    const { ttlMs } = this.#options;
    const sentAt = this.#now();
    this.#hasNewLeader = false;
    this.#sentAt = sentAt;
    const report = this.#nextReport();
    const { offer, ...machine } = report.machine;
    const isSameOffer = report.since > 0 && offer !== undefined && offer === this.#takenOffer;
    let answer: ReportAnswer | null = null;
    let problem = "";
    try {
      answer = await this.#modules.send(isSameOffer ? { ...report, machine, sameOffer: true } : report);
    } catch (error) {
      problem = messageOf(error);
    }
    this.#sending = false;
    if (this.#closed) return;
    this.#answered(answer, sentAt, problem);
    const refusal = answer?.confirmed === false ? answer.reason : null;
    this.#takenOffer = answer?.deltas ? offer : undefined;
    this.#failures = answer ? 0 : this.#failures + 1;
    if (this.#hasNewLeader || refusal === "resync") this.#report();
    else if (!answer) this.#reportAt(Instant(sentAt + this.#retryMs(report)));
    else if (this.#unreported) this.#reportChange();
    else this.#reportAt(Instant(sentAt + (report.periodMs ?? reportPeriodMs(ttlMs))));
    if (answer?.confirmed === false && refusal === "behind") this.#reportWhenAt(answer.revision);
  }

  /** The jitter is a hash, so that a simulated run can be repeated. */
  #retryMs({ machine, sequence, ttlMs }: MachineReport): number {
    const first = reportRetryMs(ttlMs);
    const max = Math.min(reportPeriodMs(ttlMs), first * stretchFor(this.#machines));
    const hash = crc32c(sequence, utf8.encode(machine.id)) >>> 0;
    return withJitter(backoffMs({ first, max }, this.#failures), hash / 2 ** 32);
  }

  /** The engine waits for a revision that is on its way: once it is here, it is said without waiting for the next period. */
  #reportWhenAt(revision: number): void {
    this.#modules.view.reached(revision).then(
      () => this.#report(),
      () => {},
    );
  }

  #reportAt(at: Instant): void {
    this.#reportTimer?.cancel();
    this.#reportTimer = this.#modules.clock.at(at, () => this.#report());
  }

  #answered(answer: ReportAnswer | null, sentAt: Instant, problem: string): void {
    const { ttlMs } = this.#options;
    const confirmed = answer?.confirmed === true;
    this.#machines = answer?.machines ?? this.#machines;
    if (answer?.deltas) this.#delta.taken();
    else if (answer) this.#delta.forget();
    if (answer?.confirmed === false && answer.reason === "skipped") return;
    if (confirmed) this.#confirmedAt = sentAt;
    if (confirmed !== this.#confirmed) {
      const { logger } = this.#modules;
      const reason = answer?.confirmed === false ? answer.reason : problem;
      if (confirmed) logger.info({}, "machine registered with the unit engine");
      else logger.debug({ reason }, "machine not confirmed by the engine");
      this.#confirmed = confirmed;
    }
    const duplicate = answer?.confirmed === false && answer.reason === "duplicate-id";
    if (duplicate && !this.#duplicate) {
      this.#modules.logger.error({ machine: this.#options.machine.id }, duplicateIdAdvice);
    }
    // Only an engine that took the report has decided otherwise.
    if (answer?.confirmed || answer?.reason === "behind") this.#duplicate = false;
    else if (duplicate) this.#duplicate = true;
    // A slow answer is no proof of a working way to the engine; the next one will tell.
    if (!confirmed || this.#now() - sentAt > fenceStepMs(ttlMs)) return;
    const until = Instant(sentAt + fenceMs(ttlMs));
    this.#step({ now: this.#now(), type: "confirmed", until });
    void this.#modules.confirmations?.add(until, answer.revision ?? 0);
  }
}
