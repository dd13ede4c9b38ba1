/** The answers to list, status, history and explain. */

import { shortDurationText } from "../../../../../base/duration.ts";
import { sizeText } from "../../../../../base/size-text.ts";
import { type Endpoints, portId, portsIn } from "../../../../spec/model/endpoints.ts";
import { keepsData } from "../../../../spec/model/mounts.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import type { Catalog } from "../catalog.ts";
import { awaitedOutages, awaitedServices } from "../dependencies.ts";
import { isBusy, nextTick, runLimitMsOf } from "../jobs/job.ts";
import { drainObstacle, isDrainedHost, stopsForDrain } from "../members/member-stops.ts";
import { primariesOf, primaryFault } from "../members/primary.ts";
import { replicaSetOf, siblingsOf } from "../members/replica-set.ts";
import {
  type Cluster,
  eligibleHosts,
  hasRoom,
  hostName,
  observe,
  obstacleText,
  oneOffWriter,
  problemOf,
  type Replica,
  replicasOf,
  stoppingProblem,
} from "../observe.ts";
import { originalOf } from "../placement/spares.ts";
import { goalOf, isInProgress, relevantRuns, type ServiceState, type Version } from "../records.ts";
import { trialUnit } from "../template.ts";
import { shortList } from "../traffic/host-firewalls.ts";
import { watchOf } from "../traffic/route-watch.ts";
import type {
  MachineReplica,
  ReplicaView,
  RolloutPhase,
  ServiceExplanation,
  ServiceStatus,
  ServiceSummary,
  VersionView,
} from "./views.ts";

const warningsMax = 20;

export function summaryOf(
  state: ServiceState,
  cluster: Cluster,
  replicas: readonly Replica[] = replicasOf(state.name, cluster),
): ServiceSummary {
  const { name, rollout, target, runs } = state;
  const phase = shownPhase(state, cluster);
  const goal = goalOf(state);
  const version = cluster.catalog.version(name, goal?.version);
  const spec = (version ?? cluster.catalog.version(name, target.version))?.spec;
  const count =
    goal?.replicas === "all" && version
      ? eligibleHosts(version, cluster).length
      : Number(goal?.replicas) || 0;
  const wanted = spec?.mode === "job" ? replicas.length : count;
  // A replica on an evicted host keeps running beside its spare, and the two count as one.
  const countOf = (isCounted: (replica: Replica) => boolean): number =>
    new Set(replicas.filter(isCounted).map((each) => originalOf(each, replicas) ?? each)).size;
  const healthy = countOf(({ health }) => health === "healthy" || health === "stable");
  const hasCompleted = healthy > 0 && replicas.every(({ report }) => report?.health === "succeeded");
  const exited = replicas.findLast(({ report }) => report?.exitStatus !== undefined);
  return {
    name,
    ...(spec?.project && { project: spec.project }),
    ...(spec?.networks && { networks: spec.networks.map((network) => network.name) }),
    mode: spec?.mode ?? "service",
    version: goal?.version ?? null,
    image: spec?.container?.image ?? null,
    ...(version?.image && { imageDigest: version.image.digest }),
    status:
      phaseStatus(state, phase) ??
      (version?.spec.mode === "job"
        ? jobStatus(state, version)
        : hasCompleted
          ? "completed"
          : (primaryFault(name, replicas, cluster)?.status ?? healthStatus(healthy, wanted))),
    ...(state.stoppedFrom && goal?.replicas === 0 && { stoppedWithProject: true }),
    ...(cluster.catalog.endpoints(name)?.hold && { holdsRequests: true }),
    ...(version?.spec.publish.length && {
      published: version.spec.publish.map(({ assigned: _assigned, ...port }) => port),
    }),
    ...((goal?.replicas || state.stoppedFrom) === "all" && { isOnEveryHost: true }),
    wanted,
    healthy,
    updated: countOf((each) => each.version === goal?.version && each.health === "stable"),
    restarts: replicas.reduce((sum, { report }) => sum + (report?.restarts ?? 0), 0),
    exitStatus:
      exited?.report?.exitStatus ?? runs.find(({ state }) => state !== "running")?.exitStatus ?? null,
    rollout: {
      version: target.version,
      phase,
      startedAt: rollout.startedAt,
      failure: rollout.failure,
      ...(rollout.replaced && { replaced: rollout.replaced }),
    },
  };
}

/** The short wait for the first probes of routes is shown as part of the rollout. */
function shownPhase(state: ServiceState, cluster: Cluster): RolloutPhase {
  const { phase } = state.rollout;
  const isProbing = phase === "waiting" && watchOf(state, cluster.catalog)?.step === "before";
  return isProbing && awaitedServices(state, cluster).length === 0 ? "rolling" : phase;
}

