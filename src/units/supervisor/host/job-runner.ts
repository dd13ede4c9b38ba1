/** The shell of supervisor/core/jobs: carries out what the queue of jobs decides, one thing after the other, and tells it what came of it. */
import type { Logger } from "../../../base/ports.ts";
import { globMatches } from "../../core/glob.ts";
import type { SystemdState } from "../../core/state.ts";
import type { LoadedUnit } from "../core/directives/loaded-unit.ts";
import type { SpecifierHost } from "../core/directives/specifiers.ts";
import type { UnitSettings } from "../core/directives/unit-settings.ts";
import { type JobEffect, Jobs, type UnitNews } from "../core/jobs/jobs.ts";
import { Relations } from "../core/jobs/relations.ts";
import type { JobType, Presence } from "../core/jobs/transaction.ts";
import { holdOnHost } from "./condition-tests.ts";
import { isOver } from "./unit-runner.ts";

export interface JobRunnerModules {
  readonly host: SpecifierHost;
  readonly logger: Logger;
  /** Undefined: there is no such unit. */
  readonly loaded: (unit: string) => LoadedUnit | undefined;
  readonly stateOf: (unit: string) => SystemdState;
  readonly start: (unit: string) => void;
  readonly stop: (unit: string) => void;
  /** A start came to nothing, and whoever waits for news should look. */
  readonly cameToNothing: (unit: string) => void;
}

/** Patterns of units that count as active if there is none of that name: those of a host with systemd, or of the host outside a container. */
const usuallyAssumed: readonly string[] = [
  ..."docker.service docker.socket containerd.service etcd.service etcd2.service fleet.service fleet.socket".split(
    " ",
  ),
  ..."flanneld.service flannel.service early-docker.service dbus.service dbus.socket systemd-*".split(" "),
  ..."basic.target sysinit.target multi-user.target graphical.target default.target network.target".split(
    " ",
  ),
  ..."network-pre.target network-online.target nss-lookup.target time-sync.target sockets.target".split(" "),
  ..."timers.target paths.target slices.target local-fs.target remote-fs.target shutdown.target".split(" "),
  ..."*.slice *.mount *.device *.scope".split(" "),
];

export class JobRunner {
  readonly #modules: JobRunnerModules;
  readonly #relations = new Relations();
  readonly #jobs: Jobs;
  /** Units whose conditions are being tested for a start. */
  readonly #testing = new Map<string, symbol>();
  /** What the queue has to be told; its effects may bring more. */
  readonly #news: Array<() => readonly JobEffect[]> = [];
  #busy = false;

  constructor(modules: JobRunnerModules) {
    this.#modules = modules;
    this.#jobs = new Jobs({
      relations: this.#relations,
      presenceOf: (unit) => this.#presenceOf(unit),
      newsOf: (unit) => this.#newsOf(unit),
      stopsWhenUnneeded: (unit) => this.#settingsOf(unit)?.stopWhenUnneeded ?? false,
    });
  }

  /** The file of a unit was read, or it is gone. */
  loaded(unit: string): void {
    this.#relations.set(unit, this.#settingsOf(unit)?.dependencies ?? null);
    if (!this.#modules.loaded(unit)) this.#tell(() => this.#jobs.forget(unit));
  }

  /** Throws an error that says what prevents it; if other news comes first, that is only logged. */
  want(type: JobType, unit: string): void {
    let problem = "";
    let returned = false;
    this.#tell(() => {
      const outcome = this.#jobs.request(type, unit);
      if (typeof outcome !== "string") return outcome;
      problem = outcome;
      if (returned) this.#modules.logger.warn({ unit, problem }, "failed to start unit");
      return [];
    });
    returned = true;
    if (problem) throw new Error(problem);
  }

  /** The state of a unit may have changed. */
  changed(unit: string): void {
    this.#tell(() => this.#jobs.changed(unit));
  }

  jobOf(unit: string): JobType | null {
    return this.#jobs.jobOf(unit);
  }

  #tell(news: () => readonly JobEffect[]): void {
    this.#news.push(news);
    if (this.#busy) return;
    this.#busy = true;
    try {
      for (let next = this.#news.shift(); next; next = this.#news.shift())
        for (const effect of next()) this.#do(effect);
    } finally {
      this.#busy = false;
    }
  }

  #do(effect: JobEffect): void {
    const { logger, stop } = this.#modules;
    this.#testing.delete(effect.unit);
    if (effect.type === "start") void this.#start(effect.unit);
    if (effect.type === "stop") stop(effect.unit);
    if (effect.type !== "dependency-failed") return;
    const { unit, other } = effect;
    logger.warn({ unit, other }, "unit not started: dependency failed");
    this.#modules.cameToNothing(unit);
  }

  /** At once if there is nothing to test. */
  async #start(unit: string): Promise<void> {
    const settings = this.#settingsOf(unit);
    const tests = [...(settings?.conditions ?? []), ...(settings?.asserts ?? [])];
    if (tests.length === 0) {
      this.#modules.start(unit);
      return;
    }
    const turn = Symbol(unit);
    this.#testing.set(unit, turn);
    const holds = await this.#mayStart(unit, settings!);
    // Somebody wants something else by now.
    if (this.#testing.get(unit) !== turn) return;
    this.#testing.delete(unit);
    if (holds) this.#modules.start(unit);
    else this.#modules.cameToNothing(unit);
  }

  async #mayStart(unit: string, { conditions, asserts }: UnitSettings): Promise<boolean> {
    const { host, logger } = this.#modules;
    if (!(await holdOnHost(conditions, host))) {
      logger.info({ unit }, "unit skipped: condition not met");
      return false;
    }
    if (await holdOnHost(asserts, host)) return true;
    logger.warn({ unit }, "unit not started: assertion failed");
    return false;
  }

  #settingsOf(unit: string): UnitSettings | undefined {
    const loaded = this.#modules.loaded(unit);
    return loaded?.load === "loaded" ? loaded.unit : undefined;
  }

  #presenceOf(unit: string): Presence {
    const loaded = this.#modules.loaded(unit);
    if (loaded) return loaded.load === "loaded" ? "usable" : "unusable";
    return usuallyAssumed.some((pattern) => globMatches(pattern, unit)) ? "assumed" : "missing";
  }

  #newsOf(unit: string): UnitNews {
    const { active, sub } = this.#modules.stateOf(unit);
    if (sub === "auto-restart") return { progress: "restarting", failed: true };
    if (isOver(active)) {
      return { progress: this.#testing.has(unit) ? "busy" : "over", failed: active === "failed" };
    }
    return { progress: active === "active" || active === "reloading" ? "active" : "busy", failed: false };
  }
}
