/** The result of looking at the cluster once. */
import type { Remedy } from "../../../spec/model/remedy.ts";
import type { ClusterProblem } from "./views.ts";

/** The fields that are null unless a finding sets them. */
type Relations = Pick<ClusterProblem, "project" | "causedBy" | "canAcknowledge">;

export interface Finding extends Omit<ClusterProblem, "since" | keyof Relations>, Partial<Relations>, Remedy {
  /** Absent unless the cluster has a record of it. */
  readonly since?: number;
  /** How long it must last before it is worth a message. */
  readonly holdMs: number;
}

export interface Observation {
  readonly findings: readonly (Finding & Relations)[];
  /** The IDs of problems that can be neither confirmed nor ruled out now, such as those of a host that has not reported yet. They stay as they were, and are not resolved. */
  readonly undecided: ReadonlySet<string>;
  /** The IDs of announced problems whose subject is not seen to work now. They stay, unless it has been seen to work before. */
  readonly unproven: readonly string[];
  /** The same test, for any problem that is no longer found. */
  readonly lacksEvidence: (problem: ClusterProblem) => boolean;
}

/** The kinds whose start is recorded, so that another start is another problem. */
export function hasRecordedStart({ kind }: Pick<Finding, "kind">): boolean {
  return kind === "rollout-failed" || kind === "host-faulty";
}

export function hostProblemId(host: string): string {
  return `host:${host}`;
}
