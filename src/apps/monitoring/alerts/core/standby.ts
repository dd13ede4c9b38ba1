/** The problems of the projects' standbys. */
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { standbyProblems } from "../../../rollout/controller/core/standby/standby-problems.ts";
import { projectOf } from "../../../spec/model/names.ts";
import type { Finding } from "./findings.ts";

const holdMs = {
  "standby-waiting": 10_000,
  "standby-stale": 60_000,
  "standby-unfit": 30_000,
  "standby-space": 60_000,
  "standby-history": 0,
  "standby-drill": 0,
  "standby-failover": 0,
} as const;

/** `lost` has the problem ID of each lost host, by machine. */
export function standbyFindings(cluster: Cluster, lost: ReadonlyMap<string, string>): Finding[] {
  const { catalog } = cluster;
  const projects = [...new Set([...catalog.names].map(projectOf))].filter((each) => catalog.standby(each));
  return projects.flatMap((project) =>
    standbyProblems(project, cluster).map(
      ({ machine, ...problem }): Finding => ({
        ...problem,
        severity: problem.kind === "standby-waiting" ? "critical" : "warning",
        subject: project,
        project,
        causedBy: lost.get(machine ?? "") ?? null,
        holdMs: holdMs[problem.kind],
        ...(problem.kind === "standby-failover" && { since: problem.occurredAt! }),
      }),
    ),
  );
}
