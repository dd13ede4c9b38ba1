/**
 * The leader's rules for data in an image's VOLUME that is in no named volume (image-volumes.ts): that of several replicas, and that of
 * a version whose deploy did not know the paths. replicas/driver/core/image-data.ts has the rules of the hosts.
 *
 * 1. A service's state records the unit and the host that have each slot's data. That ties the unit to the host (`tiesIn`).
 * 2. The slot's next replica starts on that host once the last one has stopped, and gets the data.
 * 3. The record passes to that replica once it is stable and no rollback can follow. The host then saves what is left as a volume.
 * 4. A command after which a slot would start without its data is refused (image-data-refusals.ts).
 */

import { isGone, isReporting } from "../../../../../units/core/host-state.ts";
import {
  declaredPaths,
  isCachePath,
  mountPoints,
  type SlotData,
  uncoveredPaths,
} from "../../../../spec/model/image-data.ts";
import { keepsData } from "../../../../spec/model/mounts.ts";
import { isNamedVolume, type ServiceSpec, type VolumeSpec } from "../../../../spec/model/spec.ts";
import { asPrefix } from "../../../../spec/model/volumes.ts";
import type { Catalog } from "../catalog.ts";
import type { Replica } from "../observe.ts";
import type { Plan } from "../plan.ts";
import { constraintsOf } from "../template.ts";
import { fits, type Placement } from "./placement.ts";
import { plainPathHost } from "./plain-paths.ts";

/** Every host reads each write of a state. */
export const recordedSlotsMax = 32;

/** Rules 1 and 3. */
export function recordImageData(plan: Plan): void {
  const { imageData: before = [], removing } = plan.state;
  if (removing) return;
  const reporting = plan.replicas.filter(
    ({ slot, report, unit }) =>
      report?.imageVolumes && slot <= recordedSlotsMax && !unit.requirements.replica!.once,
  );
  const slots = [...new Set([...before, ...reporting].map(({ slot }) => slot))];
  const after = slots
    .flatMap((slot) => nextRecord(plan, slot) ?? [])
    .filter(({ machine }) => !plan.cluster.table.isRemoved(machine));
  if (JSON.stringify(after) !== JSON.stringify(before))
    plan.set({ imageData: after.length > 0 ? after : undefined });
}

function nextRecord(plan: Plan, slot: number): SlotData | undefined {
  const { imageData, rollout, stable } = plan.state;
  const recorded = imageData?.find((each) => each.slot === slot);
  // The last report of a lost host would bring back a record that the user has given up.
  const replicas = plan.replicas.filter((each) => each.slot === slot && each.condition !== "gone");
  if (!recorded) return replicas.map((each) => recordOf(each, plan)).find(Boolean);
  const holder = replicas.find(({ name }) => name === recorded.unit);
  if (holder) return holder.report?.imageVolumes ? recordOf(holder, plan) : recorded;
  if (rollout.phase !== "deployed" && rollout.phase !== "rolled-back") return recorded;
  const successor = replicas.find(({ health }) => health === "stable");
  if (successor) return recordOf(successor, plan);
  const deployed = plan.version(stable?.version);
  return deployed && dataPathsOf(deployed.spec, recorded.paths).length > 0 ? recorded : undefined;
}

function recordOf({ slot, name, machine, unit, report }: Replica, plan: Plan): SlotData | undefined {
  const { version } = unit.requirements.replica!;
  const paths = dataPathsOf(
    plan.version(version)?.spec ?? {},
    declaredPaths(report?.imageVolumes?.split(", ")),
  );
  return machine && paths.length > 0 ? { slot, unit: name, machine, version, paths } : undefined;
}

export function dataPathsOf(spec: Pick<ServiceSpec, "cachePaths">, paths: readonly string[]): string[] {
  return paths.filter((path) => !isCachePath(spec, path));
}

/** The recorded paths that `spec` gives to the slot's next replica, as they are or in a named volume. */
function passedOn(spec: ServiceSpec, { paths }: SlotData): string[] {
  return dataPathsOf(spec, paths).filter((path) => !isMounted(spec, path) || seededMount(spec, path));
}

export function isMounted(spec: ServiceSpec, path: string): boolean {
  return uncoveredPaths([path], mountPoints(spec)).length === 0;
}

/** The innermost mount around the path, if a host would copy the data into it. */
export function seededMount(spec: ServiceSpec, path: string): VolumeSpec | undefined {
  const innermost = mountPoints(spec)
    .filter(({ target }) => asPrefix(path).startsWith(asPrefix(target)))
    .sort((a, b) => asPrefix(b.target).length - asPrefix(a.target).length)[0];
  const mount = spec.volumes.find((each) => each === innermost);
  if (!mount || !isNamedVolume(mount) || mount.readOnly || mount.importFrom) return undefined;
  return mount.options?.includes("nocopy") ? undefined : mount;
}

/** Rule 2: a rollout to `spec` has to stop each old replica first. */
export function replacesImageData(spec: ServiceSpec, catalog: Catalog): boolean {
  return catalog.state(spec.name)?.imageData?.some((data) => passedOn(spec, data).length > 0) ?? false;
}

/** Rule 2: a host hands on the data only of a unit that has been deleted and has stopped. */
export function awaitsImageData(plan: Plan, spec: ServiceSpec, slot: number): boolean {
  const data = plan.state.imageData?.find((each) => each.slot === slot);
  if (!data || passedOn(spec, data).length === 0) return false;
  const { cluster, replicas, withdrawn } = plan;
  if (isReporting(data.machine, cluster) && cluster.catalog.stopping(spec.name).includes(data.unit))
    return true;
  return [...replicas, ...withdrawn].some((each) => each.slot === slot && each.machine === data.machine);
}

/** Rule 2. Undefined if the slot has no such data, or if a command with --start-empty has left it behind. */
export function imageDataHost(spec: ServiceSpec, slot: number, placement: Placement): string | undefined {
  const { cluster } = placement;
  const data = cluster.catalog.state(spec.name)?.imageData?.find((each) => each.slot === slot);
  if (!data || passedOn(spec, data).length === 0 || fits(spec, data.machine, cluster) === false)
    return undefined;
  const isTaken = keepsData(spec) && placement.unsuitableHosts(spec, slot).includes(data.machine);
  return isTaken ? undefined : data.machine;
}

/** The host that the slot's volumes, its image's data or its host paths tie it to. */
export function hostOfSlot(spec: ServiceSpec, slot: number, placement: Placement): string | undefined {
  const host = placement.hostOf(spec, slot) ?? imageDataHost(spec, slot, placement);
  // A slot with volumes gets them on the host of its paths if it can (first-hosts.ts).
  return host ?? (keepsData(spec) ? undefined : plainPathHost(spec, slot, placement.cluster));
}

/** The replica's unit names a lost host for the sake of data that has been given up since. */
export function isTiedInVain({ slot, pin, isCompleted }: Replica, spec: ServiceSpec, plan: Plan): boolean {
  if (pin === null || isCompleted || !isGone(pin, plan.cluster)) return false;
  if (keepsData(spec) || constraintsOf(spec).machineId !== null) return false;
  return hostOfSlot(spec, slot, plan.placement) === undefined;
}
