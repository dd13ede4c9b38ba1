/** Folds the findings that one failed release explains under the rollout that failed by itself. */
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import type { Finding } from "./findings.ts";

const symptoms: readonly Finding["kind"][] = [
  "service-down",
  "service-crashing",
  "service-degraded",
  "job-failed",
];

export function withReleaseCauses(findings: readonly Finding[], { catalog }: Cluster): Finding[] {
  const failed = findings.filter(({ kind }) => kind === "rollout-failed");
  // A failure that names a replica says the most.
  const rank = ({ subject }: Finding): number => Number(!catalog.state(subject)?.rollout.failure?.unit);
  const causes = new Map<string, string>();
  for (const { subject, id } of failed.toSorted((a, b) => rank(a) - rank(b)))
    for (const { name } of catalog.deployOf(catalog.state(subject)!))
      if (!causes.has(name)) causes.set(name, id);
  return findings.map((finding) => {
    const { id, kind, subject, causedBy } = finding;
    const cause = causes.get(subject);
    if (!cause || cause === id || causedBy) return finding;
    const state = catalog.state(subject);
    // Once the earlier version is back, a service's problems are its own.
    const isBack = state?.rollout.phase === "rolled-back" && state.stable !== null && kind !== "job-failed";
    return kind === "rollout-failed" || (symptoms.includes(kind) && !isBack)
      ? { ...finding, causedBy: cause }
      : finding;
  });
}
