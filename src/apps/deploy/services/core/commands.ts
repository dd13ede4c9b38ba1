/** Decides what scale, rollback and remove change. */

import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { isGone } from "../../../../units/core/host-state.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import {
  assertIdle,
  assertNotDraining,
  assertReplaceable,
  assertVolumeHostsFit,
} from "../../../rollout/controller/core/guards.ts";
import { skippedMembers } from "../../../rollout/controller/core/members/replica-set.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { keepingIsolation } from "../../../rollout/controller/core/projects/isolation.ts";
import { protectionWarnings } from "../../../rollout/controller/core/projects/protection.ts";
import {
  goalOf,
  hasFailed,
  isInProgress,
  type ServiceState,
  unitVersionOf,
  type Version,
  withReplicas,
  withTargetFailed,
} from "../../../rollout/controller/core/records.ts";
import { Placement } from "../../../rollout/controller/core/slots/placement.ts";
import { withRouteWatch } from "../../../rollout/controller/core/traffic/route-watch.ts";
import { VolumeRecords } from "../../../rollout/controller/core/volume-records.ts";
import type { Edit } from "../../../rollout/controller/core/writes.ts";
import { diffOf, secretChanges } from "../../../spec/model/diff.ts";
import { type ImagePin, shortDigest } from "../../../spec/model/image.ts";
import { type ServiceSpec, serviceLimits } from "../../../spec/model/spec.ts";
import { claimTableOf } from "./claim-table.ts";
import { assertRoutesFree } from "./claims.ts";
import { imageChanges } from "./image-choice.ts";
import {
  lastTickFor,
  newRollout,
  type Outcome,
  planCounts,
  scaleDraft,
  withNewVersion,
  withWarnings,
} from "./project-plan.ts";
import { oldSecretWarnings } from "./secret-values.ts";
import { compareData } from "./slots/compare.ts";
import { withoutLeftImageData } from "./slots/image-data-refusals.ts";
import { forRollback } from "./slots/image-volumes.ts";
import { recordImports } from "./slots/imported-paths.ts";
import { assertNoLoss, lossesOf, lossesText } from "./slots/losses.ts";
import { assertStandbyKept } from "./standby-removal.ts";
import { assertIdleOrFailing, startingPoint } from "./takeover.ts";

export function stateOf(name: string, catalog: Catalog): ServiceState {
  const state = catalog.state(name);
  if (state) return state;
  throw new ServiceError(
    "services.not-found",
    `service ${JSON.stringify(name)} not found; run agent service list`,
  );
}

/** The spec of a service that has no rollout in progress, with its current number of replicas. */
export function deployedSpec(name: string, cluster: Cluster): ServiceSpec {
  const state = stateOf(name, cluster.catalog);
  assertIdle(state, cluster);
  if (state.rollout.phase === "paused")
    throw conflict(
      `the rollout of ${name} is paused; deploy a fixed version, or run agent service rollback ${name}`,
    );
  const version = cluster.catalog.version(name, state.stable?.version);
  if (version) return { ...version.spec, replicas: state.stable!.replicas };
  throw conflict(`${name} has no deployed version; deploy it again`);
}

/** Scaling is not a rollout: replicas that do not fit stay pending, and nothing rolls back. */
export function decideScale(name: string, replicas: unknown, cluster: Cluster, leavesData = false): Outcome {
  if (
    typeof replicas !== "number" ||
    !Number.isInteger(replicas) ||
    replicas < 0 ||
    replicas > serviceLimits.replicas
  )
    throw new ServiceError(
      "services.invalid",
      `the number of replicas must be a whole number from 0 to ${serviceLimits.replicas}`,
    );
  const spec = deployedSpec(name, cluster);
  const { stoppedFrom, ...before } = stateOf(name, cluster.catalog);
  if (spec.mode === "job" || (spec.replicas || stoppedFrom) === "all") {
    const what = spec.mode === "job" ? "is a job" : "has Replicas=all";
    throw new ServiceError(
      "services.invalid",
      `${name} ${what} and cannot be scaled; change its file and deploy it`,
    );
  }
  const outcome = planCounts([scaleDraft(before, replicas, cluster)], cluster);
  const placement = new Placement(cluster, new VolumeRecords(cluster.catalog));
  if (!leavesData) assertNoLoss({ specs: [{ ...spec, replicas }] }, placement, "--leave-data");
  return outcome;
}

