/** The first lines of the status: outages, planned work and problems. */
import {
  adviceOf,
  type ClusterProblem,
  isListed,
  type Overview,
} from "../../apps/monitoring/alerts/core/views.ts";
import { localTimeText } from "../../base/duration.ts";
import type { AgentStatus } from "../../cluster/status/document.ts";

const outagesMax = 5;

export function problemLine(problem: ClusterProblem): string {
  return `${problem.message}; ${adviceOf(problem)}`;
}

/** The leader's list, after what this host knows and the leader does not. */
export function problemLines(status: AgentStatus, found: readonly ClusterProblem[]): string[] {
  const own = status.problems.filter((_text, index) => !isListed(status.findings.problems[index]!, found));
  return [...own, ...found.map(problemLine)];
}

export function overviewLines({ outages = [], planned = [] }: Partial<Overview>): string[] {
  const more = outages.length - outagesMax;
  return [
    ...outages
      .slice(0, outagesMax)
      .map(({ startedAt, message }) => `outage: ${localTimeText(startedAt)} ${message}`),
    ...(more > 0 ? [`and ${more} more; run agent events --kind outage`] : []),
    ...planned.map(({ message }) => `in progress: ${message}`),
  ];
}
