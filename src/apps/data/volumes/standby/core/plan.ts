/**
 * What the leader does next about a project's standby.
 *
 * 1. A lost primary is replaced only if its replicas have a lease or a fence, and the standby's copy is recent. Otherwise the project waits.
 * 2. While the primary is lost, nothing else changes.
 * 3. A project that cannot start after a failover returns to its old host, once.
 * 4. A pool or a copy is deleted only while the standby is current, or when no volume is left in the pools.
 */

import { shortDurationText } from "../../../../../base/duration.ts";
import { binarySizeText } from "../../../../../base/size-text.ts";
import { isBusy } from "../../../../rollout/controller/core/jobs/job.ts";
import { isDrainedHost } from "../../../../rollout/controller/core/members/member-stops.ts";
import {
  type Cluster,
  hostName,
  isHealthy,
  replicasOf,
} from "../../../../rollout/controller/core/observe.ts";
import { isCrashing } from "../../../../rollout/controller/core/placement/moves.ts";
import { isInProgress } from "../../../../rollout/controller/core/records.ts";
import { fits } from "../../../../rollout/controller/core/slots/placement.ts";
import { wantsGate } from "../../../../rollout/controller/core/standby/fast-failover.ts";
import {
  belongsInPool,
  latestSpecsOf,
  misplacedVolumes,
  settingOf,
} from "../../../../rollout/controller/core/standby/standby.ts";
import { allConfirm } from "../../../../rollout/controller/core/traffic/traffic.ts";
import { serviceOfName } from "../../../../spec/model/replica-unit.ts";
import { staleCopyMs } from "../../../../spec/model/standby.ts";
import {
  type Failover,
  isRunning,
  type KeptCopy,
  type StandbyRecord,
  switchoverCause,
  type Volume,
} from "../../../../spec/model/volumes.ts";
import { copyLike } from "../../core/commands.ts";
import { isLive, obstacleOn, usersOfAll } from "../../core/groups.ts";
import { idsOf } from "../../core/tasks.ts";
import { newestOf, outdatedIn, type PoolReport } from "./pool.ts";
import { isDraining, isLost, pooledVolumes, standbyServices } from "./project.ts";

export const standbyTimings = {
  round: 5000,
  stale: staleCopyMs,
  /** A standby that is down, drained or failing gets this long to return, because a new one needs a full copy. */
  replacement: 600_000,
  /** A host that has just booted, or whose agent restarts, fails its admission for a moment. */
  unfit: 30_000,
  /** A primary that has only just started, or whose standby has, gets this long to pair before that is a problem. */
  alone: 15_000,
  /** The replicas get this long after a failover before they count as unable to start. */
  start: 20_000,
  /** After a failover, the next standby waits this long for the replicas to start. */
  headStart: 10_000,
} as const;

/** Each stops the replicas, and is an operation of that kind. */
export type Change =
  | { readonly type: "failover" | "handover" | "remount" }
  /** With `mayRevert`, the old host's copies are complete and the newest data. Otherwise the present data moves there. */
  | { readonly type: "return"; readonly copy: KeptCopy; readonly mayRevert: boolean }
  | { readonly type: "pool-move"; readonly volumes: readonly Volume[]; readonly to: string };

export type UrgentStep = Change | { readonly type: "wait"; readonly problem: string };

export type RoutineStep =
  | { readonly type: "choose-primary" | "forget" | "stay-on" }
  /** With `isNeeded`, a host that can only hold the copy is better than none. */
  | { readonly type: "choose-standby"; readonly isNeeded: boolean }
  | { readonly type: "drop-standby"; readonly isUnused: boolean }
  | {
      readonly type: "configure";
      readonly setting: Pick<StandbyRecord, "sizeBytes" | "mode" | "replication">;
    }
  | { readonly type: "delete-copy"; readonly volume: Volume; readonly copy: KeptCopy }
  | { readonly type: "delete-pool"; readonly machine: string };

