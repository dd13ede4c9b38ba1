/** What the store holds of a service. See docs/internals/format-services.md. */

import type { RecordKey } from "../../../../cluster/records/core/record.ts";
import { recordsPrefix } from "../../../../units/core/registry.ts";
import type { Restrictions } from "../../../spec/model/grant.ts";
import type { Build, ImagePin } from "../../../spec/model/image.ts";
import { isSlotDataList, type SlotData } from "../../../spec/model/image-data.ts";
import { membershipPrefix } from "../../../spec/model/membership.ts";
import type { Writer } from "../../../spec/model/mounts.ts";
import { isRouteWatch, type RouteWatch } from "../../../spec/model/route-watch.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import { volumeKeyPrefix } from "../../../spec/model/volumes.ts";
import type { JobRun, RolloutPhase, RolloutView } from "./views/views.ts";

/** Both have the same fields. A controller leaves a state of another format alone. */
const recordFormats = [1, 2] as const;

export const recordKeys = {
  state: (service: string): string => `state/${service}`,
  version: (service: string, version: number): string => `versions/${service}/${version}`,
  endpoints: (service: string): string => `endpoints/${service}`,
  membership: (service: string): string => membershipPrefix + service,
  /** Holds the name of the service that has this virtual IP. */
  address: (address: string): string => `addresses/${address}`,
  removed: (service: string): RecordKey<Remains> => `removed/${service}`,
  volumes: (owner: string): string => volumeKeyPrefix + owner,
};

/** The rest of each key that has this prefix. */
export function namesUnder(prefix: string, keys: Iterable<string>): string[] {
  return [...keys].flatMap((key) => (key.startsWith(prefix) ? key.slice(prefix.length) : []));
}

export function storeKey(recordKey: string): string {
  return recordsPrefix + recordKey;
}

/** Never changes once it is written, except that a version without `image` may get one. */
export interface Version extends Writer {
  readonly version: number;
  readonly createdAt: number;
  /** A copy with the current secrets has the `createdAt` of its original. The history shows this time instead. */
  readonly copiedAt?: number;
  readonly cause: string;
  /** The user whose command created it. Only clusters created by `agent init` record it. */
  readonly deployedBy?: string;
  /** A deployer has deployed the service, so hosts do not trust its image. Later versions with new units inherit this, because they may keep the image. */
  readonly confined?: true;
  /** From the grant of the deployer that deployed the service last. Other commands keep them. */
  readonly restrictions?: Restrictions;
  readonly spec: ServiceSpec;
  /** The private values, encrypted. `spec` then has placeholders for them (sealed-values.ts). */
  readonly sealedValues?: string;
  /** `spec.network` with the cluster's default applied. */
  readonly network: "overlay" | "host";
  readonly secretVersions: Readonly<Record<string, number>>;
  /**
   * Enables the image's HEALTHCHECK, exact limits and `Uses=`. Each could stop a service that was deployed without them, so its units
   * stay as they are until a deploy, which can roll back.
   */
  readonly runtime?: 2;
  /** The file sets the start period, although to the default value. */
  readonly keepsStartPeriod?: true;
  readonly image?: ImagePin | undefined;
  /** Used without `image`. A host whose architecture has none runs what its podman has under the name. */
  readonly builds?: readonly Build[];
  /** The operator wants the hosts' own images, so the version never gets `image`. */
  readonly pull?: "never";
  /** An earlier version that differs only in its routes. Both use its units, so a change of routes restarts nothing. */
  readonly unitsOf?: number;
  /** The ports of its routes that its replicas must accept connections on (spec/model/route-check.ts). */
  readonly checkedPorts?: readonly number[];
  /** From this version on, the ports that an earlier release has published obey the hosts' firewalls (host-firewalls.ts). */
  readonly closesPorts?: true;
  /** The version that was deployed when this one was created. Absent in old records. */
  readonly replaces?: number | undefined;
  /**
   * The targets of the mounts that stand for a VOLUME of the image, and that the file does not have
   * (apps/deploy/services/core/slots/image-volumes.ts).
   */
  readonly imageVolumes?: readonly string[] | undefined;
}

/** The version that the units of this version name. */
export function unitVersionOf({ unitsOf, version }: Version): number {
  return unitsOf ?? version;
}

export interface Target {
  readonly version: number;
  readonly replicas: ServiceSpec["replicas"];
}