function phaseStatus({ removing, stable }: ServiceState, phase: RolloutPhase): string | undefined {
  if (removing) return "removing";
  if (phase === "rolling-back") return "rolling back";
  if (phase === "waiting" || phase === "paused") return phase;
  if (isInProgress(phase)) return "deploying";
  return stable === null ? "failed" : undefined;
}

function healthStatus(healthy: number, wanted: number): string {
  if (wanted === 0) return "stopped";
  return healthy >= wanted ? "healthy" : healthy > 0 ? "degraded" : "down";
}

function jobStatus(state: ServiceState, version: Version): string {
  const [run] = relevantRuns(state);
  if (isBusy(run, version)) return "running";
  if (state.stable?.replicas === 0) return "stopped";
  if (run && run.state !== "succeeded") return `last run ${run.state}`;
  return version.spec.schedule === null ? "succeeded" : "scheduled";
}

export function statusOf(state: ServiceState, cluster: Cluster): ServiceStatus {
  const replicas = replicasOf(state.name, cluster);
  const spec = cluster.catalog.version(state.name, goalOf(state)?.version)?.spec;
  const schedule = spec?.schedule;
  const endpoints = cluster.catalog.endpoints(state.name);
  const summary = summaryOf(state, cluster, replicas);
  const members = [state, ...siblingsOf(state, cluster.catalog)].map(({ name }) => name).sort();
  return {
    ...summary,
    ...((spec?.replicaSet || members.length > 1) && {
      replicaSet: { name: spec?.replicaSet ?? null, services: members },
    }),
    ...(spec?.primary && {
      absentMembers: replicaSetOf(state, cluster).filter((each) => each.state === "absent").length,
    }),
    replicas: replicas.map((replica) => {
      const original = originalOf(replica, replicas);
      return { ...viewOf(replica, state, cluster), ...(original && { spareFor: original.name }) };
    }),
    address: endpoints?.address ?? null,
    ports: (spec?.publish ?? []).map(
      ({ hostPort, port, protocol, localOnly, address }) =>
        `${address ? `${address}:` : ""}${hostPort}:${port}/${protocol}${localOnly ? " local" : ""}`,
    ),
    warnings: [
      ...(endpoints ? warningsOf(endpoints, cluster) : []),
      ...awaitedOutages(state, cluster).map(({ problem }) => `the rollout waits, because ${problem}`),
      ...stoppingWarnings(state, replicas.length < summary.wanted, cluster),
      ...memberWarnings(state, replicas, cluster),
      ...oneOffWarnings(state.name, cluster),
      ...(state.stoppedBy
        ? [`a restore has stopped it; see agent operation status ${state.stoppedBy.operation}`]
        : []),
      ...(spec ? [...limitWarnings(spec, replicas, cluster), ...skippedTickWarnings(spec, state)] : []),
    ],
    waitingFor: awaitedServices(state, cluster),
    pulls: pullsOf(state.name, cluster),
    runs: state.runs,
    nextRunAt: schedule ? nextTick(schedule, Math.max(state.lastTick, cluster.wallMs)) : null,
  };
}

/** Layers that a host already has are not pulled, so the size of the image is only an upper bound. */
function pullsOf(service: string, cluster: Cluster): string[] {
  const lines = cluster.catalog.unitsOf(service).flatMap((unit) => {
    const { machine, version, report } = observe(unit, cluster);
    const size = cluster.catalog.version(service, version)?.image?.size;
    if (!report?.pulledBytes || !size || !report.problem?.startsWith("pulling image")) return [];
    return [
      [
        machine,
        `${hostName(machine!, cluster)}: pulled ${sizeText(report.pulledBytes)} of at most ${sizeText(size)}`,
      ] as const,
    ];
  });
  return [...new Map(lines).values()].sort().slice(0, warningsMax);
}

/** A rollout that stops the members in turn is no cause for a warning, unless it waits for one that is down, or for a primary. */
function memberWarnings(state: ServiceState, replicas: readonly Replica[], cluster: Cluster): string[] {
  const { name, rollout, drained } = state;
  const goal = goalOf(state);
  const outdated = replicas.filter(
    ({ version, slot }) => version !== goal?.version || slot > Number(goal.replicas),
  );
  const awaitsElection =
    rollout.needsPrimary &&
    outdated.length === 0 &&
    replicas.length === goal?.replicas &&
    replicas.every(({ health }) => health === "stable");
  const fault = isInProgress(rollout.phase) && !awaitsElection ? null : primaryFault(name, replicas, cluster);
  const isWaiting = outdated.some(({ health }) => health === "healthy" || health === "stable");
  const texts = replicaSetOf(state, cluster).flatMap((member) => {
    const isDown = member.state === "absent" || member.state === "down";
    if (isWaiting && isDown && !rollout.skipped?.includes(member.id))
      return `no healthy replica stops while ${member.text}`;
    return member.service === name && drained?.[member.slot] ? member.text : [];
  });
  return [...(fault ? [`${name} ${fault.text}`] : []), ...texts.slice(0, warningsMax)];
}