/** Cancels a rollout that has not finished, with the others of its deploy. Null if there is none. */
export function decideCancel(name: string, catalog: Catalog): Outcome | null {
  const { rollout, removing } = stateOf(name, catalog);
  if (removing || !(isInProgress(rollout.phase) || rollout.phase === "paused")) return null;
  const states = [name, ...rollout.peers].flatMap((each) => catalog.state(each) ?? []);
  // The deploy has succeeded, and undoing a part of it could give a volume two writers.
  if (
    rollout.phase === "ready" &&
    states.some((each) => each.rollout.id === rollout.id && each.rollout.phase === "deployed")
  )
    return null;
  const unfinished = states.filter(
    (each) => each.rollout.id === rollout.id && !each.removing && each.rollout.phase !== "deployed",
  );
  const reason = `cancelled by a rollback of ${name}`;
  const edits = unfinished.flatMap((state): Edit | [] => {
    if (hasFailed(state.rollout.phase)) return [];
    const cancelled = {
      ...state.rollout,
      phase: "rolling-back",
      failure: state.rollout.failure ?? { reason, unit: null },
    } as const;
    return {
      state: { ...state, failed: withTargetFailed(state), rollout: cancelled },
      event: `${reason}; rolling back`,
    };
  });
  const changes = unfinished.map(({ name, target }) => ({
    name,
    action: "cancel" as const,
    version: target.version,
    diff: [],
    placement: [],
  }));
  return { edits, changes };
}

/** By default, the version that was deployed before the current one. */
export function rollbackVersion(name: string, wanted: unknown, catalog: Catalog): Version {
  const { previous, versions } = stateOf(name, catalog);
  const number = wanted ?? previous;
  if (number === undefined || number === null)
    throw conflict(`${name} has no earlier deployed version; to stop it, run agent service remove ${name}`);
  const version = typeof number === "number" ? catalog.version(name, number) : undefined;
  if (version) return version;
  throw new ServiceError(
    "services.invalid",
    `${name} has no version ${JSON.stringify(number)}; the kept versions are ${versions.join(", ")}`,
  );
}

interface RollbackChoices {
  readonly force?: boolean;
  readonly leavesData?: boolean;
  /** The secrets whose old values return. */
  readonly oldSecrets?: readonly string[];
}

