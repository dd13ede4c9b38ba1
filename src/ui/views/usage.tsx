/** Measured usage: the current figures, and charts for the cluster, a host, a project or a service. */

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type {
  Figures,
  Limits,
  SeriesName,
  Usage,
  UsageHistory,
} from "../../apps/monitoring/usage/core/views.ts";
import { binarySizeText } from "../../base/size-text.ts";
import { call } from "../api.ts";
import { Chart } from "../components/chart.tsx";
import { Card, Loaded, Meter, Notice } from "../components/layout.tsx";
import { useIsUncertain } from "../freshness.ts";
import { usePoll, useRoute } from "../live.ts";
import type { Period, Values } from "../model/chart.ts";
import { count, visible } from "../model/text.ts";
import { currentOf, type Subject, withEarlierRequests } from "../model/usage.ts";
import { PeriodCard, useMarks } from "./period.tsx";

const periodMs = 5000;
const ranges = { "10 min": 600, "1 h": 3600, "6 h": 21_600, "24 h": 86_400, "7 days": 604_800 } as const;
const rangeKey = "argosy.range";

export const cpuText = (millis: number): string => count(millis / 1000);
export const sizeText = (bytes: number): string => binarySizeText(Math.round(bytes));
const rateText = (bytes: number): string => `${sizeText(bytes)}/s`;

/** Undefined until it has loaded, and if it cannot: the charts say why. */
export function useUsage(): Usage | undefined {
  const { data, error } = useRoute("GET /argosy/v1/usage", periodMs);
  return useIsUncertain() || error ? undefined : data;
}

/** A figure, with a bar if it has a limit. */
export function Amount({
  used,
  limit,
  text,
}: {
  used: number | null | undefined;
  limit: number | null | undefined;
  text: (value: number) => string;
}): JSX.Element | null {
  if (used === null || used === undefined) return null;
  if (!limit) return <span class="amount">{text(used)}</span>;
  return (
    <Meter share={used / limit} tone={used > 0.9 * limit ? "warn" : "busy"}>
      {text(used)} of {text(limit)}
    </Meter>
  );
}

type Measured = { of: (Figures & Limits) | undefined };

export function Cpu({ of }: Measured): JSX.Element {
  return <Amount used={of?.cpuMillis} limit={of?.cpuLimitMillis} text={cpuText} />;
}

export function Memory({ of }: Measured): JSX.Element {
  return <Amount used={of?.memoryBytes} limit={of?.memoryLimitBytes} text={sizeText} />;
}

interface ChartsProps {
  readonly title?: string;
  /** Empty for the cluster. */
  readonly of: Subject;
  readonly usage: Usage | undefined;
  readonly mayOperate: boolean;
}

export function UsageCharts({ title = "Usage", of, usage, mayOperate }: ChartsProps): JSX.Element {
  const [range, setRange] = useState(Number(localStorage.getItem(rangeKey)) || ranges["1 h"]);
  const [selected, setSelected] = useState<Period | null>(null);
  const isLong = range > ranges["24 h"];
  const query = { ...of, range, ...(isLong && { points: 168 }) };
  const pollMs = isLong ? 12 * periodMs : periodMs;
  const live = usePoll<UsageHistory>(JSON.stringify(query), pollMs, async (signal, earlier) =>
    withEarlierRequests(await call("GET /argosy/v1/usage/history", { query, signal }), earlier),
  );
  const marks = useMarks(of, range);
  const now = usage && currentOf(usage, of);
  const choose = (seconds: number): void => {
    localStorage.setItem(rangeKey, String(seconds));
    setRange(seconds);
  };
  const choices = (
    <select
      aria-label="Time range"
      value={range}
      onChange={({ currentTarget }) => choose(Number(currentTarget.value))}
    >
      {Object.entries(ranges).map(([label, seconds]) => (
        <option key={label} value={seconds}>
          Last {label}
        </option>
      ))}
    </select>
  );
  return (
    <>
      <Card title={title} actions={choices}>
        <Loaded live={live}>
          {({ times: recorded, series, unreachable }) => {
            // The history ends with the last complete minute.
            const times = [...recorded, Date.now()];
            const valuesOf = (name: SeriesName): Values => [
              ...(series[name] ?? recorded.map(() => null)),
              now?.[name] ?? null,
            ];
            const common = {
              times,
              selected,
              onSelect: setSelected,
              marks: marks.filter(({ time }) => time >= times[0]!),
            };
            const hasRequests =
              of.host === undefined && valuesOf("requestsPerSecond").some((value) => value !== null);
            const bytes = { ...common, format: rateText, floor: 2 ** 14, isBinary: true };
            return (
              <>
                {unreachable.length > 0 && (
                  <Notice
                    tone="warn"
                    title={`The charts leave out ${unreachable.map(({ host }) => host).join(", ")}${unreachable.every(({ hasCopy }) => hasCopy) ? " since the last contact" : ""}`}
                  >
                    {visible([...new Set(unreachable.map(({ problem }) => problem))].join("; "))}
                  </Notice>
                )}
                <div class={hasRequests ? "charts six" : "charts"}>
                  {hasRequests && (
                    <>
                      <Chart
                        title="Requests per second"
                        {...common}
                        series={[
                          { values: valuesOf("requestsPerSecond"), tone: "busy" },
                          { label: "errors", values: valuesOf("errorsPerSecond"), tone: "bad" },
                        ]}
                        format={count}
                        floor={1}
                      />
                      <Chart
                        title="Mean latency"
                        {...common}
                        series={[{ values: valuesOf("latencyMs"), tone: "busy" }]}
                        format={(ms) => `${count(Math.round(ms))} ms`}
                        floor={50}
                      />
                    </>
                  )}
                  <Chart
                    title="CPUs"
                    {...common}
                    series={[{ values: valuesOf("cpuMillis"), tone: "busy" }]}
                    format={cpuText}
                    floor={100}
                    limit={now?.cpuLimitMillis}
                  />
                  <Chart
                    title="Memory"
                    {...common}
                    series={[{ values: valuesOf("memoryBytes"), tone: "busy" }]}
                    format={sizeText}
                    floor={2 ** 24}
                    isBinary
                    limit={now?.memoryLimitBytes}
                  />
                  <Chart
                    title="Disk"
                    series={[
                      { label: "written", values: valuesOf("writtenBytesPerSecond"), tone: "busy" },
                      { label: "read", values: valuesOf("readBytesPerSecond"), tone: "good" },
                    ]}
                    {...bytes}
                  />
                  <Chart
                    title="Network"
                    series={[
                      { label: "out", values: valuesOf("sentBytesPerSecond"), tone: "busy" },
                      { label: "in", values: valuesOf("receivedBytesPerSecond"), tone: "good" },
                    ]}
                    {...bytes}
                  />
                </div>
                <div class="toolbar legend">
                  <span class="key busy">changes</span>
                  <span class="key bad">problems and failovers</span>
                  <div class="actions">
                    <span class="muted">Drag across a chart, or</span>
                    <button
                      type="button"
                      aria-expanded={selected !== null}
                      onClick={() => setSelected({ since: times[0]!, until: Date.now() })}
                    >
                      Select a period
                    </button>
                  </div>
                </div>
              </>
            );
          }}
        </Loaded>
      </Card>
      {selected && (
        <PeriodCard
          {...{ of, mayOperate }}
          period={selected}
          onChange={setSelected}
          services={usage?.services ?? []}
        />
      )}
    </>
  );
}
