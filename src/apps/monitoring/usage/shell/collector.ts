/** Samples this host once a minute for its history, and more often only while a client asks. */

import { messageOf } from "../../../../base/errors.ts";
import type { Clock, Logger } from "../../../../base/ports.ts";
import { SharedRun } from "../../../../base/shared-run.ts";
import { sleep } from "../../../../base/sleep.ts";
import { type MinutePoints, recentMinutesMax } from "../core/copies.ts";
import { minuteMs, pointsOf } from "../core/history.ts";
import { type HostReport, reportOf, type Sample } from "../core/samples.ts";
import type { HistoryFiles } from "../host/history-files.ts";

export interface CollectorModules {
  readonly sample: () => Promise<Sample>;
  readonly history: HistoryFiles;
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A sample is reused for this many times as long as it took, so that clients cannot raise the cost above 0.5 % of a core. */
const reuseFactor = 200;
const reuseMs = { min: 1000, max: 30_000 } as const;
/** The current figures are means over an interval in this range. A host whose samples are reused for long allows more. */
const intervalMs = { min: 500, max: 10_000 } as const;
const pruneEveryMinutes = 60;

export class Collector {
  readonly #modules: CollectorModules;
  readonly #sampling = new SharedRun(() => this.#sample());
  readonly #reporting = new SharedRun(() => this.#report());
  /** Oldest first. */
  recentPoints: readonly MinutePoints[] = [];
  #latest: Sample | null = null;
  #previous: Sample | null = null;
  #reuseMs: number = reuseMs.min;

  constructor(modules: CollectorModules) {
    this.#modules = modules;
  }

  async counters(): Promise<Sample> {
    return this.#latest && this.#ageOf(this.#latest) < this.#reuseMs ? this.#latest : this.#sampling.run();
  }

  current(): Promise<HostReport> {
    return this.#reporting.run();
  }

  /** Records until the signal aborts, and passes each sample to `sampled`. */
  async record(sampled: (sample: Sample) => void): Promise<void> {
    const { history, signal, clock, logger } = this.#modules;
    let before = await this.#sampling.run();
    let isFailing = false;
    for (let round = 0; !signal.aborted; round++) {
      sampled(before);
      // A timer that fires just before the full minute must not cause a second record.
      await sleep(clock, minuteMs + 1000 - ((clock.wallMs() + 1000) % minuteMs), signal);
      if (signal.aborted) return;
      const minute = Math.round(clock.wallMs() / minuteMs) - 1;
      const after = await this.#sampling.run();
      const points = pointsOf(reportOf(before, after));
      const latest = { minute, host: points.host, services: [...points.services] };
      this.recentPoints = [...this.recentPoints, latest].slice(-recentMinutesMax);
      try {
        await history.write(minute, points);
        if (round % pruneEveryMinutes === 0) await history.prune(clock.wallMs());
        isFailing = false;
      } catch (error) {
        if (!isFailing) logger.warn({ problem: messageOf(error) }, "failed to record usage");
        isFailing = true;
      }
      before = after;
    }
  }

  async #report(): Promise<HostReport> {
    const { signal, clock } = this.#modules;
    const latest = await this.counters();
    const previous = this.#previous;
    const spanMs = previous ? latest.at - previous.at : 0;
    if (previous && spanMs >= intervalMs.min && spanMs <= 2 * this.#reuseMs + intervalMs.max)
      return reportOf(previous, latest);
    await sleep(clock, Math.max(0, intervalMs.min - this.#ageOf(latest)), signal);
    return reportOf(latest, await this.#sampling.run());
  }

  async #sample(): Promise<Sample> {
    const sample = await this.#modules.sample();
    [this.#previous, this.#latest] = [this.#latest, sample];
    this.#reuseMs = Math.min(reuseMs.max, Math.max(reuseMs.min, reuseFactor * this.#ageOf(sample)));
    return sample;
  }

  #ageOf({ at }: { readonly at: number }): number {
    return this.#modules.clock.now() - at;
  }
}