/** A rollout to the old version itself, so that replicas which still run it are kept. The number of replicas stays. */
export function decideRollback(
  earlier: Version,
  cluster: Cluster,
  { force = false, leavesData = false, oldSecrets = [] }: RollbackChoices = {},
): Outcome {
  const version = keepingIsolation(forRollback(earlier, cluster), cluster);
  const { name, mode } = version.spec;
  const before = stateOf(name, cluster.catalog);
  const { stable } = before;
  const running = cluster.catalog.version(name, goalOf(before)?.version);
  if (running && running.spec.mode !== mode)
    throw conflict(`version ${version.version} of ${name} is a ${mode}; deploy its file instead`);
  assertIdleOrFailing(before, cluster);
  const isCounted = typeof stable?.replicas === "number" && version.spec.replicas !== "all";
  const replicas = isCounted ? stable.replicas : version.spec.replicas;
  const spec = { ...version.spec, replicas };
  const placement = new Placement(cluster, new VolumeRecords(cluster.catalog));
  assertVolumeHostsFit(version, placement.hostsOf(spec), cluster);
  assertStandbyKept([spec], true, cluster.catalog);
  recordImports(spec, { placement, specs: [spec] });
  if (placement.records.changed.size > 0)
    throw conflict(`version ${version.version} of ${name} must copy a host path; deploy its file instead`);
  const data = compareData(
    { ...version, spec },
    {
      placement,
      specs: [spec],
      isRollback: true,
      stoppedFrom: before.stoppedFrom,
      skipsDownMembers: force,
      leavesData,
    },
  );
  if (!leavesData) assertNoLoss({ specs: [spec] }, placement, "--start-empty");
  const report = {
    ...data,
    warnings: [
      ...data.warnings,
      ...protectionWarnings(running, version),
      ...oldSecretWarnings(oldSecrets, name),
    ],
  };
  assertRoutesFree([version], claimTableOf(cluster.catalog));
  const replaces = !running || unitVersionOf(running) !== unitVersionOf(version);
  const skipped = replaces ? skippedMembers(before, { changed: [name], force }, cluster) : undefined;
  if (replaces) {
    assertNotDraining(withReplicas(version, replicas), cluster);
    assertReplaceable(withReplicas(version, replicas), cluster);
  }
  const state = {
    ...(leavesData ? withoutLeftImageData(before, spec, placement) : before),
    target: { version: version.version, replicas },
    rollout: { ...newRollout(cluster, [], false), ...startingPoint(before, version, cluster), skipped },
    failed: withTargetFailed(before),
    lastTick: lastTickFor(before, version, cluster),
  };
  const diff = diffOf(running && { ...running.spec, replicas }, spec);
  if (running) diff.push(...secretChanges(running, version), ...imageChanges(running, version));
  // Without this service, the rest of its deploy would succeed.
  const cancelled = isInProgress(before.rollout.phase) ? decideCancel(name, cluster.catalog) : null;
  const own = {
    ...(before.versions.includes(version.version)
      ? { state }
      : withNewVersion(before, state, version, cluster)),
    event: withWarnings(`rollback to version ${version.version} requested`, report.warnings),
  };
  return {
    edits: [
      ...(cancelled?.edits.filter((edit) => edit.state.name !== name) ?? []),
      ...withRouteWatch([own], [name], { pruned: [], isForced: force }, cluster),
    ],
    changes: [{ name, action: "update", version: version.version, diff, placement: [], ...report }],
  };
}

/** Records the image that a version's replicas already run. Their units stay as they are, so none restarts. */
export function decidePin(name: string, number: number, image: ImagePin, catalog: Catalog): Edit[] {
  const [state, version] = [stateOf(name, catalog), catalog.version(name, number)];
  if (!version || version.image || version.pull === "never" || state.removing) return [];
  const event = `version ${number} is pinned to the image ${shortDigest(image.digest)}`;
  const ofUnits = catalog.version(name, version.unitsOf);
  const unitVersion = ofUnits && { ...ofUnits, image: ofUnits.image ?? image };
  return [{ state, version: { ...version, image }, ...(unitVersion && { unitVersion }), event }];
}

/** Why the host cannot leave the cluster without the user's word; null if it has no data of its own. */
export function removalProblem(host: string, machine: string, cluster: Cluster): string | null {
  const losses = lossesOf({ machine }, new Placement(cluster, new VolumeRecords(cluster.catalog)));
  if (losses.length === 0) return null;
  const advice = isGone(machine, cluster)
    ? "wait until it is up, or restore each volume on another host with agent volume restore"
    : `move its named volumes with agent machine drain ${host} --move-volumes, and copy any other data yourself`;
  return `${host} has data that no other host has: ${lossesText(losses)}; ${advice}, or pass --leave-data to go on without it`;
}

export function decideRemove(name: string, catalog: Catalog): Edit {
  return { state: { ...stateOf(name, catalog), removing: true }, event: "removal requested" };
}
