/** Reads what the dashboard shows from the Prometheus text format. */

export interface Sample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

export function samplesOf(text: string, name: string): Sample[] {
  return [...text.matchAll(new RegExp(`^${name}(?:\\{(.*)\\})? (\\S+)$`, "gm"))].map(
    ([, labels = "", value]) => ({
      labels: Object.fromEntries(
        [...labels.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)].map((match) => match.slice(1)),
      ),
      value: Number(value),
    }),
  );
}

export interface RequestCounts {
  readonly atMs: number;
  readonly reads: number;
  readonly writes: number;
  readonly errors: number;
}

export function requestCounts(text: string, atMs: number): RequestCounts {
  const handled = samplesOf(text, "grpc_server_handled_total");
  const total = (test: (labels: Sample["labels"]) => boolean): number =>
    handled.reduce((sum, { labels, value }) => sum + (test(labels) ? value : 0), 0);
  return {
    atMs,
    reads: total(({ grpc_method }) => /^Range/.test(grpc_method!)),
    writes: total(({ grpc_method }) => /^(Put|DeleteRange|Txn)$/.test(grpc_method!)),
    errors: total(({ grpc_code, grpc_type }) => grpc_type === "unary" && grpc_code !== "OK"),
  };
}

/** Per second, between consecutive counts. A restart of the agent resets its counters, which gives 0. */
export function ratesOf(counts: readonly RequestCounts[], kind: "reads" | "writes" | "errors"): number[] {
  return counts
    .slice(1)
    .map((next, at) => Math.max(0, next[kind] - counts[at]![kind]) / ((next.atMs - counts[at]!.atMs) / 1000));
}
