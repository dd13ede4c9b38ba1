/**
 * The service manager of a host that has none: its units, where they run and what is remembered of them. UnitDriver is one face of it
 * (driver.ts); what a user of systemctl asks is another.
 */
import { join } from "node:path";
import { messageOf } from "../../../base/errors.ts";
import type { Instant } from "../../../base/ids.ts";
import { type SystemdState, sameState, unknownState } from "../../core/state.ts";
import { loadUnit } from "../core/directives/load-unit.ts";
import type { LoadedUnit } from "../core/directives/loaded-unit.ts";
import type { JobType } from "../core/jobs/transaction.ts";
import { Fence } from "./fence.ts";
import { JobRunner } from "./job-runner.ts";
import { LogKeeper } from "./log-keeper.ts";
import type { ProgramRunner } from "./program-runner.ts";
import { RunnerMaker, type RunnerMakerOptions, type RunnerModules } from "./runner-maker.ts";
import { ServiceRunner } from "./service-runner.ts";
import type { SupervisedUnit } from "./supervised-unit.ts";
import { isTrigger } from "./trigger-runner.ts";
import type { UnitRecord } from "./unit-directory.ts";
import { isOver } from "./unit-runner.ts";

export interface SupervisorOptions extends RunnerMakerOptions {
  /** See run-directory.ts. */
  readonly directory: string;
  /** Between asking and killing, when the fence fires. */
  readonly fenceGraceMs: number;
}

export interface SupervisorModules extends RunnerModules {
  readonly runner: ProgramRunner;
}

export type SupervisorListener = {
  readonly stateChanged: (unit: string, state: SystemdState) => void;
  readonly fenced: () => void;
};

export class Supervisor {
  readonly #modules: SupervisorModules;
  readonly #listener: SupervisorListener;
  readonly #units = new Map<string, SupervisedUnit>();
  readonly #fence: Fence;
  readonly #logs: LogKeeper;
  readonly #jobs: JobRunner;
  readonly #runners: RunnerMaker;
  /** Whoever waits for the end of a unit. */
  readonly #waiting = new Map<string, Array<() => void>>();
  /** Resolved with the next change of any unit. */
  #nextChange = Promise.withResolvers<void>();
  #leaders = "";