export function urgentStep(project: string, cluster: Cluster): UrgentStep | null {
  const { catalog } = cluster;
  const [record, volumes] = [catalog.standby(project), pooledVolumes(project, catalog)];
  if (!record || volumes.length === 0 || volumes.some(({ task }) => isRunning(task))) return null;
  if (isLost(record.primary, project, cluster)) {
    const problem = failoverObstacle(project, record, volumes, cluster);
    return problem === null ? { type: "failover" } : { type: "wait", problem };
  }
  if (!isLive(record.primary, cluster)) return null;
  if (!isDraining(record.primary, cluster)) return returnStep(project, record, volumes, cluster);
  // A host that shuts down stops its jobs and rollouts anyway.
  const mayWait = isDrainedHost(record.primary, catalog) && !isIdle(project, cluster);
  return mayWait ? null : { type: "handover" };
}

/** A replica that is only slow to start may be recovering a database, so that is no reason to return. */
function returnStep(
  project: string,
  { failover }: StandbyRecord,
  volumes: readonly Volume[],
  cluster: Cluster,
): Change | null {
  const copy = volumes.flatMap(({ copies }) => copies).find(({ keptAt }) => keptAt === failover?.time);
  if (!failover?.started || !copy || !failover.lostUntil || failover.to !== volumes[0]!.host) return null;
  const isStuck = usersOfAll(volumes, cluster.catalog)
    .flatMap(({ name }) => replicasOf(name, cluster))
    .some(
      (each) => !isHealthy(each) && (isCrashing(each) || each.report?.cannotStart || each.machine === null),
    );
  const isDue = isStuck && cluster.wallMs - failover.time > standbyTimings.start && isIdle(project, cluster);
  const mayRevert =
    failover.started === "none" &&
    volumes.every(
      (each) => each.generation === failover.generation && (!each.hasData || copyLike(copy, each)),
    );
  return isDue &&
    isSound(copy.machine, project, cluster) &&
    obstacleOn(copy.machine, volumes, cluster) === null
    ? { type: "return", copy, mayRevert }
    : null;
}

/** The last failover with what has become known since. */
export function failoverNow(project: string, { failover }: StandbyRecord, cluster: Cluster): Failover | null {
  if (!failover) return null;
  const { catalog, table, wallMs } = cluster;
  const names = standbyServices(project, catalog).map(({ name }) => name);
  const old = [...table.machines].find(([, { report }]) => report.machine.name === failover.from);
  const hasStopped =
    old &&
    isLive(old[0], cluster) &&
    ![...old[1].units.keys()].some((unit) => names.includes(serviceOfName(unit) ?? ""));
  const wanted = names.filter((name) => {
    const spec = catalog.goalVersion(catalog.state(name)!)?.spec;
    return spec?.mode === "service" && spec.replicas !== 0;
  });
  const serving = wanted.filter((name) =>
    replicasOf(name, cluster).some((each) => isHealthy(each) || each.isCompleted),
  );
  const isStarting = failover.started && serving.length < wanted.length;
  return {
    ...failover,
    lostUntil: failover.lostUntil === null && hasStopped ? wallMs : failover.lostUntil,
    started: isStarting ? (serving.length > 0 ? "some" : failover.started) : undefined,
  };
}

/** The primary may pair only when every proxy holds the project's responses. */
export function isGatedNow(project: string, { isGated }: StandbyRecord, cluster: Cluster): true | undefined {
  const { catalog } = cluster;
  if (!wantsGate(project, catalog)) return undefined;
  if (isGated) return true;
  const revision = Math.max(...catalog.inProject(project).map((name) => catalog.endpointsRevision(name)));
  return (isIdle(project, cluster) && allConfirm(revision, true, cluster)) || undefined;
}

