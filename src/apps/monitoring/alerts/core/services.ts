/** The problems of one service or job. A string in place of a finding is the ID of an undecided problem. */

import { problemOfText } from "../../../../base/problem.ts";
import { answersProbes } from "../../../../units/core/host-state.ts";
import { isBusy } from "../../../rollout/controller/core/jobs/job.ts";
import { primaryFault } from "../../../rollout/controller/core/members/primary.ts";
import { replicaSetOf } from "../../../rollout/controller/core/members/replica-set.ts";
import {
  type Cluster,
  failsOver,
  hasPrimaryElsewhere,
  hostName,
  lostVolumeOf,
  problemOf,
  type Replica,
  replicasOf,
} from "../../../rollout/controller/core/observe.ts";
import { storedProject } from "../../../rollout/controller/core/projects/project-record.ts";
import {
  goalOf,
  isInProgress,
  relevantRuns,
  type ServiceState,
} from "../../../rollout/controller/core/records.ts";
import { summaryOf } from "../../../rollout/controller/core/views/describe.ts";
import { isMovedByDrain } from "../../../rollout/controller/core/views/maintenance.ts";
import { plannedAbsence } from "../../../rollout/controller/core/views/planned-work.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { acknowledgement, deployCommand, type Remedy, remedy } from "../../../spec/model/remedy.ts";
import { nameOfMount, type Task, type Volume, volumeId } from "../../../spec/model/volumes.ts";
import type { Finding } from "./findings.ts";
import type { OutageLog } from "./outages.ts";
import { crashLoopRestarts, type RestartLog } from "./restarts.ts";
import type { ClusterProblem } from "./views.ts";

interface Context {
  readonly cluster: Cluster;
  /** By machine, the problem ID of each lost host. */
  readonly lost: ReadonlyMap<string, string>;
  readonly restarts: RestartLog;
  readonly outages: OutageLog;
  readonly announced: readonly ClusterProblem[];
}

/** `slow` is for what also happens without a fault: a replica that is missing among several. */
const holdMs = { usual: 30_000, slow: 300_000, overrun: 3_600_000 } as const;
/** The previous version runs after a rollback, so the failure does not stay a problem until the next deploy. */
const rolledBackMs = 86_400_000;

export function serviceFindings(state: ServiceState, context: Context): (Finding | string)[] {
  const version = context.cluster.catalog.goalVersion(state);
  const own = version?.spec.mode === "job" ? jobFinding(state, context) : healthFinding(state, context);
  return [own, primaryFinding(state, context), rolloutFinding(state, context.cluster)].filter(
    (each) => each !== null,
  );
}

function about(name: string): Pick<Finding, "subject" | "project"> {
  return { subject: name, project: projectOf(name) };
}

function restartAfterFix(name: string, evidence: string): Remedy {
  return remedy(`agent service restart ${name}`, `fix the cause that ${evidence} ${name} shows, and`);
}

function isRolling({ rollout: { phase } }: ServiceState): boolean {
  return phase === "rolling" || phase === "ready";
}

function rolloutFinding(state: ServiceState, { catalog, wallMs }: Cluster): Finding | string | null {
  const { name, stable, target, rollout } = state;
  const id = `rollout:${name}`;
  if (goalOf(state)?.replicas === 0) return null;
  if (rollout.failure === null) return rollout.phase === "deployed" ? null : id;
  if (rollout.failure.reason.startsWith("cancelled by ")) return null;
  // One failure is one problem, however many services it has rolled back.
  if (rollout.failure.peer && rollout.phase !== "paused") return null;
  const isRolledBack = rollout.phase === "rolled-back" && stable !== null;
  if (isRolledBack && wallMs - rollout.startedAt > rolledBackMs) return null;
  // A later release that leaves this service as it is starts no rollout of it.
  const { releases = [] } = storedProject(projectOf(name), catalog);
  if (isRolledBack && releases.some(({ result, time }) => result === "succeeded" && time > rollout.startedAt))
    return null;
  const fix = `see agent service status ${name}; then deploy a fix, or`;
  const outcome =
    rollout.phase === "paused"
      ? " and is paused"
      : !stable
        ? ""
        : `, and version ${stable.version} ${isRolledBack ? "stays" : "is being restored"}`;
  return {
    ...{
      ...about(name),
      id,
      kind: "rollout-failed",
      severity: "warning",
      since: rollout.startedAt,
      holdMs: 0,
    },
    ...(rollout.phase === "paused" && stable
      ? remedy(`agent service rollback ${name}`, fix)
      : acknowledgement(id, rollout.startedAt, fix)),
    message: `the rollout of version ${target.version} of ${name} failed${outcome}: ${rollout.failure.reason}`,
  };
}

