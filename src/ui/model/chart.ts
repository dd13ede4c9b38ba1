/** The geometry of a line chart, in a box of 100 by 100 with the origin at the top. */

export type Values = readonly (number | null)[];

/** A round upper end for the axis, at least `floor`. Sizes are round in powers of two. */
export function axisTop(values: Values, floor: number, isBinary = false): number {
  const peak = Math.max(floor, ...values.map((value) => value ?? 0));
  if (isBinary) return 2 ** Math.ceil(Math.log2(peak));
  const power = 10 ** Math.floor(Math.log10(peak));
  return power * ([1, 2, 5].find((step) => step * power >= peak) ?? 10);
}

/** SVG paths for the line and for the area below it. A missing value leaves a gap, and a lone one a dot. */
export function pathsOf(values: Values, top: number): { line: string; area: string } {
  const runs: (readonly [x: string, y: string])[][] = [];
  for (const [at, value] of values.entries()) {
    if (value === null) continue;
    if ((values[at - 1] ?? null) === null) runs.push([]);
    const x = (100 * at) / Math.max(1, values.length - 1);
    runs.at(-1)!.push([x.toFixed(2), (100 - (100 * value) / top).toFixed(2)]);
  }
  const points = (run: (typeof runs)[number]): string => run.map((point) => point.join(" ")).join("L");
  return {
    line: runs.map((run) => `M${points(run)}h0`).join(""),
    area: runs.map((run) => `M${run[0]![0]} 100L${points(run)}V100z`).join(""),
  };
}

export interface Period {
  readonly since: number;
  readonly until: number;
}

/** From 0 to 100. The points are evenly spaced, although the last step is shorter. */
export function positionOf(time: number, times: readonly number[]): number {
  const next = times.findIndex((each) => each > time);
  if (next <= 0) return next === 0 ? 0 : 100;
  const fraction = (time - times[next - 1]!) / (times[next]! - times[next - 1]!);
  return (100 * (next - 1 + fraction)) / (times.length - 1);
}

/** The steps between two points, in either order. */
export function periodOf(times: readonly number[], one: number, other: number): Period {
  const last = times.length - 1;
  return {
    since: times[Math.max(0, Math.min(one, other, last - 1))]!,
    until: times[Math.min(last, Math.max(one, other) + 1)]!,
  };
}
