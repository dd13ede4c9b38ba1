/**
 * The leader's rules for the data in an image's VOLUME paths. replicas/core/image-data.ts has those of the hosts.
 *
 * 1. A service's state records the unit and the host that have each slot's data. The next replica of a vacant slot prefers that host.
 * 2. The record passes to another replica once that is stable and no rollback can follow. The host then saves what is left as a volume.
 * 3. Saved volumes expire with the second successful deploy or restart after them, which names them. The largest and the newest of each path
 *    and host stay, as do those that were mounted or moved. Sizes come from the hosts, so one host's never decide about another's data.
 */

import { isGone, isReporting } from "../../../../units/core/host-state.ts";
import { haveSameImage, type SlotData, savedPathOf } from "../../../spec/image-data.ts";
import { projectOf } from "../../../spec/names.ts";
import type { ServiceSpec } from "../../../spec/spec.ts";
import { asPrefix, isRunning, type Volume } from "../../../spec/volumes.ts";
import type { Catalog } from "../catalog.ts";
import { type Cluster, hostName, type Replica, replicasOf } from "../observe.ts";
import type { Plan } from "../plan.ts";
import { unitVersionOf, type Version } from "../records.ts";
import { drainMsOf } from "../template.ts";
import type { Command } from "./comparison.ts";
import { fits } from "./placement.ts";

/** Every host reads each write of a state. The data of later slots is saved too, but their replicas do not return to it. */
const recordedSlotsMax = 32;
const versionsUntilExpiry = 2;
const expiringMax = 32;
/** After its drain. A replica that does not stop must not keep the service down. */
const stopMsMax = 120_000;

/** Rules 1 and 2. */
export function recordImageData(plan: Plan): void {
  const { imageData: before = [], removing } = plan.state;
  if (removing) return;
  const reporting = plan.replicas.filter(
    ({ slot, report, unit }) =>
      report?.imageVolumes && slot <= recordedSlotsMax && !unit.requirements.replica!.once,
  );
  const slots = [...new Set([...before, ...reporting].map(({ slot }) => slot))];
  const after = slots.flatMap((slot) => nextRecord(plan, slot) ?? []);
  if (JSON.stringify(after) !== JSON.stringify(before))
    plan.set({ imageData: after.length > 0 ? after : undefined });
}

function nextRecord(plan: Plan, slot: number): SlotData | undefined {
  const { imageData, evicted, rollout, stable } = plan.state;
  const recorded = imageData?.find((each) => each.slot === slot);
  // Without a record, the successor of a replica that is being rebalanced does not prefer the crowded host.
  const replicas = plan.replicas.filter((each) => each.slot === slot && !evicted.includes(each.name));
  if (!recorded || evicted.includes(recorded.unit)) return replicas.map(recordOf).find(Boolean);
  const holder = replicas.find(({ name }) => name === recorded.unit);
  if (holder) return recordOf(holder) ?? recorded;
  if (rollout.phase !== "deployed" && rollout.phase !== "rolled-back") return recorded;
  const successor = replicas.find(({ health }) => health === "stable");
  if (successor) return recordOf(successor);
  const deployed = plan.version(stable?.version);
  if (!stable || !deployed) return undefined;
  const isScaledAway = stable.replicas !== 0 && slot > Number(stable.replicas);
  return isScaledAway && unitVersionOf(deployed) !== recorded.version ? undefined : recorded;
}

function recordOf({ slot, name, machine, unit, report }: Replica): SlotData | undefined {
  if (!machine || !report?.imageVolumes) return undefined;
  const { version } = unit.requirements.replica!;
  return { slot, unit: name, machine, version, paths: report.imageVolumes.split(", ") };
}

/** Rule 1: the next replica can take the data over only once the last one has stopped. */
export function awaitsImageData(plan: Plan, version: Version, data: SlotData): boolean {
  const { cluster, withdrawn, state } = plan;
  const earlier = plan.version(data.version);
  const isStopping =
    withdrawn.some(({ name }) => name === data.unit) ||
    cluster.catalog.stopping(state.name).includes(data.unit);
  return (
    isStopping &&
    isReporting(data.machine, cluster) &&
    (unitVersionOf(version) === data.version || haveSameImage(earlier, version)) &&
    !plan.hasLasted(`stopping ${data.unit}`, "", drainMsOf(earlier) + stopMsMax)
  );
}

/** Rule 3: the names for `expires` of a version that a command is about to store. `specs` are those of that command. */
export function expiringWith(added: Version, specs: readonly ServiceSpec[], catalog: Catalog): string[] {
  const outdated = outdatedVolumes(added.spec.name, catalog, added, specs);
  return outdated.slice(0, expiringMax).map(({ name }) => name);
}