/** One task takes the volumes of all hosts, so that the project stops only once. */
export function poolMove(project: string, cluster: Cluster): Change | null {
  const { catalog } = cluster;
  const [record, all] = [catalog.standby(project), catalog.volumesIn(project)];
  if (!record || all.some(({ task }) => isRunning(task)) || !isSound(record.primary, project, cluster))
    return null;
  const volumes = misplacedVolumes(project, cluster);
  // An empty pool on a drained host gets another host first.
  const awaitsPrimary = !all.some(({ subvolume }) => subvolume) && isDraining(record.primary, cluster);
  if (volumes.length === 0 || awaitsPrimary || !isIdle(project, cluster)) return null;
  return {
    type: "pool-move",
    volumes: volumes.filter(({ subvolume }) => subvolume === volumes[0]!.subvolume),
    to: record.primary,
  };
}

export function failoverObstacle(
  project: string,
  { primary, standby, pairing }: StandbyRecord,
  volumes: readonly Volume[],
  cluster: Cluster,
): string | null {
  const { catalog } = cluster;
  const users = usersOfAll(volumes, catalog);
  if (users.length === 0) return "no service uses the volumes";
  const specs = users.flatMap((state) => catalog.specsInUse(state));
  const units = users.flatMap(({ name }) => catalog.unitsOf(name));
  const isFenced =
    specs.every((spec) => spec.standby?.failover === "automatic") &&
    units.every(
      ({ target, desired, requirements: { lost, replica } }) =>
        target !== primary || desired !== "launched" || replica!.pullOnly || lost === "stop",
    );
  if (!isFenced)
    return settingOf(latestSpecsOf(project, catalog))?.failover === "manual"
      ? "the project has Failover: manual"
      : "a deploy was changing the standby, so its replicas may still be running";
  if (standby === null) return "there is no standby";
  if (pairing?.standby && pairing.standby !== standby && !isLive(pairing.standby, cluster))
    return `the former standby ${hostName(pairing.standby, cluster)} is down, and may still grant the lease`;
  return isLive(standby, cluster) && !isLost(standby, project, cluster)
    ? null
    : `the standby ${hostName(standby, cluster)} is down or faulty too`;
}

/** Why the standby's copy must not be promoted without a command. `fenceMs` is the time that has passed for certain since the loss. */
export function copyObstacle(report: PoolReport, volumes: readonly Volume[], fenceMs: number): string | null {
  if (!newestOf(report)) return "the standby has no complete copy";
  const outdated = outdatedIn(report, volumes);
  if (outdated.length > 0) return `the standby lacks the present data of ${idsOf(outdated)}`;
  if (report.ageMs === null) return "the age of the standby's copy is unknown, as after a reboot of its host";
  return report.ageMs > fenceMs + standbyTimings.stale
    ? `the standby's copy is over ${shortDurationText(standbyTimings.stale)} behind`
    : null;
}

interface Conditions {
  /** For how long the standby has been drained or has had no successful round. */
  readonly troubledMs: number;
  /** For how long it has failed its admission. */
  readonly unfitMs: number;
  /** An operation on the project is running, and may still remove services. */
  readonly isChanging: boolean;
}

