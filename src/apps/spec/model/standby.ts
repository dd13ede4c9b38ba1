/** A project's standby: the name of its record, and which services the setting applies to. See docs/internals/format-volumes.md. */
import { importAdvice } from "./imported-paths.ts";
import { isData, isReplicated, mayHoldData, sharingOf } from "./mounts.ts";
import { isNamedVolume, type ServiceSpec, type VolumeSpec } from "./spec.ts";
import { nameOfMount, type StandbyRecord, volumeId } from "./volumes.ts";

export type StandbySetting = NonNullable<ServiceSpec["standby"]>;

/** Why a project would not fail over by itself. With `needsCommand`, a promotion would bring it back. */
export interface FailoverObstacle {
  readonly problem: string;
  readonly needsCommand: boolean;
}

export interface StandbyPromise {
  /** Every POST, PUT, PATCH and DELETE that a synchronous route has answered is on both hosts. */
  readonly hasAnsweredWrites: boolean;
  /** The ways past the gate, besides those that every project has, and the data outside the pool. */
  readonly notCovered: readonly string[];
  /** Why an automatic failover would wait for the agent TTL. Null if it would take seconds. */
  readonly slowBecause: string | null;
}

/** A host offers this feature if it has the programs for a pool. */
export const poolFeature = "btrfs";

/** How long the removal of a host waits until its projects have moved to their standbys. */
export const handoverMs = 120_000;

const ownerPrefix = "argosy-standby.";

/** The record is part of the volume record of this owner, which no service can be called. */
export function standbyOwner(project: string): string {
  return ownerPrefix + project;
}

export function projectOfStandbyOwner(owner: string): string | null {
  return owner.startsWith(ownerPrefix) ? owner.slice(ownerPrefix.length) : null;
}

/** Whether the replicas run on the standby's lease, and not behind the fence. See apps/data/volumes/standby/FAILOVER.md. */
export function isLeased(setting: StandbySetting | undefined): boolean {
  return setting?.failover === "automatic" && setting.replication !== undefined;
}

/** The record of a pool that has no copy yet. */
export function firstStandbyRecord(
  setting: StandbySetting,
  primary: string,
  subvolume: number,
): StandbyRecord {
  return {
    primary,
    subvolume,
    standby: null,
    former: [],
    sizeBytes: setting.sizeBytes,
    mode: setting.failover,
    ...(setting.replication && { replication: setting.replication }),
    state: "missing",
    problem: null,
    lowSpace: [],
    failover: null,
  };
}

/** Gives `setting` to those of a file's specs that keep data on one host. A database that replicates itself stays outside, with its readers. */
export function withStandby(
  specs: readonly ServiceSpec[],
  setting: StandbySetting | undefined,
): ServiceSpec[] {
  const idsOf = ({ name, volumes }: ServiceSpec): string[] =>
    volumes.map((mount) => volumeId(nameOfMount(name, mount)));
  const replicated = new Set(specs.filter(isReplicated).flatMap(idsOf));
  return specs.map(({ standby: _standby, ...spec }) => {
    const applies =
      spec.replicas !== "all" &&
      spec.volumes.some((mount) => isData(spec, mount)) &&
      !idsOf(spec).some((id) => replicated.has(id));
    return setting && applies ? { ...spec, standby: setting } : spec;
  });
}

/** The field that rules out the spec's standby, and why. */
export function standbyProblem(
  spec: ServiceSpec,
  file: readonly ServiceSpec[],
): readonly [field: "standby" | `volumes.${number}`, problem: string] | null {
  if (!spec.standby) return null;
  if (isReplicated(spec) || spec.replicas === "all")
    return ["standby", "Standby cannot be used with Primary=, ReplicaSet= or Replicas=all"];
  const isDataPath = (each: ServiceSpec, mount: VolumeSpec): boolean =>
    !isNamedVolume(mount) && (isData(each, mount) || (!mount.readOnly && mayHoldData(each, mount)));
  const path = spec.volumes.findIndex((mount) => isDataPath(spec, mount));
  if (path >= 0) {
    const paths = file.flatMap((each) =>
      each.standby ? each.volumes.filter((mount) => isDataPath(each, mount)) : [],
    );
    const advice = importAdvice(
      paths.map(({ source }) => source),
      file,
    );
    return [`volumes.${path}`, `Standby cannot copy the host path ${spec.volumes[path]!.source}; ${advice}`];
  }
  const own = spec.volumes.findIndex((mount) => isNamedVolume(mount) && sharingOf(mount) !== "shared");
  if (own < 0 || spec.replicas <= 1) return null;
  return [
    `volumes.${own}`,
    `Standby keeps all replicas on one host, where only one can use the volume ${spec.volumes[own]!.source}; run one replica, give the volume Sharing: shared, or set ReplicaSet if the replicas copy it themselves`,
  ];
}

/** A copy that was further behind when its primary was lost needs a command. */
export const staleCopyMs = 60_000;