export interface Rollout extends Omit<RolloutView, "version"> {
  /** The same for all services of one deploy. */
  readonly id: string;
  /** The other services that this deploy changes. */
  readonly peers: readonly string[];
  /** One service of the deploy has it (route-watch.ts). Without it, routes are not watched. */
  readonly watch?: RouteWatch | undefined;
  /** The old replicas failed their visitors' requests too, so those say nothing about the new version. */
  readonly failedAlike?: true;
  /** The members of the replica set that were down when the rollout was forced, such as `db/2`. */
  readonly skipped?: readonly string[] | undefined;
  /** The service was serving before, so the rollout succeeds only with a primary. A new database may need setting up first. */
  readonly needsPrimary?: true;
  /** The old replica took its whole grace period, of this length, to stop. */
  readonly slowStopMs?: number;
  /** Replaces the `stoppedFrom` of a stopped service when the rollout succeeds. With 0, a start leaves the service out. */
  readonly stoppedFrom?: Target["replicas"];
}

/** The files that last deployed a service. The fields are those of `Application`. */
export interface Provenance {
  /** The same for the services of one Compose application. */
  readonly id?: string;
  readonly name?: string;
  readonly source: string;
  /** The paths from which the same application was deployed before, newest first. */
  readonly earlierSources?: readonly string[];
  readonly directory: string;
  readonly path?: string;
  readonly services: readonly string[];
  /** The volumes and host paths whose sharing the files state. A stored mount also has the sharing that the leader has chosen. */
  readonly statedSharing?: readonly string[];
  /** The project has been deployed with -p, so a deploy of its file that lacks -p is probably a mistake. */
  readonly isolates?: boolean;
}

export function hasSource(provenance: Provenance | undefined, source: string | undefined): boolean {
  return Boolean(source && (provenance?.source === source || provenance?.earlierSources?.includes(source)));
}

export interface ServiceState {
  /** A secret that was updated during a rollout. The leader rolls its value out afterwards. */
  readonly pendingSecret?: string | undefined;
  readonly format: (typeof recordFormats)[number];
  readonly name: string;
  /** What the last successful rollout deployed, and the version before that. */
  readonly stable: Target | null;
  readonly previous: number | null;
  /** The ID of the rollout that made that version the stable one. Absent in old records. */
  readonly changedBy?: string;
  /** The restore of `service` that keeps this one stopped, because the data may be incomplete. It ends when this one gets replicas. */
  readonly stoppedBy?: { readonly service: string; readonly operation: number } | undefined;
  /** The number of replicas before `agent project stop`. */
  readonly stoppedFrom?: Target["replicas"] | undefined;
  /** What the latest rollout deploys, or tried to. */
  readonly target: Target;
  readonly rollout: Rollout;
  /** The versions that are kept, oldest first, and those of them whose rollout failed. */
  readonly versions: readonly number[];
  readonly failed: readonly number[];
  readonly nextSerial: number;
  /** The slots of old units that name none, or a wrong one. Their text cannot change without a restart. */
  readonly slots?: Readonly<Record<string, number>> | undefined;
  /** The one-shot replicas that have done their work. They keep their slots, and are not launched again. */
  readonly completed?: readonly string[] | undefined;
  /** The slots whose member a drain has stopped, each with its machine. */
  readonly drained?: Readonly<Record<number, string>> | undefined;
  /** The slot that last had the primary, if the service has data. */
  readonly primarySlot?: number | undefined;
  /** The slots with data in a VOLUME of their image (slots/image-data.ts). */
  readonly imageData?: readonly SlotData[] | undefined;
  /** For each slot that has written to a host path, the machine on which it last ran. */
  readonly pathHosts?: Readonly<Record<number, string>> | undefined;
  /** The machine that each replica stays on because of such a path, if that is no volume (slots/plain-paths.ts). */
  readonly pathUnits?: Readonly<Record<string, string>> | undefined;
  /** Replicas that a rebalance is replacing. */
  readonly evicted: readonly string[];
  /** The automatic move in progress (rebalance.ts). Its original is also in `evicted`. */
  readonly autoMove?: { readonly original: string; readonly replacement: string } | undefined;
  /** How many automatic moves have failed in a row, and the machines on which any did, most recent first. */
  readonly failedMoves?: { readonly count: number; readonly machines: readonly string[] } | undefined;
  /** Replicas that get no new connections and are about to be removed. */
  readonly withdrawn: readonly string[];
  /** Unhealthy replicas moved since all were last healthy; the exponent of the backoff. */
  readonly moves: number;
  /** The machine that the last of them was on. */
  readonly avoid: string | null;
  /** Those of the earlier ones, most recent first. */
  readonly avoidEarlier?: readonly string[] | undefined;
  /** By replica, checksums of the problems that are already in the events (problem-events.ts). */
  readonly recorded?: Readonly<Record<string, readonly number[]>> | undefined;
  /** No tick up to this time may start. */
  readonly lastTick: number;
  /** Newest first. */
  readonly runs: readonly JobRun[];
  /** The rollout whose run of an unscheduled job has been started. */
  readonly ranFor: string | null;
  /** The rollout whose image the hosts have fetched. */
  readonly pulledFor: string | null;
  readonly removing: boolean;
  /** A replica has been stable and has not completed, so its successors fail if they exit, in spite of `mayComplete`. */
  readonly keepsRunning?: boolean;
  /** Its last stable replica had no port that anything could connect to (background.ts). */
  readonly listensNowhere?: true | undefined;
  readonly provenance?: Provenance | undefined;
  /** Its bare names stay within its project. Absent in the default project, and in old records until the next deploy. */
  readonly hasOwnNames?: true;
}

