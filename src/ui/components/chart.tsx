/** A small line chart over time. It states the latest values, or those under the pointer. A click or a drag selects a period. */
import type { JSX, TargetedPointerEvent } from "preact";
import { useState } from "preact/hooks";
import { axisTop, type Period, pathsOf, periodOf, positionOf, type Values } from "../model/chart.ts";
import type { Tone } from "../model/states.ts";

interface Series {
  /** Follows the value, as in "2 errors". */
  readonly label?: string;
  readonly values: Values;
  readonly tone: Tone;
}

export interface Mark {
  readonly time: number;
  readonly tone: "busy" | "bad";
}

interface ChartProps {
  readonly marks: readonly Mark[];
  readonly selected: Period | null;
  readonly onSelect: (period: Period) => void;
  readonly title: string;
  readonly times: readonly number[];
  /** The first one is the headline. */
  readonly series: readonly Series[];
  readonly format: (value: number) => string;
  /** The axis reaches at least this far, so that noise does not look like load. */
  readonly floor: number;
  readonly isBinary?: boolean;
  readonly limit?: number | null | undefined;
}

const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "short", hourCycle: "h23" });
const calendar = new Intl.DateTimeFormat(undefined, {
  month: "short",
  day: "numeric",
  hour: "2-digit",
  minute: "2-digit",
  hourCycle: "h23",
});

export function Chart(props: ChartProps): JSX.Element {
  const { title, times, series, format, floor, isBinary, limit, marks, selected, onSelect } = props;
  const [pressed, setPressed] = useState<number | null>(null);
  const [pointed, setPointed] = useState<number | null>(null);
  const values = series.flatMap(({ values }) => values);
  const round = axisTop(values, floor, isBinary);
  const top = limit && limit < round && values.every((value) => (value ?? 0) <= limit) ? limit : round;
  const last = times.length - 1;
  // A figure that exists only in the history has no current value.
  const at = pointed ?? (typeof series[0]!.values[last] === "number" ? last : last - 1);
  const labels = times[last]! - times[0]! > 20 * 3_600_000 ? calendar : clock;
  const shaded = pressed !== null && pointed !== null ? periodOf(times, pressed, pointed) : selected;
  const x = (time: number): string => positionOf(time, times).toFixed(1);
  const textAt = ({ values, label = "" }: Series): string => `${format(values[at]!)} ${label}`.trim();
  const [first, ...others] = series.filter(({ values }) => typeof values[at] === "number");
  const indexAt = ({ currentTarget, clientX }: TargetedPointerEvent<HTMLDivElement>): number => {
    const { left, width } = currentTarget.getBoundingClientRect();
    return Math.min(last, Math.max(0, Math.round(((clientX - left) / width) * last)));
  };
  const peak = Math.max(0, ...series[0]!.values.map((value) => value ?? 0));
  return (
    <figure class="chart">
      <figcaption>
        <span class="muted">
          {title}
          {(pointed !== null || (first && at !== last)) && ` at ${labels.format(times[at])}`}
        </span>
        <span>
          <strong>{first ? textAt(first) : "no data"}</strong>
          {first && limit ? <span class="muted"> of {format(limit)}</span> : null}
          {others.map((each) => (
            <span key={each.label} class={`key ${each.tone}`}>
              {textAt(each)}
            </span>
          ))}
        </span>
      </figcaption>
      <div
        class="plot"
        onPointerMove={(event) => setPointed(indexAt(event))}
        onPointerLeave={() => setPointed(null)}
        onPointerDown={(event) => {
          event.currentTarget.setPointerCapture(event.pointerId);
          setPressed(indexAt(event));
        }}
        onPointerUp={(event) => {
          const released = indexAt(event);
          // A click also takes in the marks on both of its sides.
          if (pressed !== null)
            onSelect(periodOf(times, pressed === released ? pressed - 1 : pressed, released));
          setPressed(null);
        }}
        onPointerCancel={() => setPressed(null)}
      >
        <svg
          viewBox="0 0 100 100"
          preserveAspectRatio="none"
          role="img"
          aria-label={`${title}, with a peak of ${format(peak)}`}
        >
          <path class="grid" d="M0 0H100M0 50H100M0 100H100" />
          {shaded && (
            <path class="selection" d={`M${x(shaded.since)} 0H${x(shaded.until)}V100H${x(shaded.since)}z`} />
          )}
          {Array.from(
            Map.groupBy(marks, ({ tone }) => tone),
            ([tone, own]) => (
              <path
                key={tone}
                class={`mark ${tone}`}
                d={[...new Set(own.map(({ time }) => `M${x(time)} ${tone === "bad" ? 0 : 93}v7`))].join("")}
              />
            ),
          )}
          {series.map(({ label, values, tone }, index) => {
            const { line, area } = pathsOf(values, top);
            return (
              <g key={label} class={tone}>
                {index === 0 && <path class="area" d={area} />}
                {(index === 0 || values.some(Boolean)) && <path class="line" d={line} />}
              </g>
            );
          })}
          {limit && limit <= top ? <path class="limit" d={`M0 ${100 - (100 * limit) / top}H100`} /> : null}
          {pointed !== null && <path class="limit" d={`M${(100 * pointed) / last} 0V100`} />}
        </svg>
        <small>{format(top)}</small>
      </div>
      <div class="axis">
        <small>{times.length > 0 && labels.format(times[0])}</small>
        <small>now</small>
      </div>
    </figure>
  );
}
