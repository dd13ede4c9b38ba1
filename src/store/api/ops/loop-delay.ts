/**
 * How late the shared loop is: the delay of a timer beyond its period, kept by the minute, so that a scrape tells how the loop
 * does now and not how it did on the average of a month. And the longest delay since the start, which no window forgets.
 */
import { createHistogram, type RecordableHistogram } from "node:perf_hooks";
import { Instant } from "../../../base/ids.ts";
import type { Clock, Timer } from "../../../base/ports.ts";
import { alignedTick, repeat } from "../../../base/repeat.ts";
import type { MetricRegistry } from "../../../host/metrics/metric-registry.ts";

/** The time between two samples while the event loop is busy, and while it is idle and the agent should sleep. */
const resolutionMs = 20;
const idleResolutionMs = 1000;
/** The event-loop utilization from which it counts as busy. */
const busyShare = 0.2;
const busyWindowMs = 450;
/** Quantiles are those of the last whole minute; of the first one until it is over. */
const windowMs = 60_000;
const percents = [50, 90, 99, 99.9, 100] as const;
const nanosecondsPerSecond = 1e9;

/** Where delays come from; the process's own unless a test gives one. */
export type DelayHistogram = Pick<RecordableHistogram, "count" | "max" | "percentile" | "reset">;

/** Delays by the minute. */
export class LoopDelay {
  readonly #histogram: DelayHistogram;
  #window: readonly number[] | null = null;
  #longest = 0;
  readonly close: () => void;

  constructor(modules: { readonly histogram: DelayHistogram; readonly clock: Clock }) {
    this.#histogram = modules.histogram;
    this.close = repeat(modules.clock, windowMs, () => {
      this.longest();
      this.#window = this.#read();
      this.#histogram.reset();
    });
  }

  /** Delay in seconds of each of `percents`, in the last whole minute. */
  quantiles(): readonly number[] {
    return this.#window ?? this.#read();
  }

  /** The longest delay since the start, in seconds. */
  longest(): number {
    if (this.#histogram.count > 0) this.#longest = Math.max(this.#longest, seconds(this.#histogram.max));
    return this.#longest;
  }

  #read(): number[] {
    const { count } = this.#histogram;
    return percents.map((percent) => (count === 0 ? 0 : seconds(this.#histogram.percentile(percent))));
  }
}

/** Reports how late a timer fires, until the returned function is called. */
export function sampleDelays(clock: Clock, record: (delayMs: number) => void): () => void {
  let isBusy = false;
  let measured = performance.eventLoopUtilization();
  let timer: Timer;
  const arm = (): void => {
    const dueAt = isBusy ? Instant(clock.now() + resolutionMs) : alignedTick(clock, idleResolutionMs);
    timer = clock.at(dueAt, () => {
      record(Math.max(0, clock.now() - dueAt));
      const { idle, active, utilization } = performance.eventLoopUtilization(measured);
      if (idle + active > busyWindowMs) {
        isBusy = utilization >= busyShare;
        measured = performance.eventLoopUtilization();
      }
      arm();
    });
  };
  arm();
  return () => timer.cancel();
}

/** Registers the metrics of the loop. Returns what stops the measurement. */
export function loopDelayMetrics(registry: MetricRegistry, clock: Clock): () => void {
  const histogram = createHistogram();
  const stopSampling = sampleDelays(clock, (delayMs) =>
    histogram.record(Math.round((resolutionMs + delayMs) * 1e6)),
  );
  const delay = new LoopDelay({ histogram, clock });
  registry.summary(
    "argosy_event_loop_delay_seconds",
    "Event-loop delay in the last full minute, sampled every 20 ms, or every second while the agent is idle.",
    () =>
      delay.quantiles().map((value, i) => ({
        labels: { quantile: String(Number((percents[i]! / 100).toFixed(4))) },
        value,
      })),
  );
  registry.gauge(
    "argosy_event_loop_delay_longest_seconds",
    "Longest sampled event-loop delay since startup.",
    () => delay.longest(),
  );
  return () => {
    delay.close();
    stopSampling();
  };
}

function seconds(nanoseconds: number): number {
  return Math.max(0, nanoseconds / nanosecondsPerSecond - resolutionMs / 1000);
}