/** Host names, and ports such as `8080/tcp`. */
export type Claims = Readonly<Record<"hosts" | "ports", readonly string[]>>;

/** How long the remains of a service are kept: after its removal, and after its project's data was deleted. */
export const keptMs = { removed: 7 * 86_400_000, deleted: 10 * 60_000 } as const;

/** What outlives a removed service: a new one of that name reuses no replica's name. */
export interface Remains extends Pick<ServiceState, "nextSerial" | "provenance" | "pathHosts"> {
  /** The machines that may have volumes of which there is no record, in the order of their slots (slots/unrecorded.ts). */
  readonly homes: readonly string[];
  readonly removedAt?: number;
  /** When `agent project remove --volumes` deleted its data. */
  readonly deletedAt?: number;
  readonly claims?: Claims | undefined;
  /** The pushed tags that `--build` has named after it. */
  readonly builtTags?: readonly string[];
}

/** The version with the present number of replicas, on which it depends whether a host path is its data. */
export function withReplicas(version: Version, replicas: Target["replicas"]): Version {
  return replicas === version.spec.replicas ? version : { ...version, spec: { ...version.spec, replicas } };
}

/** What should run now. */
export function goalOf({ rollout: { phase }, stable, target, removing }: ServiceState): Target | null {
  if (removing) return null;
  return phase === "waiting" || hasFailed(phase) ? stable : target;
}

export function hasFailed(phase: RolloutPhase): boolean {
  return phase === "rolling-back" || phase === "rolled-back";
}

export function isInProgress(phase: RolloutPhase): boolean {
  return phase !== "deployed" && phase !== "rolled-back" && phase !== "paused";
}

/** `failed` if the latest rollout ends now without success. */
export function withTargetFailed({ failed, target, stable }: ServiceState): readonly number[] {
  return target.version === stable?.version || failed.includes(target.version)
    ? failed
    : [...failed, target.version];
}

/** The versions that run, or would after a rollback. */
export function versionsInUse({ stable, target, rollout }: ServiceState): number[] {
  return [...(stable ? [stable.version] : []), ...(rollout.phase === "rolled-back" ? [] : [target.version])];
}

/** A record that was edited by hand, or has another format, is ignored. It must not stop every leader in turn. */
export function isState(value: unknown, name: string): boolean {
  const state = value as Partial<ServiceState> | null | undefined;
  if (!state || !recordFormats.some((format) => format === state.format)) return false;
  if (state.name !== name || state.stable === undefined || !state.target) return false;
  if (!isSlotDataList(state.imageData ?? [])) return false;
  if (state.rollout?.watch && !isRouteWatch(state.rollout.watch)) return false;
  const lists = [
    state.rollout?.peers,
    state.versions,
    state.failed,
    state.evicted,
    state.withdrawn,
    state.runs,
    state.provenance ? state.provenance.services : [],
    state.avoidEarlier ?? [],
    state.completed ?? [],
    state.rollout?.skipped ?? [],
    state.failedMoves ? state.failedMoves.machines : [],
    ...Object.values(state.recorded ?? {}),
  ];
  if (!lists.every(Array.isArray) || !state.runs!.every(Boolean)) return false;
  return [state.nextSerial, state.moves, state.lastTick].every(Number.isFinite);
}

export function isVersion(value: unknown): boolean {
  const { spec, secretVersions } = (value ?? {}) as Partial<Version>;
  if (!spec?.rollout || !secretVersions) return false;
  return [spec.unit, spec.volumes, spec.publish, spec.secrets, spec.dependsOn].every(Array.isArray);
}

/** Without those of a failed version that a later deploy has withdrawn. */
export function relevantRuns({ runs, rollout, failed }: ServiceState): ServiceState["runs"] {
  return rollout.phase === "deployed" ? runs.filter(({ version }) => !failed.includes(version)) : runs;
}