function memberView(
  replica: Replica,
  state: ServiceState,
  cluster: Cluster,
): Pick<ReplicaView, "primary" | "drainWaitsFor"> {
  if (!cluster.catalog.version(state.name, replica.version)?.spec.primary) return {};
  const isDrained = isDrainedHost(replica.machine ?? "", cluster.catalog);
  const drainWaitsFor = isDrained && drainObstacle(state, replica.slot, cluster);
  return {
    primary: primariesOf(state.name, [replica], cluster).length > 0,
    ...(drainWaitsFor && { drainWaitsFor }),
  };
}

function oneOffWarnings(service: string, cluster: Cluster): string[] {
  const writer = oneOffWriter(cluster.catalog.oneOffsOf(service).map((unit) => observe(unit, cluster)));
  return writer
    ? [`the one-off replica ${writer.name} has the volumes; nothing else starts until it ends`]
    : [];
}

function stoppingWarnings(
  { name, runs, rollout }: ServiceState,
  lacksReplicas: boolean,
  cluster: Cluster,
): string[] {
  if (rollout.slowStopMs && isInProgress(rollout.phase))
    return [
      `the old replica took its whole grace period of ${shortDurationText(rollout.slowStopMs)} to stop; make the program exit on SIGTERM, or set init: true or stop_signal`,
    ];
  const problem = stoppingProblem(name, cluster);
  if (problem === null) return [];
  if (runs[0]?.state === "failed" && !isInProgress(rollout.phase) && !rollout.failure)
    return [`${problem}; until it does, later runs are delayed or skipped`];
  return lacksReplicas && !isInProgress(rollout.phase) ? [problem] : [];
}

function limitWarnings(spec: ServiceSpec, replicas: readonly Replica[], cluster: Cluster): string[] {
  const limits = [
    spec.memoryBytes && "memory-limit",
    spec.cpuMillis && "cpu-limit",
    ...(spec.container?.securityOptions ?? []),
  ];
  const warnings = [...new Set(replicas.flatMap(({ machine }) => machine ?? []))].flatMap((id) =>
    (cluster.table.machines.get(id)?.report.machine.offer?.missing ?? [])
      .filter(({ feature }) => limits.includes(feature))
      .map(({ reason }) => `${hostName(id, cluster)}: ${reason}`),
  );
  return warnings.sort().slice(0, warningsMax);
}

function skippedTickWarnings(spec: ServiceSpec, { runs: [run], lastTick }: ServiceState): string[] {
  if (run?.state !== "running" || run.tick === null || run.tick >= lastTick) return [];
  const advice =
    runLimitMsOf(spec) === null ? "; to stop a run that hangs, deploy the job with a Deadline=" : "";
  return [`later runs are skipped while ${run.unit} is active${advice}`];
}

function warningsOf(endpoints: Endpoints, { table }: Cluster): string[] {
  const ports = portsIn(endpoints).map(({ hostPort, protocol }) => `${hostPort}/${protocol}`);
  const unbound = endpoints.published.filter(({ obeysFirewall }) => obeysFirewall).map(portId);
  const warnings = [...table.machines.values()].flatMap(({ report: { machine } }) => {
    const { busyPorts = [], firewallProblem, problem } = machine.balancer ?? {};
    const texts = ports.flatMap((port) => {
      if (endpoints.leftTo?.[port]?.includes(machine.id))
        return `port ${port} is not published, because it belongs to another program; choose another port, or stop that program and restart the service`;
      return busyPorts.includes(port)
        ? `port ${port} is not published, because another program listens on it`
        : [];
    });
    if (firewallProblem && unbound.length > 0)
      texts.push(
        `port ${shortList(unbound)} is closed to other machines, because the kernel cannot apply the firewall to it (${firewallProblem}); to open it, publish it on this host's address, ${machine.primaryIp}`,
      );
    return [...texts, ...(problem ? [problem.slice(0, 500)] : [])].map((text) => `${machine.name}: ${text}`);
  });
  return warnings.sort().slice(0, warningsMax);
}

function viewOf(replica: Replica, state: ServiceState, cluster: Cluster): ReplicaView {
  const { name, version, machine, health, report } = replica;
  const problem = problemOf(replica, cluster);
  return {
    unit: name,
    slot: replica.slot,
    version,
    machineId: machine,
    host: machine && hostName(machine, cluster),
    health,
    address: report?.address ?? null,
    restarts: report?.restarts ?? 0,
    exitStatus: report?.exitStatus ?? null,
    problem,
    tiedBy: tieOf(replica, state, cluster),
    ...memberView(replica, state, cluster),
  };
}

