/**
 * One-off replicas, for `agent service run`. Each is a unit of its service that gets no traffic and counts towards nothing. Its main
 * process only waits, and the session runs the command in it. Its host ends it with the session, and the controller then removes it.
 */

import { conflict } from "../../../../../cluster/records/core/service-error.ts";
import type { UnitOption } from "../../../../../units/core/unit-file.ts";
import { sharesVolume, sharingOf, writtenPathsOf } from "../../../../spec/model/mounts.ts";
import { isNamedVolume, type ServiceSpec, type VolumeSpec } from "../../../../spec/model/spec.ts";
import { isRunning, nameOfMount, volumeId } from "../../../../spec/model/volumes.ts";
import { obstaclesText, oneOffWriter, type Replica } from "../observe.ts";
import type { Plan } from "../plan.ts";
import { isInProgress, type Version, withReplicas } from "../records.ts";
import { isOnHeldHost } from "../slots/controller.ts";
import { conflictsOf } from "../slots/handover.ts";
import { assertOneHost } from "../slots/one-host.ts";
import { isStatedInVersion } from "../slots/placement.ts";
import { type Position, trialUnit } from "../template.ts";
import { isBusy } from "./job.ts";

export interface OneOffRequest {
  readonly hasCommand: boolean;
  readonly withoutVolumes: boolean;
}

const oneOffsMax = 20;
/** The client has given up by then. */
const placementMs = 30_000;

/** Returns the unit's name. Throws ServiceError. */
export function startOneOff(plan: Plan, request: OneOffRequest): string {
  const { state, cluster } = plan;
  const { name, target } = state;
  const attempted = plan.version(target.version);
  const found = cluster.catalog.goalVersion(state) ?? (attempted && withReplicas(attempted, target.replicas));
  if (!found || state.removing) throw conflict(`${name} is being removed`);
  if (found.spec.pod)
    throw conflict(`${name} shares a network namespace with other services; use agent exec ${name}`);
  if (!found.spec.container && !request.hasCommand)
    throw conflict(`${name} is a program; give the command to run after --`);
  if (plan.oneOffs.length >= oneOffsMax)
    throw conflict(`${name} already has ${oneOffsMax} one-off replicas; wait until one has ended`);

  const version = { ...found, spec: oneOffSpec(found.spec, request.withoutVolumes) };
  const data = dataOf(version.spec);
  const exclusive = data.find((mount) => !allowsOneOff(mount, found, plan, request));
  if (exclusive) assertNoWriter(plan, found, exclusive);
  const [other] = exclusive || data.some(({ readOnly }) => !readOnly) ? conflictsOf(found, cluster) : [];
  if (other)
    throw conflict(`${other.state.name} has taken over ${volumeId(other.volume)}; pass --no-volumes`);
  const position: Position = {
    machine: hostWithData(plan, version.spec),
    oneOff: exclusive ? "writer" : "plain",
  };
  const [trial] = cluster.engine.tryPlacing({ units: [trialUnit(version, 0, position)], withVerdicts: true });
  if (trial!.machine === null)
    throw conflict(`cannot run ${name}: ${obstaclesText(trial!.verdicts, cluster)}`);
  return plan.create(version, position, "one-off replica")!;
}

export function removeEndedOneOffs(plan: Plan): void {
  for (const replica of plan.oneOffs) {
    const reason = reasonToRemove(plan, replica);
    if (reason) plan.removeNow(replica, reason);
  }
}

function reasonToRemove(plan: Plan, replica: Replica): string | null {
  const { name, unit, machine, pin, condition, report } = replica;
  if (plan.state.removing) return "the service was removed";
  if (report?.health === "succeeded") return "its command has ended";
  if (report?.health === "failed" || unit.desired !== "launched") return "it has stopped";
  if (condition === "gone") return "its host is down or has left";
  if (pin !== null && isOnHeldHost(plan, replica)) return "a task needs its volume";
  return machine === null && plan.hasLasted(`placement ${name}`, "", placementMs)
    ? "it was not placed"
    : null;
}

function dataOf(spec: ServiceSpec): VolumeSpec[] {
  return spec.volumes.filter(
    (mount) => isNamedVolume(mount) || mount.sharing || writtenPathsOf(spec).includes(mount),
  );
}

