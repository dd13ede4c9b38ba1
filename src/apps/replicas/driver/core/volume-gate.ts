/** Whether a replica may launch now, as far as its volumes are concerned: one writer, and never on the wrong directory. */
import { jsonOrNull } from "../../../../base/json.ts";
import type { Registry } from "../../../../units/core/registry.ts";
import { replicaNeedsOf } from "../../../../units/core/replica.ts";
import {
  contestedVolume,
  failsOver,
  isReplicated,
  mayHoldData,
  type Writer,
} from "../../../spec/model/mounts.ts";
import { isNamedVolume, type VolumeSpec } from "../../../spec/model/spec.ts";
import { standbyOwner } from "../../../spec/model/standby.ts";
import {
  isOwnerRecord,
  isSameName,
  mountVerdict,
  nameOfMount,
  overlaps,
  type StandbyRecord,
  type Volume,
  type VolumeName,
  volumeId,
  volumeKeyPrefix,
} from "../../../spec/model/volumes.ts";
import type { ReplicaUnit } from "./unit.ts";

type Unit = Pick<ReplicaUnit, "name" | "options" | "settings">;

/** This host's view of the cluster. */
export interface ClusterView {
  readonly machine: string;
  readonly registry: Pick<Registry, "revision" | "records" | "units">;
  /** True if the service wants at most one replica, and this version of it does not declare the host path as shared. */
  readonly isSoleWriter: (service: string, version: number, path: string) => boolean;
}

export type GateVerdict =
  | { readonly type: "wait"; readonly problem: string }
  /** The record of each of the unit's mounts on this machine, if it has one. */
  | { readonly type: "launch"; readonly volumes: readonly (Volume | null)[] };

/** The volumes of an owner, or why they are unknown. */
export function recordsOf(
  { revision, records }: ClusterView["registry"],
  owner: string,
): readonly Volume[] | string {
  if (revision === 0) return `waiting for the store, which has the records of the volumes of ${owner}`;
  const stored = records.get(volumeKeyPrefix + owner);
  if (!stored) return [];
  const record: unknown = jsonOrNull(stored.value);
  if (isOwnerRecord(record)) return record.volumes;
  return `cannot read the record of the volumes of ${owner}; if a later release wrote it, upgrade this host`;
}

export function isPooledOn({ registry, machine }: ClusterView, name: VolumeName): boolean {
  const volumes = recordsOf(registry, name.owner);
  return (
    typeof volumes !== "string" &&
    volumes.some((each) => each.subvolume && each.machine === machine && isSameName(each, name))
  );
}

export function standbyIn({ records }: ClusterView["registry"], project: string): StandbyRecord | undefined {
  const record: unknown = jsonOrNull(records.get(volumeKeyPrefix + standbyOwner(project))?.value ?? "null");
  return isOwnerRecord(record) ? record.standby : undefined;
}

/** `running` are the other replicas on this host that may have a process. One that waits here is not among them, so there is no deadlock. */
export function gateVerdict(unit: Unit, running: readonly Unit[], cluster: ClusterView): GateVerdict {
  const { service, volumes: mounts } = unit.settings;
  const needs = replicaNeedsOf(unit.options);
  const isExclusive = needs?.exclusive.some((resource) => resource.startsWith("the volume of ")) ?? false;
  const keepsPaths = isExclusive && (needs?.slot ?? 1) === 1;
  const volumes: (Volume | null)[] = [];
  for (const mount of mounts) {
    const name = nameOfMount(service, mount);
    const isData = isNamedVolume(mount) || mount.sharing !== undefined || (keepsPaths && !mount.readOnly);
    // An earlier release did not pin such a replica, so the engine may have moved it away from its directory.
    const mayHaveMoved = !mount.readOnly && cluster.isSoleWriter(service, needs?.version ?? 0, mount.source);
    const records = recordsOf(cluster.registry, name.owner);
    if (typeof records === "string" && (isData || mayHaveMoved)) return { type: "wait", problem: records };
    const known = typeof records === "string" ? [] : records.filter((volume) => isSameName(volume, name));
    const here = known.find(({ machine }) => machine === cluster.machine) ?? null;
    const verdict = mountVerdict(known, name, cluster.machine);
    if (verdict.type === "wait" && (isData || (mayHaveMoved && !here))) return verdict;
    const path = here?.imported && !here.hasData && { ...mount, source: here.imported.path, readOnly: false };
    const writer = path && running.find((other) => usesToo(other, service, path));
    if (writer) return { type: "wait", problem: `waiting for ${writer.name} to stop using ${path.source}` };
    const ofSlot = known.find(({ slot }) => slot === needs?.slot);
    if (verdict.type === "wait" && ofSlot && isMemberData(versionOf(unit, cluster), mount)) return verdict;
    volumes.push(here);
  }
  for (const other of running) {
    const isPredecessor = cluster.registry.units.get(other.name)?.target !== cluster.machine;
    const shared = mounts.find((mount) => usesToo(other, service, mount));
    if (!shared) continue;
    // Several replicas may share a plain host path, and a rollout replaces only one slot at a time.
    const isOwn = (mount: VolumeSpec): boolean =>
      needs?.slot === undefined ||
      isNamedVolume(mount) ||
      mount.sharing !== undefined ||
      cluster.isSoleWriter(service, needs.version, mount.source);
    const isSibling = isExclusive && other.settings.service === service;
    const isReplaced =
      isPredecessor || (isSibling && mounts.some((mount) => usesToo(other, service, mount) && isOwn(mount)));
    const [mine, theirs] = [versionOf(unit, cluster), versionOf(other, cluster)];
    const volume = isReplaced
      ? nameOfMount(service, shared)
      : mine && theirs && contestedVolume(mine, theirs);
    if (!volume) continue;
    const id = volumeId(volume);
    return { type: "wait", problem: `waiting for ${other.name} to stop, because it uses volume ${id}` };
  }
  return { type: "launch", volumes };
}

/** A member's unit does not say that its host path is data, and does not name a host if an earlier release created it. */
function isMemberData(version: Writer | undefined, mount: VolumeSpec): boolean {
  if (!version || mount.readOnly) return false;
  return isReplicated(version.spec) && mayHoldData(version.spec, mount) && !failsOver(version.spec);
}

function versionOf({ options, settings }: Unit, { registry }: ClusterView): Writer | undefined {
  const stored = registry.records.get(`versions/${settings.service}/${replicaNeedsOf(options)?.version}`);
  const version: Writer | null = jsonOrNull(stored?.value);
  return version && Array.isArray(version.spec?.volumes) ? version : undefined;
}

function usesToo({ settings }: Unit, service: string, mount: VolumeSpec): boolean {
  return settings.volumes.some(
    (other) =>
      (isNamedVolume(mount) || !(mount.readOnly || other.readOnly)) &&
      overlaps(nameOfMount(service, mount), nameOfMount(settings.service, other)),
  );
}