  constructor(options: SupervisorOptions, modules: SupervisorModules, listener: SupervisorListener) {
    this.#modules = modules;
    this.#listener = listener;
    this.#logs = new LogKeeper(options.logDirectory, {
      clock: modules.clock,
      speaking: () => this.#running(),
    });
    this.#jobs = new JobRunner({
      host: modules.host,
      logger: modules.logger,
      loaded: (name) => this.#units.get(name)?.loaded,
      stateOf: (name) => this.stateOf(name),
      start: (name) => this.#startRunner(name),
      stop: (name) => this.#units.get(name)?.runner?.stop(),
      cameToNothing: (name) => this.#changed(name),
    });
    this.#runners = new RunnerMaker(options, modules, {
      units: () => this.#units.values(),
      gate: () => this.#fence.gate,
      isToStart: (name) => ["start", "restart"].includes(this.#jobs.jobOf(name) ?? ""),
      changed: (name) => this.#changed(name),
      startUnit: (name) => this.#jobs.want("start", name),
      runs: (name) => !isOver(this.stateOf(name).active),
    });
    const { unified } = modules.groups;
    this.#fence = new Fence(
      {
        directory: options.directory,
        killFile: unified && join(unified, "fenced", "cgroup.kill"),
        graceMs: options.fenceGraceMs,
      },
      { ...modules, leaders: () => this.#fencedLeaders(), fired: () => this.#fenceFired() },
    );
  }

  /** Takes over the units of an earlier agent. */
  async open(): Promise<void> {
    const { directory, launches } = this.#modules;
    await this.#fence.open();
    for (const name of await directory.names()) {
      const record = directory.record(name);
      if (record) this.#hold(name, record);
      else await directory.remove(name);
    }
    const waiting = [...this.#units.values()].filter(({ record }) => record.waits);
    for (const { runner } of this.#units.values())
      if (runner instanceof ServiceRunner) await runner.takeOver();
    for (const unit of this.#units.values()) await this.#finishMove(unit);
    await launches.clean();
    for (const { runner } of this.#units.values()) if (isTrigger(runner)) runner.takeOver();
    await this.#logs.open();
    // It fired while nobody was there.
    if (this.#fence.gate === null) this.#fenceFired();
    for (const { name, record } of waiting) this.#startAgain(name, record);
  }

  /** An earlier agent may have ended while it put the unit behind the fence, or took it out. */
  async #finishMove({ name, record, runner }: SupervisedUnit): Promise<void> {
    const former = this.#runners.groupOf(name, !record.fenced);
    if (!(runner instanceof ServiceRunner) || (await former.pids()).length === 0) return;
    await runner.moveFrom(former).catch((error: unknown) => {
      this.#modules.logger.warn(
        { unit: name, problem: messageOf(error) },
        "failed to move unit to its cgroup",
      );
    });
  }

  /** An earlier agent has left before the units were there that this one waits for. */
  #startAgain(name: string, { order }: UnitRecord): void {
    try {
      this.start(name, order);
    } catch (error) {
      this.#modules.logger.warn({ unit: name, problem: messageOf(error) }, "failed to start unit");
    }
  }

  units(): Iterable<SupervisedUnit> {
    return this.#units.values();
  }

  unit(name: string): SupervisedUnit | undefined {
    return this.#units.get(name);
  }

  stateOf(name: string): SystemdState {
    const unit = this.#units.get(name);
    if (!unit) return unknownState;
    return { load: unit.loaded.load, ...(unit.runner?.state ?? { active: "inactive", sub: "dead" }) };
  }

  /** Whether it was started by somebody, and not stopped since: not by the fence either. */
  isLaunched({ record, name }: SupervisedUnit): boolean {
    if (record.launched === null) return !record.fenced && !isOver(this.stateOf(name).active);
    // Without a gate it was started before it was put behind the fence, and is not quite there.
    return !record.fenced || (record.launched.gate !== null && record.launched.gate === this.#fence.gate);
  }

  async load(name: string, text: string, fenced: boolean): Promise<void> {
    const known = this.#units.get(name);
    const launched = known?.record.launched ?? null;
    const { order, waits } = known?.record ?? { order: 0, waits: false };
    const record: UnitRecord = { text, fenced, launched, order, waits: waits ?? false };
    await this.#modules.directory.create(name);
    this.#modules.directory.saveRecord(name, record);
    if (known) await this.#change(known, record);
    // Nobody has heard of it yet, also if it cannot be used.
    else this.#hold(name, record).told = unknownState;
    this.#changed(name);
  }

  /** Rejects if the unit cannot be started. With the fence shut it is not, and the listener hears so. */
  start(name: string, order: number): void {
    const unit = this.#units.get(name);
    if (!unit) throw new Error("unit not found");
    if (!unit.runner)
      throw new Error(unit.loaded.load === "loaded" ? "unit cannot be run" : unit.loaded.problem);
    const { gate } = this.#fence;
    if (unit.record.fenced && gate === null) {
      this.#listener.fenced();
      return;
    }
    const before = unit.record;
    const launched = { gate: before.fenced ? gate : null };
    this.#record(unit, { ...before, launched, order, waits: false });
    try {
      this.#jobs.want("start", name);
      const waits = this.#jobs.jobOf(name) !== null && isOver(this.stateOf(name).active);
      if (waits) this.#record(unit, { ...unit.record, waits });
    } catch (error) {
      this.#record(unit, before);
      throw error;
    }
  }

  /** The fence may have shut since the start was asked for, or it was asked for by another unit. */
  #startRunner(name: string): void {
    const unit = this.#units.get(name);
    if (!unit || (unit.record.fenced && this.#fence.gate === null)) {
      this.#changed(name);
      return;
    }
    if (unit.record.waits) this.#record(unit, { ...unit.record, waits: false });
    // A service takes new settings by itself.
    if (!(unit.runner instanceof ServiceRunner) && isOver(this.stateOf(name).active)) {
      unit.runner?.close();
      unit.runner = this.#runners.runnerOf(unit);
    }
    unit.runner?.start();
  }

  /** As `start`, for a unit that may run already. */
  restart(name: string): void {
    if (isOver(this.stateOf(name).active)) this.start(name, this.#units.get(name)?.record.order ?? 0);
    else this.#jobs.want("restart", name);
  }

  /** What is still to be done for the unit. */
  jobOf(name: string): JobType | null {
    return this.#jobs.jobOf(name);
  }

  /** Resolves when nothing is to be done for the unit any more, and it has reloaded. */
  async settled(name: string): Promise<void> {
    while (this.jobOf(name) !== null || this.stateOf(name).active === "reloading")
      await this.#nextChange.promise;
  }

  /** Resolves when it has ended. Rejects if somebody starts it meanwhile. */
  async stop(name: string): Promise<void> {
    const unit = this.#units.get(name);
    if (!unit) return;
    this.#record(unit, { ...unit.record, launched: null, waits: false });
    await this.#end(unit);
  }

  async unload(name: string): Promise<void> {
    await this.stop(name);
    const unit = this.#units.get(name);
    if (!unit) return;
    unit.runner?.close();
    this.#units.delete(name);
    this.#jobs.loaded(name);
    if (unit.runner instanceof ServiceRunner) await unit.runner.cleaned;
    await unit.group.remove();
    await this.#modules.directory.remove(name);
  }

  /** See UnitDriver. */
  async arm(until: Instant): Promise<void> {
    const before = this.#fence.gate;
    await this.#fence.arm(until);
    if (before !== null && this.#fence.gate !== before) this.#fenceFired();
  }

  /** For a host that goes down with us. */
  async stopAll(): Promise<void> {
    await Promise.allSettled([...this.#units.values()].map((unit) => this.#end(unit)));
  }

  close(): Promise<void> {
    for (const { runner } of this.#units.values()) runner?.close();
    this.#logs.close();
    return this.#fence.close();
  }

  *#running(): Generator<string> {
    for (const { name } of this.#units.values()) if (!isOver(this.stateOf(name).active)) yield name;
  }

  async #end({ name }: SupervisedUnit): Promise<void> {
    this.#jobs.want("stop", name);
    while (!isOver(this.stateOf(name).active)) {
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#waiting.set(name, [...(this.#waiting.get(name) ?? []), resolve]);
      await promise;
      if (this.#isStartedAnew(name)) throw new Error("stop was canceled by a new start request");
    }
  }

  #isStartedAnew(name: string): boolean {
    return !isOver(this.stateOf(name).active) && this.#jobs.jobOf(name) === "start";
  }

  /** A full disk is no reason to let a unit run, or not to start it: only another agent would miss what was not kept. */
  #record(unit: SupervisedUnit, record: UnitRecord): void {
    unit.record = record;
    const { directory, logger } = this.#modules;
    try {
      directory.saveRecord(unit.name, record);
    } catch (error) {
      const fields = { unit: unit.name, problem: messageOf(error) };
      logger.warn(fields, "failed to save desired unit state; it will be lost if the agent restarts");
    }
  }

  #hold(name: string, record: UnitRecord): SupervisedUnit {
    const loaded = this.#read(name, record.text);
    const unit: SupervisedUnit = {
      name,
      record,
      loaded,
      runner: null,
      group: this.#runners.groupOf(name, record.fenced),
      told: unknownState,
      sinceMs: this.#modules.directory.savedMs(name) || this.#modules.clock.wallMs(),
    };
    this.#units.set(name, unit);
    unit.runner = this.#runners.runnerOf(unit);
    unit.told = this.stateOf(name);
    this.#jobs.loaded(name);
    return unit;
  }

  #read(name: string, text: string): LoadedUnit {
    const loaded = loadUnit(name, text, this.#modules.host);
    const { logger } = this.#modules;
    for (const { place, problem } of loaded.complaints)
      logger.warn({ unit: name, place, problem }, "ignoring line in unit file");
    if (loaded.load !== "loaded") logger.warn({ unit: name, problem: loaded.problem }, "failed to load unit");
    return loaded;
  }

  /** What runs goes on running. */
  async #change(unit: SupervisedUnit, record: UnitRecord): Promise<void> {
    const moved = unit.record.fenced !== record.fenced;
    unit.record = record;
    unit.loaded = this.#read(unit.name, record.text);
    this.#jobs.loaded(unit.name);
    const { loaded, runner } = unit;
    if (loaded.load === "loaded" && loaded.body.type === "service" && runner instanceof ServiceRunner)
      runner.configure({ settings: loaded.body.service, startLimit: loaded.unit.startLimit });
    else if (isOver(this.stateOf(unit.name).active)) unit.runner = this.#runners.runnerOf(unit);
    if (!moved) return;
    const former = unit.group;
    unit.group = this.#runners.groupOf(unit.name, record.fenced);
    try {
      if (runner instanceof ServiceRunner) await runner.moveFrom(former);
    } catch (error) {
      // Its processes are where they were, and so it is known: the next try moves them.
      unit.group = former;
      this.#record(unit, { ...unit.record, fenced: !record.fenced });
      throw error;
    }
    const { gate } = this.#fence;
    if (record.fenced && gate === null) await this.#end(unit);
    // Somebody may have stopped it meanwhile.
    else if (unit.record.launched)
      this.#record(unit, { ...unit.record, launched: { gate: record.fenced ? gate : null } });
  }

  #changed(name: string): void {
    const unit = this.#units.get(name);
    if (!unit) return;
    const state = this.stateOf(name);
    if (isOver(state.active) || this.#isStartedAnew(name)) {
      for (const resolve of this.#waiting.get(name) ?? []) resolve();
      this.#waiting.delete(name);
    }
    if (unit.record.fenced) this.#refreshFence();
    if (!sameState(state, unit.told)) {
      unit.told = state;
      unit.sinceMs = this.#modules.clock.wallMs();
      this.#listener.stateChanged(name, state);
    }
    this.#tellOthers(unit);
    this.#nextChange.resolve();
    this.#nextChange = Promise.withResolvers();
  }

  /** What is to happen next may hang on this unit. */
  #tellOthers(unit: SupervisedUnit): void {
    const { name } = unit;
    this.#jobs.changed(name);
    // Its start came to nothing.
    if (unit.record.waits && this.#jobs.jobOf(name) === null)
      this.#record(unit, { ...unit.record, waits: false });
    for (const { runner } of this.#units.values())
      if (isTrigger(runner) && runner.unit === name) runner.unitChanged();
  }

  #fencedLeaders(): number[] {
    return [...this.#units.values()].flatMap(({ record, runner }) => {
      const pid = record.fenced && runner instanceof ServiceRunner ? runner.details.data.main?.pid : null;
      return pid ? [pid] : [];
    });
  }

  #refreshFence(): void {
    const leaders = this.#fencedLeaders().join();
    if (leaders === this.#leaders) return;
    this.#leaders = leaders;
    this.#fence.refresh().catch((error) => {
      this.#modules.logger.warn(
        { problem: messageOf(error) },
        "failed to update the list of fenced processes",
      );
    });
  }

  /** The process of the fence sees to the end; we see to it that the units know. */
  #fenceFired(): void {
    const behind = [...this.#units.values()].filter(({ record }) => record.fenced);
    if (behind.length === 0) return;
    this.#listener.fenced();
    for (const unit of behind) if (!this.isLaunched(unit)) unit.runner?.stop();
  }
}
