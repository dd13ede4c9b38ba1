/** The controller's steps for replicas with data: creating and launching them in their slots, and keeping the records current. */
import { keepsData, sharingOf, slotPathsOf, writtenPathsOf } from "../../../../spec/model/mounts.ts";
import { isNamedVolume, type ServiceSpec, type VolumeSpec } from "../../../../spec/model/spec.ts";
import { isHeld, isSameName, nameOfMount, type Volume, volumeId } from "../../../../spec/model/volumes.ts";
import { siblingHosts, siblingsOf } from "../members/replica-set.ts";
import type { Cluster, Replica } from "../observe.ts";
import { avoidedHosts } from "../placement/moves.ts";
import type { Plan } from "../plan.ts";
import type { Version } from "../records.ts";
import { type Position, trialUnit } from "../template.ts";
import { awaitsImageData, recordImageData } from "./image-data.ts";
import { recordPrimarySlot } from "./members.ts";
import { slotsUpTo } from "./placement.ts";
import { recordPathHosts } from "./plain-paths.ts";

const roomCheckMs = 3000;
const placementPollMs = 50;

/** Where a new unit of the slot goes. Null if it has to wait for a task, for its data, or for room on a suitable host. */
export function positionOf(
  plan: Plan,
  version: Version,
  slot: number,
  machine: string | undefined,
): Position | null {
  const { spec } = version;
  const avoid = avoidedHosts(plan.state);
  if (awaitsImageData(plan, spec, slot)) return null;
  if (machine !== undefined) return heldHosts(plan, spec).includes(machine) ? null : { slot, machine, avoid };
  // The choice of the project's primary causes the next plan.
  if (spec.standby) return null;
  const prefer = slotPathsOf(spec).length > 0 ? plan.state.pathHosts?.[slot] : undefined;
  if (!keepsData(spec)) return { slot, avoid, prefer };
  const siblings = hostsOfSiblings(plan);
  if (!siblings) return null;
  // A replica with data cannot try another host.
  const taken = [...hostsWithoutBuild(version, plan.cluster), ...siblings];
  const unsuitable = plan.placement.unsuitableHosts(spec, slot);
  if (unsuitable.length === 0) return { slot, prefer, avoid: [...new Set([...avoid, ...taken])] };
  const position = { slot, prefer, avoid: [...new Set([...unsuitable, ...taken])] };
  const [trial] = plan.cluster.engine.tryPlacing({ units: [trialUnit(version, 0, position)] });
  if (!unsuitable.includes(trial!.machine ?? "")) return position;
  plan.wakeIn(roomCheckMs);
  return null;
}

/** Siblings choose their hosts one after the other. Null while the engine is placing one. */
function hostsOfSiblings(plan: Plan): string[] | null {
  const { catalog } = plan.cluster;
  const siblings = siblingsOf(plan.state, catalog);
  const pending = siblings.flatMap(({ name }) => catalog.replicasOf(name)).filter(({ target }) => !target);
  if (pending.filter(({ name }) => !plan.hasLasted(name, "pending", roomCheckMs)).length > 0) {
    plan.wakeIn(placementPollMs);
    return null;
  }
  plan.dependOn(siblings);
  return siblingHosts(siblings, catalog);
}

/** Launches a placed replica, and records its directories in the same transaction. False if its host cannot have them. */
export function launchOnData(plan: Plan, replica: Replica, version: Version): boolean {
  const { spec } = version;
  const added = keepsData(spec) ? plan.placement.place(spec, replica.slot, replica.machine!) : [];
  for (const volume of added ?? []) {
    plan.events.push(`volume ${volumeId(volume)} is on ${volume.host}`);
    markUsed(plan, volume, false);
  }
  if (added) plan.launch(replica, version);
  return added !== null;
}

