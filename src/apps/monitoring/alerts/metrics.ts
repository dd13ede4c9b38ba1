/** The cluster's problems as metrics (docs/reference/metrics.md). */
import type { MetricRegistry } from "../../../host/metrics/metric-registry.ts";
import { type ClusterProblem, problemKinds } from "./core/views.ts";

const namedMax = 100;

/** `list` gives undefined unless this agent leads. */
export function problemMetrics(
  registry: MetricRegistry,
  list: () => Promise<readonly ClusterProblem[] | undefined>,
): void {
  let problems: readonly ClusterProblem[] | undefined;
  registry.beforeScrape(async () => {
    problems = undefined;
    problems = await list();
  });
  registry.gauge("argosy_problems", "Problems that agent status lists, by kind.", () =>
    (problems ? problemKinds : []).map((kind) => ({
      labels: { kind },
      value: problems!.filter((each) => each.kind === kind).length,
    })),
  );
  registry.gauge("argosy_problem", "1 for each problem (the 100 most severe).", () =>
    (problems ?? [])
      .slice(0, namedMax)
      .map(({ id, kind, severity, subject }) => ({ labels: { id, kind, severity, subject }, value: 1 })),
  );
}