function primaryFinding({ name, stable }: ServiceState, { cluster, lost }: Context): Finding | null {
  if (!stable?.replicas || !cluster.catalog.endpoints(name)?.primaryOnly) return null;
  const replicas = replicasOf(name, cluster);
  const fault = primaryFault(name, replicas, cluster);
  if (!fault) return null;
  const isMissing = fault.status === "no primary";
  return {
    ...about(name),
    id: `primary:${name}`,
    kind: isMissing ? "service-no-primary" : "service-several-primaries",
    severity: "critical",
    message: `${name} ${fault.text}`,
    ...restartAfterFix(name, "agent logs"),
    causedBy: (isMissing && replicas.map((replica) => lostHostOf(replica, lost)).find(Boolean)) || null,
    holdMs: holdMs.usual,
  };
}

function jobFinding(state: ServiceState, { cluster, lost }: Context): Finding | string | null {
  const { name } = state;
  const id = `job:${name}`;
  const run = relevantRuns(state).find((each) => each.state !== "cancelled");
  if (!run || run.state === "succeeded") return null;
  // The failed rollout is the problem.
  if (run.tick === null && run.version === state.target.version && state.rollout.failure) return null;
  if (run.state === "running" && run.tick !== null && run.tick < state.lastTick)
    return {
      ...{ ...about(name), id, kind: "job-failed", severity: "warning", holdMs: holdMs.overrun },
      message: `the job ${name} skips its schedule, because ${run.unit} is still running`,
      since: state.lastTick,
      ...acknowledgement(id, state.lastTick, `see agent logs ${name}; if the run may take this long,`),
    };
  if (isBusy(run, cluster.catalog.goalVersion(state)!)) return id;
  return {
    ...{ ...about(name), id, kind: "job-failed", severity: "warning", holdMs: 0 },
    message: `the last run of the job ${name} ${run.state === "lost" ? "was lost" : "failed"}${run.problem ? `: ${run.problem}` : ""}`,
    since: run.finishedAt ?? run.startedAt,
    ...acknowledgement(
      id,
      run.finishedAt ?? run.startedAt,
      `see agent logs ${name}; wait for a run that succeeds, or`,
    ),
    causedBy: run.state === "lost" ? (lost.values().next().value ?? null) : null,
  };
}

function healthFinding(
  state: ServiceState,
  { cluster, lost, restarts, outages, announced }: Context,
): Finding | string | null {
  const { name } = state;
  const id = `service:${name}`;
  const replicas = replicasOf(name, cluster);
  const trends = replicas.map(({ name, report }) =>
    restarts.observe(name, report && (report.restarts ?? 0), cluster.now),
  );
  const { wanted, healthy } = summaryOf(state, cluster, replicas);
  const { stable, rollout } = state;
  // A first version has no visitors yet, and the rollout has its own deadline.
  const isFirst = isRolling(state) && !stable?.replicas;
  if (healthy > 0 || wanted === 0 || isFirst) outages.up(name);
  if (wanted === 0 || isFirst) return null;
  if (isRestoring(state, cluster)) return id;
  const isPlanned =
    isRolling(state) || stoppingTasks(state, cluster).length > 0 || isMovedByDrain(name, cluster);
  if (isPlanned && healthy > 0) return null;
  if (isPlanned && replicas.some(({ condition, report }) => condition === "suspect" && !report)) return id;
  const { wallMs } = cluster;
  const since =
    healthy > 0
      ? wallMs
      : outages.down(name, wallMs, isInProgress(rollout.phase) ? rollout.startedAt : wallMs);
  const isLong = wallMs - since >= holdMs.usual;
  // A rollout or a move may stop the only replica for a moment.
  if (isPlanned && !isLong) return id;
  const crashing = replicas.find(
    ({ health, report, version }, index) =>
      version === goalOf(state)?.version &&
      (trends[index] === "looping" ||
        (health === "unhealthy" && (report?.restarts ?? 0) >= crashLoopRestarts)),
  );
  // A new leader needs time to see whether a replica that is healthy between its crashes still has them.
  const isSlowLoop = (each: ClusterProblem): boolean =>
    each.id === id && each.kind === "service-crashing" && each.severity === "warning";
  if (healthy >= wanted && !crashing)
    return trends.includes("unknown") && announced.some(isSlowLoop) ? id : null;
  const failing = replicas.filter(({ health }) => !["healthy", "stable", "draining"].includes(health));
  const cause =
    (crashing ? [crashing] : failing).map((replica) => problemOf(replica, cluster)).find(Boolean) ??
    replicaSetOf(state, cluster).find((member) => state.drained?.[member.slot])?.text;
  const counts = `${healthy} of ${wanted} replicas ${wanted === 1 ? "is" : "are"} healthy`;
  const [kind, text] = crashing
    ? (["service-crashing", `keeps crashing (${crashing.report?.restarts ?? 0} restarts)`] as const)
    : healthy === 0
      ? ([
          "service-down",
          isRolling(state) ? `is down during the rollout of version ${state.target.version}` : "is down",
        ] as const)
      : (["service-degraded", `is degraded (${counts})`] as const);
  const message = `${name} ${text}${cause ? `: ${cause}` : ""}`;
  const fix = healthRemedy(state, failing, crashing !== undefined);
  return {
    ...{ ...about(name), id, kind, severity: healthy === 0 ? "critical" : "warning" },
    message,
    ...fix,
    ...(!crashing && absentHostRemedy(message, failing, cluster)),
    causedBy: crashing ? null : (failing.map((replica) => lostHostOf(replica, lost)).find(Boolean) ?? null),
    since,
    holdMs:
      isLong && (isPlanned || isInProgress(rollout.phase))
        ? 0
        : crashing || healthy === 0
          ? holdMs.usual
          : holdMs.slow,
  };
}