/** Records which directories the service mounts, which of them have data, and the sharing of new volumes. */
export function recordUse(plan: Plan, goal: ServiceSpec | undefined): void {
  const { volumes: records, state } = plan;
  for (const { unit, machine, version, health } of plan.replicas)
    for (const mount of (unit.desired === "launched" && plan.version(version)?.spec.volumes) || []) {
      const volume = records.on(machine, nameOfMount(state.name, mount));
      if (volume) markUsed(plan, volume, ["healthy", "stable", "succeeded"].includes(health));
    }
  recordImageData(plan);
  recordPathHosts(plan, goal);
  if (!goal || !keepsData(goal)) return;
  recordPrimarySlot(plan, goal);
  recordRunningPaths(plan, goal);
  for (const slot of slotsUpTo(Number(goal.replicas) || 1))
    for (const { directory } of plan.placement.mountsOf(goal, slot))
      if (directory) markUsed(plan, directory, false);
  for (const mount of goal.volumes) {
    const name = nameOfMount(state.name, mount);
    // A mount with from= says nothing about the volume itself.
    const isDeclared = mount.sharing || (isNamedVolume(mount) && name.owner === state.name);
    const [first, second] = records.instances(name);
    // Several directories become one only when the rollout has succeeded.
    const merges = second !== undefined && sharingOf(mount) === "shared";
    if (isDeclared && !first?.sharing && !merges) setSharing(plan, mount);
  }
}

/** A host path becomes data without a launch when its service is scaled down to one replica, or if the members are old ones that name no host. */
function recordRunningPaths(plan: Plan, goal: ServiceSpec): void {
  const { phase } = plan.state.rollout;
  if (writtenPathsOf(goal).length === 0 || (phase !== "deployed" && phase !== "rolled-back")) return;
  for (const { slot, machine, unit } of plan.replicas)
    if (machine && unit.desired === "launched" && slot <= Number(goal.replicas))
      plan.placement.place(goal, slot, machine);
}

/** Call it when a rollout succeeds, so that one which fails leaves the sharing as it was. */
export function recordChangedSharing(plan: Plan): void {
  const { name, stable, target } = plan.state;
  const before = plan.version(stable?.version)?.spec.volumes ?? [];
  for (const mount of plan.version(target.version)?.spec.volumes ?? []) {
    const old = before.find((each) => isSameName(nameOfMount(name, each), nameOfMount(name, mount)));
    if (old ? sharingOf(old) !== sharingOf(mount) : mount.sharing) setSharing(plan, mount);
  }
}

function setSharing({ volumes: records, state }: Plan, mount: VolumeSpec): void {
  const sharing = isNamedVolume(mount) ? sharingOf(mount) : mount.sharing;
  for (const volume of records.instances(nameOfMount(state.name, mount)))
    if (volume.sharing !== sharing) records.put({ ...volume, sharing });
}

function markUsed({ state: { name }, volumes: records }: Plan, volume: Volume, hasData: boolean): void {
  if (volume.services.includes(name) && (volume.hasData || !hasData)) return;
  const services = [...new Set([...volume.services, name])];
  records.put({ ...volume, services, hasData: volume.hasData || hasData });
}

/** The hosts on which a task needs the volumes of `spec` unused. */
export function heldHosts(plan: Plan, spec: ServiceSpec | undefined): string[] {
  const volumes =
    spec?.volumes.flatMap((mount) => plan.volumes.instances(nameOfMount(spec.name, mount))) ?? [];
  return volumes.filter(isHeld).map(({ machine }) => machine);
}

export function isOnHeldHost(plan: Plan, { version, pin, machine, isCompleted }: Replica): boolean {
  return !isCompleted && heldHosts(plan, plan.version(version)?.spec).includes(pin ?? machine ?? "");
}

/** Whether a move needs this running replica stopped, and has to wait for the other members of its replica set. */
export function movesInTurn(plan: Plan, { version, machine, health, report }: Replica): boolean {
  if (health === "unhealthy" || report?.active !== "active") return false;
  return (plan.version(version)?.spec.volumes ?? []).some((mount) => {
    const task = plan.volumes.on(machine, nameOfMount(plan.state.name, mount))?.task;
    return task?.kind === "move" && task.phase === "stopping" && task.inTurn === true;
  });
}

/** The machines that lacked the version's image at its deploy, if only the hosts' own podman has it. */
export function hostsWithoutBuild({ image, builds }: Version, { table }: Cluster): string[] {
  if (image || !builds) return [];
  return [...table.machines.keys()]
    .filter((id) => !builds.some(({ ids }) => Object.hasOwn(ids, id)))
    .slice(0, idsMax);
}

/** Further hosts find the image by its name. */
export const idsMax = 64;