/**
 * Whether a one-off replica may use the mount while the service runs. If the volume is shared only because another service writes to it,
 * such as a database's backup tool, that does not show that the service's own program can run twice. It then needs a command,
 * and must be the user's own application or have that other service's image.
 */
function allowsOneOff(mount: VolumeSpec, version: Version, plan: Plan, request: OneOffRequest): boolean {
  const { spec, sharesWith } = version;
  if (mount.readOnly) return sharesVolume(spec);
  if (sharingOf(mount) !== "shared") return false;
  const { provenance, target } = plan.state;
  if (Number(target.replicas) > 1 || (provenance && isStatedInVersion(mount, provenance))) return true;
  const otherWriters = sharesWith?.[volumeId(nameOfMount(spec.name, mount))] ?? [];
  const image = spec.container?.image;
  const isBuilt = version.image ? version.image.source === "pushed" : image?.startsWith("localhost/");
  const showsSharing = (writer: string): boolean =>
    isBuilt || plan.cluster.catalog.stableVersion(writer)?.spec.container?.image === image;
  return request.hasCommand && otherWriters.some(showsSharing);
}

function assertNoWriter(plan: Plan, version: Version, { source }: VolumeSpec): void {
  const { name, rollout, runs } = plan.state;
  const { mode, replicas } = version.spec;
  const other = plan.replicas[0] ?? plan.withdrawn[0] ?? oneOffWriter(plan.oneOffs);
  const isWanted = mode === "job" ? isBusy(runs[0], version) : replicas !== 0;
  if (!other && !isWanted && !isInProgress(rollout.phase)) return;
  const stop =
    mode === "job" || replicas === 0
      ? "wait until it has ended"
      : `stop it with agent service scale ${name} 0`;
  throw conflict(
    `${other?.name ?? name} uses the volume ${source}, which can have only one writer; ${stop}, pass --no-volumes, or use agent exec while it runs`,
  );
}

/** A one-off replica never creates a volume, because the first replica decides where that is. */
function hostWithData(plan: Plan, spec: ServiceSpec): string | undefined {
  const mounts = plan.placement.mountsOf(spec, 1);
  if (mounts.length === 0) return undefined;
  if (spec.replicas !== "all") assertOneHost(spec, 1, plan);
  const machine = plan.placement.hostOf(spec, 1) ?? null;
  for (const mount of mounts) {
    const volume = plan.volumes.on(machine, mount);
    if (!volume?.hasData)
      throw conflict(
        `the volume ${volumeId(mount)} has not been used yet; start ${spec.name} once, or pass --no-volumes`,
      );
    if (isRunning(volume.task))
      throw conflict(`the volume ${volumeId(mount)} has a task in progress; see agent volume list`);
  }
  return machine!;
}

/** Keeps what gives a command its surroundings, and drops what makes a replica serve. */
function oneOffSpec(spec: ServiceSpec, withoutVolumes: boolean): ServiceSpec {
  const {
    routes: _routes,
    aliases: _aliases,
    replicasPerHost: _perHost,
    mayComplete: _mayComplete,
    ...rest
  } = spec;
  const dropped = withoutVolumes ? dataOf(spec) : [];
  const waiting = (name: string, value: string): UnitOption => ({ section: "Service", name, value });
  return {
    ...rest,
    health: null,
    publish: [],
    volumes: spec.volumes.filter((mount) => !dropped.includes(mount)),
    // The name of the running replica would lead to the one-off itself.
    container: spec.container && (({ hostName: _hostName, ...container }) => container)(spec.container),
    unit: [
      ...spec.unit.filter(({ name }) => !servingOptions.test(name)),
      // With Type=exec, the unit is active only once its process has its mounts and its user.
      ...(spec.container ? [] : [waiting("Type", "exec"), waiting("ExecStart", "sleep infinity")]),
      // systemd would delete the directory that the service's replicas use too.
      ...(spec.unit.some(({ name }) => name === "RuntimeDirectory")
        ? [waiting("RuntimeDirectoryPreserve", "yes")]
        : []),
    ],
  };
}

const servingOptions =
  /^(Exec(Condition|Start|Stop|Reload).*|Type|PIDFile|BusName|WatchdogSec|Sockets|Conflicts|On(Failure|Success))$/;
