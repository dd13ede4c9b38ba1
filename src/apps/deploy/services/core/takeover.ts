/**
 * A command may replace a deploy that is failing. `stable` does not change, so the last good version remains the fallback. The unfinished
 * services that a new deploy leaves unchanged join it, so that they still succeed or roll back together.
 */

import { failingReason } from "../../../rollout/controller/core/bad-release.ts";
import { awaitedOutages } from "../../../rollout/controller/core/dependencies.ts";
import { assertIdle } from "../../../rollout/controller/core/guards.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import {
  isInProgress,
  type Rollout,
  type ServiceState,
  type Version,
} from "../../../rollout/controller/core/records.ts";
import { conflictsOf } from "../../../rollout/controller/core/slots/handover.ts";
import { isStarting } from "../../../rollout/controller/core/traffic/starting.ts";
import type { Edit } from "../../../rollout/controller/core/writes.ts";
import { keepsData } from "../../../spec/model/mounts.ts";

export function assertIdleOrFailing(state: ServiceState, cluster: Cluster): void {
  if (state.removing || !mayReplace(state, cluster)) assertIdle(state, cluster);
}

function mayReplace(state: ServiceState, cluster: Cluster): boolean {
  const { catalog } = cluster;
  const members = catalog.deployOf(state);
  if (!members.some(({ rollout }) => isInProgress(rollout.phase))) return true;
  // The others have yet to follow a service that has just failed.
  if (members.some(isUndecided) && !members.every(isUndecided)) return false;
  // Only this deploy knows which service has to release the volume.
  const versions = members.flatMap((each) => catalog.versionsInUse(each));
  if (versions.some((version) => conflictsOf(version, cluster).length > 0)) return false;
  if (failingReason(state, cluster) !== null) return true;
  const hasData = catalog.specsInUse(state).some((spec) => spec.mode === "job" || keepsData(spec));
  if (hasData && isStarting(state, cluster)) return false;
  return members.some((each) => failingReason(each, cluster) || awaitedOutages(each, cluster).length > 0);
}

function isUndecided({ rollout }: ServiceState): boolean {
  return isInProgress(rollout.phase) && rollout.failure === null;
}

/** What a rollout to `version` records about the state that it starts from. */
export function startingPoint(
  before: ServiceState,
  version: Version,
  cluster: Cluster,
): Pick<Rollout, "replaced" | "needsPrimary"> {
  const wasServing =
    before.rollout.needsPrimary || Boolean(cluster.catalog.endpoints(before.name)?.replicas.length);
  const isReplaced = isInProgress(before.rollout.phase) && before.target.version !== version.version;
  const reason = isReplaced && failingReason(before, cluster);
  return {
    ...(version.spec.primary && wasServing && { needsPrimary: true }),
    ...(reason && { replaced: { version: before.target.version, reason } }),
  };
}

/** The other unfinished services of the deploys that a change of these services replaces. */
export function unfinishedPeers(changed: readonly string[], { catalog }: Cluster): ServiceState[] {
  const states = changed.flatMap((name) => catalog.state(name) ?? []).filter(isUndecided);
  const members = new Map(
    states.flatMap((state) => catalog.deployOf(state)).map((each) => [each.name, each]),
  );
  return [...members.values()].filter(({ name }) => !changed.includes(name));
}

/** The service keeps its progress. In particular, a job does not run again. */
export function joinDeploy(state: ServiceState, id: string, names: readonly string[]): Edit {
  const { name, rollout, ranFor, pulledFor, target } = state;
  return {
    state: {
      ...state,
      rollout: { ...rollout, id, peers: names.filter((other) => other !== name) },
      ranFor: ranFor === rollout.id ? id : ranFor,
      pulledFor: pulledFor === rollout.id ? id : pulledFor,
    },
    event: `the rollout of version ${target.version} continues as part of a new deploy`,
  };
}