/** Rule 3: those to delete now. */
export function expiredVolumes(service: string, catalog: Catalog): Volume[] {
  const { expires } = catalog.stableVersion(service) ?? {};
  return expires ? outdatedVolumes(service, catalog).filter(({ name }) => expires.includes(name)) : [];
}

function outdatedVolumes(
  service: string,
  catalog: Catalog,
  added?: Version,
  specs: readonly ServiceSpec[] = [],
): Volume[] {
  const saved = catalog.volumes(service)?.volumes.filter(savedPathOf) ?? [];
  if (saved.length < 2) return [];
  const { versions = [], failed = [], stable } = catalog.state(service) ?? {};
  const deployed = versions.filter((each) => each <= (stable?.version ?? 0) && !failed.includes(each));
  const times = [...deployed.map((each) => catalog.version(service, each)), added].flatMap((each) =>
    each && !each.unitsOf && ["deploy", "restart"].includes(each.cause) ? each.createdAt : [],
  );
  const states = catalog.inProject(projectOf(service)).flatMap((name) => catalog.state(name) ?? []);
  const mounts = [...specs, ...states.flatMap((state) => catalog.specsInUse(state))].flatMap(
    ({ volumes }) => volumes,
  );
  const old = saved
    .filter(({ name, services }) => services.length === 0 && !mounts.some(({ source }) => source === name))
    .filter(({ task, sizeBytes, copies }) => !isRunning(task) && sizeBytes !== null && copies.length === 0)
    .filter(({ createdAt }) => times.filter((time) => time > createdAt).length >= versionsUntilExpiry)
    .sort((a, b) => a.createdAt - b.createdAt);
  return [...Map.groupBy(old, (volume) => `${volume.machine} ${savedPathOf(volume)}`).values()].flatMap(
    (volumes) => {
      const largest = volumes.reduce((a, b) => (b.sizeBytes! > a.sizeBytes! ? b : a));
      return volumes.slice(0, -1).filter((volume) => volume !== largest);
    },
  );
}

/** For the service's status: the VOLUME paths that `spec` does not mount. */
export function imageVolumeWarnings(
  spec: ServiceSpec | undefined,
  replicas: readonly Replica[],
  cluster: Cluster,
): string[] {
  if (!spec) return [];
  const recorded = cluster.catalog.state(spec.name)?.imageData ?? [];
  const declared =
    replicas.findLast(({ report }) => report?.imageVolumes)?.report?.imageVolumes?.split(", ") ??
    recorded[0]?.paths ??
    [];
  const isMounted = (path: string): boolean =>
    spec.volumes.some(({ target, readOnly }) => !readOnly && asPrefix(path).startsWith(asPrefix(target)));
  const paths = declared.filter((path) => !isMounted(path)).join(", ");
  if (!paths) return [];
  const advice = "to keep using it, mount a named volume there";
  if (spec.mode === "job") return [`the data in ${paths} is deleted after each run; ${advice}`];
  const hosts = [...new Set(recorded.map(({ machine }) => hostName(machine, cluster)))].join(", ");
  if (spec.replicas === 0 && hosts)
    return [`the data in ${paths} is in no volume, and stays on ${hosts} for the next start`];
  return [
    `the data in ${paths} is in no volume, so a replacement of the replica may start without it, and agent volume list then shows a saved copy; ${advice}`,
  ];
}

/** What a command that leaves the service at `version` does to such data. */
export function* imageDataWarnings(version: Version, command: Command): Generator<string> {
  const { spec } = version;
  const { cluster } = command.placement;
  const { catalog, table } = cluster;
  if (!command.onlyScales) yield* imageVolumeWarnings(spec, replicasOf(spec.name, cluster), cluster);
  for (const { slot, unit, machine, paths } of catalog.state(spec.name)?.imageData ?? []) {
    if (catalog.registry.units.has(unit)) continue;
    const isAvailable =
      !isGone(machine, cluster) &&
      !table.machines.get(machine)?.report.machine.draining &&
      fits(spec, machine, cluster) !== false;
    if (slot <= Number(spec.replicas) && !isAvailable)
      yield `slot ${slot} starts without its data in ${paths.join(", ")}, because ${hostName(machine, cluster)} is down, drained or not eligible; while that host is in the cluster, it saves the data as a volume (see agent volume list)`;
  }
  if (catalog.version(spec.name, version.version)) return;
  const expired = expiringWith(version, command.specs, catalog).map((name) => `${spec.name}/${name}`);
  if (expired.length > 0)
    yield `this version deletes older saved copies of the image's VOLUME: ${expired.join(", ")}`;
}
