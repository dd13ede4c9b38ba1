/**
 * One writer across services. A deploy records in each version which other services may write to its volumes. Two versions without that
 * permission never run together: the one that the rollout is leaving stops, and the other waits for that.
 */
import { contestedVolume, writtenVolumesOf } from "../../../../spec/model/mounts.ts";
import { localName, projectOf } from "../../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import { overlaps, type VolumeName, volumeId } from "../../../../spec/model/volumes.ts";
import type { Catalog } from "../catalog.ts";
import { type Cluster, hasStoppingWriter } from "../observe.ts";
import type { Plan } from "../plan.ts";
import { hasFailed, isInProgress, type ServiceState, type Version } from "../records.ts";
import { areKeptApart } from "./placement.ts";

/** The units of another service do not cause a plan. */
const pollMs = 200;

export function writesTo(spec: ServiceSpec, name: VolumeName): boolean {
  return writtenVolumesOf(spec).some((each) => overlaps(each, name));
}

export function repositoryOf({ container }: ServiceSpec): string | undefined {
  return container?.image.replace(/(:[^/@]*)?(@.*)?$/, "");
}

/** The same name and image, apart from the project and the tag: probably a copy of the same file. */
export function looksAlike(one: ServiceSpec, other: ServiceSpec | undefined): boolean {
  return (
    other !== undefined &&
    localName(one.name) === localName(other.name) &&
    repositoryOf(one) === repositoryOf(other)
  );
}

/** True if `file` looks like a copy of the project of `spec`, and runs its program under any name. */
export function isCopiedIn(file: readonly ServiceSpec[], spec: ServiceSpec, catalog: Catalog): boolean {
  const project = catalog
    .states()
    .flatMap((state) => (projectOf(state.name) === projectOf(spec.name) ? catalog.versionsInUse(state) : []));
  return (
    file.some((each) => repositoryOf(each) === repositoryOf(spec)) &&
    file.some((each) => project.some((version) => looksAlike(each, version.spec)))
  );
}

/** Hosts know a replica by the version that its unit names. */
function ofUnits(version: Version, catalog: Catalog): Version {
  return catalog.version(version.spec.name, version.unitsOf) ?? version;
}

export function contested(
  one: Version | undefined,
  other: Version | undefined,
  catalog: Catalog,
): VolumeName | undefined {
  return one && other && contestedVolume(ofUnits(one, catalog), ofUnits(other, catalog));
}

/** The versions of other services that write to a volume of `spec`, or would after a rollback. */
export function otherWritersOf(spec: ServiceSpec, catalog: Catalog): Version[] {
  const written = writtenVolumesOf(spec);
  return (written.length > 0 ? catalog.states() : [])
    .flatMap((state) => (state.name === spec.name ? [] : catalog.versionsInUse(state)))
    .filter((other) => written.some((name) => writesTo(other.spec, name)));
}

/**
 * Completes a new version. It shares each volume with the services of its deploy that write there, with those that `isBystander` accepts,
 * and with those that already write beside it.
 */
export function withSharers(
  version: Version,
  deployed: readonly ServiceSpec[],
  isBystander: (service: string) => boolean,
  catalog: Catalog,
): Version {
  const { spec } = version;
  const state = catalog.state(spec.name);
  const running = state && catalog.goalVersion(state);
  const others = otherWritersOf(spec, catalog);
  const entries = writtenVolumesOf(spec).map((name) => {
    const writesBeside = (other: Version): boolean =>
      running !== undefined && writesTo(running.spec, name) && !contested(running, other, catalog);
    const allowed = others.filter((other) => isBystander(other.spec.name) || writesBeside(other));
    const writers = [...deployed, ...allowed.map((other) => other.spec)].filter(
      (other) => other.name !== spec.name && writesTo(other, name),
    );
    return [volumeId(name), [...new Set(writers.map((other) => other.name))]] as const;
  });
  if (entries.length === 0) return version;
  // It must be the later version, even if an earlier leader's clock was ahead.
  const createdAt = Math.max(version.createdAt, ...others.map((other) => other.createdAt + 1));
  return { ...version, createdAt, sharesWith: Object.fromEntries(entries) };
}

export interface Conflict {
  readonly state: ServiceState;
  readonly volume: VolumeName;
}

/** The services that would have to stop before `version` can run. `countsStopped` adds those that a start would bring back. */
export function conflictsOf(version: Version, cluster: Cluster, countsStopped = false): Conflict[] {
  const { catalog } = cluster;
  return otherWritersOf(version.spec, catalog).flatMap((other) => {
    const state = catalog.state(other.spec.name)!;
    const replicas = other.spec.replicas || (countsStopped && state.stoppedFrom) || 0;
    const volume = replicas !== 0 && !state.removing && contested(version, other, catalog);
    return volume && !areKeptApart([version.spec, { ...other.spec, replicas }], cluster)
      ? { state, volume }
      : [];
  });
}

/** Why the replicas of a version that the rollout is leaving must stop now; null if they need not. */
export function handoverReason(
  { state, cluster: { catalog } }: Plan,
  version: Version | undefined,
): string | null {
  const { rollout, stable, target } = state;
  if (!version || version.spec.volumes.length === 0 || !isInProgress(rollout.phase)) return null;
  const destination = hasFailed(rollout.phase) ? stable : target;
  if (destination?.version === version.version && destination.replicas !== 0) return null;
  for (const peer of rollout.peers.flatMap((name) => catalog.state(name) ?? [])) {
    const goal = catalog.goalVersion(peer);
    const volume = goal?.spec.replicas !== 0 && contested(version, goal, catalog);
    if (volume) return `${peer.name} takes over ${volumeId(volume)}`;
  }
  return null;
}

/** True while no replica of `version` may be created. */
export function awaitsHandover(plan: Plan, version: Version): boolean {
  const { catalog } = plan.cluster;
  const written = writtenVolumesOf(version.spec);
  if (written.length === 0) return false;
  const users = written.flatMap((name) => plan.volumes.instances(name)).flatMap(({ services }) => services);
  const mayWrite = (service: string): boolean => {
    const state = catalog.state(service);
    if (!state) return catalog.hasStopping(service);
    const units = catalog
      .unitsOf(service)
      .filter(
        ({ name, requirements }) => !requirements.replica!.pullOnly && !state.completed?.includes(name),
      );
    const numbers = units.map(({ requirements }) => requirements.replica!.version);
    const stopping = hasStoppingWriter(service, plan.cluster)
      ? [state.stable?.version, state.target.version]
      : [];
    return [...new Set([...numbers, ...stopping])].some((each) =>
      contested(version, catalog.version(service, each), catalog),
    );
  };
  const waits =
    handoverReason(plan, version) !== null ||
    [...new Set([...plan.state.rollout.peers, ...users])].some(mayWrite);
  if (waits) plan.wakeIn(pollMs);
  return waits;
}
