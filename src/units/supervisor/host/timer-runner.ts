/** The shell of one timer's state machine (supervisor/core/timer): its clocks, its memory, and the unit that it starts. */
import { createHash } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { messageOf } from "../../../base/errors.ts";
import { Instant } from "../../../base/ids.ts";
import type { Timer } from "../../../base/ports.ts";
import { readOrEmpty } from "../../../host/read-file.ts";
import type { TimerSettings } from "../core/directives/timer-keys.ts";
import {
  activeStateOfTimer,
  freshTimer,
  type TimerData,
  type TimerInput,
  UnitTimer,
} from "../core/timer/timer.ts";
import type { TriggerModules, TriggerRunner } from "./trigger-runner.ts";
import type { TimerFacts } from "./unit-facts.ts";

export interface TimerRunnerModules extends TriggerModules {
  /** Milliseconds from the clock's instants to those that are kept. */
  readonly sinceBootMs: number;
}

export interface TimerRunnerOptions {
  readonly name: string;
  readonly settings: TimerSettings;
  /** Holds the last run of a persistent timer; outlives the host's boot. */
  readonly stampFile: string;
  /** What distinguishes this machine from others with the same timer. */
  readonly machineId: string;
}

export class TimerRunner implements TriggerRunner {
  readonly #options: TimerRunnerOptions;
  readonly #modules: TimerRunnerModules;
  readonly #core: UnitTimer;
  #timer: Timer | null = null;

  constructor(options: TimerRunnerOptions, modules: TimerRunnerModules) {
    this.#options = options;
    this.#modules = modules;
    const { name, settings, machineId } = options;
    const fixedChance = createHash("sha256").update(`${machineId} ${name}`).digest().readUInt32LE() / 2 ** 32;
    const timeZone = Intl.DateTimeFormat().resolvedOptions().timeZone;
    const data = (modules.directory.memory(name) as TimerData | null) ?? freshTimer();
    this.#core = new UnitTimer({ settings, timeZone, managerStartedAt: this.#now(), fixedChance }, data);
  }

  takeOver(): void {
    this.#arm();
  }

  get state(): { active: string; sub: string } {
    const { phase } = this.#core.data;
    return { active: activeStateOfTimer[phase], sub: phase };
  }

  get unit(): string {
    return this.#options.settings.unit;
  }

  get facts(): TimerFacts {
    const { next, triggeredAt } = this.#core.data;
    const byUptime = next?.at ? this.#modules.clock.wallMs() + next.at - this.#now() : null;
    const moments = [byUptime, next?.wallMs ?? null].filter((moment) => moment !== null);
    const { unit, triggers } = this.#options.settings;
    const nextMs = moments.length > 0 ? Math.min(...moments) : null;
    return { unit, triggers, nextMs, lastMs: triggeredAt?.wallMs ?? null };
  }

  start(): void {
    this.#tell({ type: "start", persistedMs: this.#options.settings.persistent ? this.#readStamp() : null });
  }

  stop(): void {
    this.#tell({ type: "stop" });
  }

  unitChanged(): void {
    const runs = this.#modules.runs(this.unit);
    if (runs !== this.#core.data.unitRuns || this.#core.data.phase === "running")
      this.#tell({ type: "unit", runs });
  }

  close(): void {
    this.#timer?.cancel();
  }

  #now(): Instant {
    return Instant(this.#modules.clock.now() + this.#modules.sinceBootMs);
  }

  #tell(event: TimerInput): void {
    const { clock, directory, changed } = this.#modules;
    const chance = Math.random();
    const effects = this.#core.step({ ...event, now: this.#now(), wallMs: clock.wallMs(), chance });
    directory.remember(this.#options.name, this.#core.data);
    this.#arm();
    for (const effect of effects) {
      if (effect.type === "persist") this.#writeStamp(effect.wallMs);
      else this.#startUnit(effect.unit);
    }
    changed();
  }

  #startUnit(unit: string): void {
    const { logger, startUnit } = this.#modules;
    try {
      startUnit(unit);
    } catch (error) {
      logger.warn({ unit: this.#options.name, problem: messageOf(error) }, "timer failed to start its unit");
    }
    // Perhaps nothing came of it, and then nobody else will say so.
    this.unitChanged();
  }

  #arm(): void {
    const { clock, sinceBootMs } = this.#modules;
    this.#timer?.cancel();
    const at = this.#core.wakeAt;
    this.#timer =
      at === null ? null : clock.at(Instant(at - sinceBootMs), () => this.#tell({ type: "wake" }));
  }

  #readStamp(): number | null {
    const wallMs = Number(readOrEmpty(this.#options.stampFile));
    return wallMs > 0 ? wallMs : null;
  }

  #writeStamp(wallMs: number): void {
    const { name, stampFile } = this.#options;
    try {
      mkdirSync(dirname(stampFile), { recursive: true });
      writeFileSync(stampFile, String(wallMs));
    } catch (error) {
      const fields = { unit: name, problem: messageOf(error) };
      this.#modules.logger.warn(fields, "failed to save timer timestamp; missed runs may not be detected");
    }
  }
}