function tieOf(
  { version: number, slot, pin, draining, health, report }: Replica,
  state: ServiceState,
  cluster: Cluster,
): string | null {
  const version = cluster.catalog.version(state.name, number);
  if (!version || health === "draining") return null;
  if (version.spec.mode === "job") return "a job runs to completion on its host";
  if (report?.health === "succeeded") return "it has completed, and does not run again";
  if (isDrainedHost(pin ?? "", cluster.catalog) && stopsForDrain(cluster.catalog.goalVersion(state)?.spec))
    return null;
  if (version.spec.standby && cluster.catalog.standby(projectOf(state.name))?.standby) return null;
  if (keepsData({ ...version.spec, replicas: goalOf(state)?.replicas ?? 1 }))
    return "its volume is on this host";
  const data = state.imageData?.find((each) => each.slot === slot && each.machine === pin);
  if (data && version.spec.replicas !== "all") return `its data in ${data.paths.join(", ")} is on this host`;
  if (pin !== null && state.pathHosts?.[slot] === pin && state.pathUnits)
    return "its host path is on this host";
  if (pin !== null) return version.spec.replicas === "all" ? "Replicas=all" : `MachineID=${pin}`;
  if (state.rollout.phase === "paused") return "its rollout is paused";
  const goal = goalOf(state);
  if (!draining || goal === null || cluster.catalog.replicasOf(state.name).length > Number(goal.replicas))
    return null;
  return hasRoom(version, cluster) ? null : "no other host is eligible";
}

export function replicasOn(machine: string, cluster: Cluster): MachineReplica[] {
  const { catalog } = cluster;
  const units = [...catalog.registry.assignedTo(machine).values()];
  const services = new Set(units.flatMap(({ requirements }) => requirements.replica?.service ?? []));
  return [...services].sort().flatMap((service) => {
    const state = catalog.state(service);
    const here = replicasOf(service, cluster).filter((replica) => replica.machine === machine);
    if (!state) return [];
    const oneOffs = catalog.oneOffsOf(service).filter(({ target }) => target === machine);
    return [
      ...here.map((replica) => ({ service, ...viewOf(replica, state, cluster) })),
      ...oneOffs.map((unit) => ({
        ...{ service, ...viewOf(observe(unit, cluster), state, cluster) },
        tiedBy: "a one-off replica runs to its end on its host",
      })),
    ];
  });
}

export function historyOf(
  { name, versions, stable, target, rollout, failed, provenance }: ServiceState,
  catalog: Catalog,
): VersionView[] {
  const outcomeOf = (version: number): VersionView["outcome"] => {
    if (version === stable?.version) return "current";
    if (version === target.version && isInProgress(rollout.phase) && rollout.failure === null)
      return "deploying";
    return failed.includes(version) ? "failed" : "superseded";
  };
  const kept = versions.flatMap((version) => catalog.version(name, version) ?? []).reverse();
  return kept.map(({ version, createdAt, copiedAt, cause, deployedBy, spec, image, replaces }) => ({
    version,
    createdAt: copiedAt ?? createdAt,
    cause,
    ...(deployedBy && { deployedBy }),
    ...(replaces && { replaces }),
    outcome: outcomeOf(version),
    spec,
    ...(provenance?.id !== undefined && { compose: true }),
    ...(image && { imageDigest: image.digest }),
  }));
}

export function explanationOf(state: ServiceState, cluster: Cluster): ServiceExplanation {
  const { name } = state;
  const version = cluster.catalog.version(name, (goalOf(state) ?? state.target).version);
  const [trial] = version
    ? cluster.engine.tryPlacing({ units: [trialUnit(version, 0)], withVerdicts: true })
    : [];
  const hosts = (trial?.verdicts ?? []).map(({ id, obstacle }) => ({
    id,
    name: hostName(id, cluster),
    obstacle: obstacle && obstacleText(obstacle),
  }));
  const replicas = replicasOf(name, cluster).map((replica, _, all) => {
    const { unit, host, problem, tiedBy } = viewOf(replica, state, cluster);
    const spread = version?.spec.spread ? `${version.spec.spread} and host` : "host";
    const original = originalOf(replica, all);
    const spare = original ? `a spare for ${original.name}, ` : "";
    const placed = tiedBy ?? `${spare}placed on the eligible ${spread} with the fewest replicas`;
    return { unit, host, reason: host === null ? problem! : problem ? `${placed}; ${problem}` : placed };
  });
  return { name, replicas, hosts: hosts.sort((a, b) => a.name.localeCompare(b.name)) };
}