function healthRemedy(state: ServiceState, failing: readonly Replica[], isCrashing: boolean): Remedy {
  const { name, stable, rollout } = state;
  if (isRolling(state) && stable)
    return remedy(`agent service rollback ${name}`, "the rollout fails at its deadline; to end it now,");
  // A paused rollout refuses a restart.
  if (isCrashing || rollout.phase === "paused")
    return remedy(deployCommand(projectOf(name)), `fix the cause that agent logs ${name} shows, and`);
  const isStarting = ({ health, report }: Replica): boolean => health === "starting" && !report?.restarts;
  const restart = restartAfterFix(name, "agent service status");
  if (failing.length === 0 || !failing.every(isStarting)) return restart;
  return { ...restart, advice: `it is starting, so wait; if that takes too long, ${restart.advice}` };
}

/** A restart does not help a replica whose host is away. The replica's own problem ends with the advice for its volume. */
function absentHostRemedy(
  text: string,
  failing: readonly Replica[],
  cluster: Cluster,
): (Remedy & { readonly message?: string }) | null {
  const replica = failing.find((each) => problemOf(each, cluster));
  const host = replica?.machine ?? replica?.pin;
  if (!replica || !host) return null;
  const absence = plannedAbsence(host, cluster.catalog);
  const volume = lostVolumeOf(replica, cluster);
  const { problem: message, advice } = problemOfText(text);
  if (absence?.state === "rebooting") {
    const command = `agent operation follow ${absence.operation}`;
    return {
      message,
      ...remedy(command, "it starts again after the reboot, so no action is needed; to wait for it,"),
    };
  }
  if (absence && replica.condition !== "live")
    return {
      message,
      ...remedy(`agent machine undrain ${hostName(host, cluster)}`, "start the host again, and"),
    };
  const { service } = replica.unit.requirements.replica!;
  const pooled = cluster.catalog
    .volumesIn(projectOf(service))
    .find((each) => each.subvolume && each.machine === host);
  if (pooled && replica.condition !== "live" && failsOver(service, cluster)) {
    const command = `agent project status ${projectOf(service)}`;
    return { message, advice: "its standby takes over, so no action is needed", command };
  }
  if (!volume || !advice) {
    const name = hostName(host, cluster);
    const removal = remedy(`agent machine remove ${name}`, `start ${name} again or, if it is gone for good,`);
    if (replica.machine === null || replica.condition === "live") return null;
    if (cluster.table.isRemoved(host))
      return remedy(
        "agent status",
        `${name} was removed, so its replicas move after the agent TTL; to see that,`,
      );
    return replica.condition === "gone"
      ? removal
      : remedy("agent status", `wait for ${name} to respond, and`);
  }
  return { message, advice, command: lostVolumeCommand(volume, cluster) };
}

/** The first way out that the advice names, unless that gives up all data. */
function lostVolumeCommand(volume: Volume, cluster: Cluster): string {
  const id = volumeId(volume);
  if (answersProbes(volume.machine, cluster) && !cluster.table.isRemoved(volume.machine))
    return "systemctl restart argosy";
  if (volume.subvolume) return `agent volume promote ${id}`;
  const isRestorable = volume.lastBackupAt !== null && !hasPrimaryElsewhere(volume, cluster.catalog);
  return `agent volume ${isRestorable ? "restore" : "status"} ${id}`;
}

/** True while the service is stopped for a restore or an import that a user has started. The operation reports its own failure. */
export function isRestoring(state: ServiceState, cluster: Cluster): boolean {
  return stoppingTasks(state, cluster).some(({ kind }) => kind === "restore" || kind === "import");
}

function stoppingTasks(state: ServiceState, { catalog }: Cluster): Task[] {
  const mounts = catalog.goalVersion(state)?.spec.volumes ?? [];
  return mounts
    .flatMap((mount) => catalog.volumes(nameOfMount(state.name, mount).owner)?.volumes ?? [])
    .flatMap(({ task, services }) =>
      (task?.phase === "stopping" || task?.phase === "finishing") && services.includes(state.name)
        ? task
        : [],
    );
}

/** A replica that fits nowhere may have fitted on any of the lost hosts. */
function lostHostOf({ machine, pin }: Replica, lost: Context["lost"]): string | undefined {
  const host = machine ?? pin;
  return host === null ? lost.values().next().value : lost.get(host);
}
