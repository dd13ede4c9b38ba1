/** A small line chart over time. It states the latest values, or those under the pointer. */
import type { JSX, TargetedPointerEvent } from "preact";
import { useState } from "preact/hooks";
import { axisTop, pathsOf, type Values } from "../model/chart.ts";
import type { Tone } from "../model/states.ts";

interface Series {
  /** Follows the value, as in "2 errors". */
  readonly label?: string;
  readonly values: Values;
  readonly tone: Tone;
}

interface ChartProps {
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

export function Chart({ title, times, series, format, floor, isBinary, limit }: ChartProps): JSX.Element {
  const [pointed, setPointed] = useState<number | null>(null);
  const values = series.flatMap(({ values }) => values);
  const round = axisTop(values, floor, isBinary);
  const top = limit && limit < round && values.every((value) => (value ?? 0) <= limit) ? limit : round;
  const last = times.length - 1;
  const at = pointed ?? last;
  const textAt = ({ values, label = "" }: Series): string => `${format(values[at]!)} ${label}`.trim();
  const [first, ...others] = series.filter(({ values }) => typeof values[at] === "number");
  const point = ({ currentTarget, clientX }: TargetedPointerEvent<HTMLDivElement>): void => {
    const { left, width } = currentTarget.getBoundingClientRect();
    setPointed(Math.min(last, Math.max(0, Math.round(((clientX - left) / width) * last))));
  };
  const peak = Math.max(0, ...series[0]!.values.map((value) => value ?? 0));
  return (
    <figure class="chart">
      <figcaption>
        <span class="muted">
          {title}
          {pointed !== null && ` at ${clock.format(times[pointed])}`}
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
      <div class="plot" onPointerMove={point} onPointerLeave={() => setPointed(null)}>
        <svg
          viewBox="0 0 100 100"
          preserveAspectRatio="none"
          role="img"
          aria-label={`${title}, with a peak of ${format(peak)}`}
        >
          <path class="grid" d="M0 0H100M0 50H100M0 100H100" />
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
        <small>{times.length > 0 && clock.format(times[0])}</small>
        <small>now</small>
      </div>
    </figure>
  );
}