export function* routineSteps(
  project: string,
  { troubledMs, unfitMs, isChanging }: Conditions,
  cluster: Cluster,
): Generator<RoutineStep> {
  const { catalog, table } = cluster;
  const specs = latestSpecsOf(project, catalog);
  const [record, setting] = [catalog.standby(project), settingOf(specs)];
  const all = catalog.volumesIn(project);
  const pooled = all.filter(({ subvolume }) => subvolume);
  if (all.some(({ task }) => isRunning(task))) return;
  if (
    setting &&
    pooled.length === 0 &&
    (!record || isLost(record.primary, project, cluster) || isDraining(record.primary, cluster))
  )
    yield { type: "choose-primary" };
  if (!record) return;
  const { primary, standby } = record;
  // The deploy with Standby: off has failed, or has left out some of the services.
  if (record.isOff && setting && !isChanging && isIdle(project, cluster)) yield { type: "stay-on" };
  const isUnused = !setting && pooled.length === 0;
  if (!isUnused && !isSound(primary, project, cluster)) return;
  if (setting && (setting.sizeBytes > record.sizeBytes || setting.failover !== record.mode))
    yield {
      type: "configure",
      setting: { sizeBytes: Math.max(setting.sizeBytes, record.sizeBytes), mode: setting.failover },
    };
  if (setting && setting.replication !== record.replication)
    yield {
      type: "configure",
      setting: { sizeBytes: record.sizeBytes, mode: record.mode, replication: setting.replication },
    };
  const isExcluded = specs.some(
    (spec) => spec.standby && standby !== null && fits(spec, standby, cluster) === false,
  );
  if (standby !== null && (isUnused || isExcluded)) yield { type: "drop-standby", isUnused };
  const isNeeded = standby === null || table.isRemoved(standby) || troubledMs > standbyTimings.replacement;
  // A first copy would compete with the database's recovery for the disk.
  const isStarting =
    record.failover?.started && cluster.wallMs - record.failover.time < standbyTimings.headStart;
  if (!isUnused && !isStarting && (isNeeded || unfitMs >= standbyTimings.unfit))
    yield { type: "choose-standby", isNeeded };
  if (!isUnused && (record.state !== "current" || troubledMs > 2 * standbyTimings.round)) return;
  const copies = all.flatMap((volume) => volume.copies.map((copy) => ({ volume, copy })));
  for (const { volume, copy } of copies)
    if (copy.cause === switchoverCause && isLive(copy.machine, cluster))
      yield { type: "delete-copy", volume, copy };
  const isEmpty = (machine: string): boolean =>
    !copies.some(({ copy }) => copy.subvolume && copy.machine === machine);
  const mayDelete = (machine: string): boolean =>
    table.isRemoved(machine) || (isLive(machine, cluster) && isEmpty(machine));
  for (const machine of record.former.filter(mayDelete)) yield { type: "delete-pool", machine };
  if (isUnused && standby === null && record.former.length === 0 && mayDelete(primary))
    yield { type: "forget" };
}

export function isSound(machine: string, project: string, cluster: Cluster): boolean {
  return isLive(machine, cluster) && !isLost(machine, project, cluster);
}

function isIdle(project: string, { catalog }: Cluster): boolean {
  return catalog.inProject(project).every((name) => {
    const state = catalog.state(name);
    const version = state && catalog.goalVersion(state);
    return (
      !state?.removing &&
      !(state && isInProgress(state.rollout.phase)) &&
      !(version && isBusy(state.runs[0], version))
    );
  });
}

/** The hosts for a role, best first, each with what rules it out. A host with the data or with a pool saves a copy. */
export function candidatesFor(
  project: string,
  cluster: Cluster,
): { machine: string; obstacle: string | null }[] {
  const { catalog, table } = cluster;
  const volumes = catalog.volumesIn(project).filter((each) => each.subvolume || belongsInPool(each, catalog));
  const held = (id: string): number =>
    volumes.reduce((sum, { machine, sizeBytes }) => sum + (machine === id ? (sizeBytes ?? 0) + 1 : 0), 0);
  const hasPool = (id: string): number => Number(catalog.standby(project)?.former.includes(id) ?? false);
  const load = (id: string): number => catalog.registry.assignedTo(id).size;
  const services = standbyServices(project, catalog);
  return [...table.machines.keys()]
    .sort((a, b) => held(b) - held(a) || hasPool(b) - hasPool(a) || load(a) - load(b) || (a < b ? -1 : 1))
    .map((machine) => ({
      machine,
      obstacle: isLost(machine, project, cluster)
        ? "down or faulty"
        : obstacleOn(machine, volumes, cluster, services),
    }));
}

/** Why the host cannot have a pool of this size. */
export function poolObstacle(
  { problem, spareBytes, sizeBytes }: PoolReport,
  wantedBytes: number,
): string | null {
  const needed = wantedBytes - sizeBytes;
  // A pool that exists is mounted again, which may end its problem.
  if (problem !== null && sizeBytes === 0) return problem;
  if (needed <= spareBytes) return null;
  return `needs ${binarySizeText(needed)} of disk space, and has ${binarySizeText(spareBytes)} to spare`;
}
