/** What would happen to a project if one host were lost. */

import type { ServerFacts } from "../../../../store/server/core/quorum.ts";
import {
  belongsToHost,
  directoriesOf,
  directoryBackupsIn,
} from "../../../rollout/controller/core/directories.ts";
import { isUp, replicaSetOf } from "../../../rollout/controller/core/members/replica-set.ts";
import {
  type Cluster,
  hostName,
  type Replica,
  replicasOf,
} from "../../../rollout/controller/core/observe.ts";
import type { ServiceState, Version } from "../../../rollout/controller/core/records.ts";
import { latestSpec } from "../../../rollout/controller/core/slots/placement.ts";
import { lossesOf } from "../../../rollout/controller/core/standby/fast-failover.ts";
import { constraintsOf, trialUnit } from "../../../rollout/controller/core/template.ts";
import { quorumObstacleOn } from "../../../rollout/controller/core/views/maintenance.ts";
import { isHostWide } from "../../../spec/model/imported-paths.ts";
import { dataMountsOf, isReplicated, podMountPoint } from "../../../spec/model/mounts.ts";
import { projectOf } from "../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import type { FailoverObstacle } from "../../../spec/model/standby.ts";
import { isHostPath, isSameName, type Volume, volumeId } from "../../../spec/model/volumes.ts";
import type { HostLoss } from "./status.ts";

interface Effect {
  readonly outcome: HostLoss["outcome"];
  readonly loses?: readonly string[];
  readonly advice?: string;
}

/** The cluster, with what its hosts have just said about one project. */
export interface Surveyed extends Cluster {
  readonly failoverObstacle: FailoverObstacle | null;
  /** By service without data: the machines that lack one of its host paths. */
  readonly unfit: ReadonlyMap<string, readonly string[]>;
}

/** From best to worst. */
const outcomes: readonly HostLoss["outcome"][] = ["continues", "restarts", "waits", "stops"];

/** One entry for each host that has a replica or a volume of the project, and for each server that the majority depends on. */
export function hostLossOf(
  states: readonly ServiceState[],
  servers: readonly ServerFacts[],
  cluster: Surveyed,
): HostLoss[] {
  const { catalog, table } = cluster;
  const running = states.flatMap((state) => {
    const version = catalog.goalVersion(state);
    return version && !state.removing ? { state, version, replicas: replicasOf(state.name, cluster) } : [];
  });
  const majorityAdviceOn = (machine: string): string | null => {
    const obstacle = quorumObstacleOn(machine, servers, cluster);
    return obstacle && `${obstacle.advice}, because nothing fails over without a majority of the servers`;
  };
  const vital = [...(table.joined?.ids ?? table.machines.keys())].filter(majorityAdviceOn);
  const directories = running.flatMap(({ state }) => directoriesOf(state, cluster));
  const backups = directoryBackupsIn(catalog);
  const used = running.flatMap(({ version, replicas }) => [
    ...replicas.flatMap(({ machine }) => machine ?? []),
    ...volumesOf(version.spec, cluster).map(({ machine }) => machine),
  ]);
  used.push(...directories.map(({ machine }) => machine));
  const losses = [...new Set([...used, ...(used.length > 0 ? vital : [])])].map((machine): HostLoss => {
    const majorityAdvice = majorityAdviceOn(machine);
    const effects = running.flatMap(({ state, version, replicas }) => {
      const effect = effectOn(state, version, replicas, { machine, majorityAdvice }, cluster);
      return effect ? { ...effect, service: state.name } : [];
    });
    const unique = (texts: readonly string[]): string[] => [...new Set(texts)];
    // The files of a shared path are on no host.
    const own = directories.filter((each) => each.machine === machine && !each.id.endsWith("@shared"));
    const unprotected = unique([
      ...running
        .flatMap(({ version }) => volumesOf(version.spec, cluster))
        .filter((each) => each.machine === machine && isUnprotected(each, cluster))
        .map(volumeId),
      ...own.flatMap(({ id }) => (backups[id]?.lastBackupAt ? [] : id)),
    ]);
    return {
      host: hostName(machine, cluster),
      outcome: outcomes.findLast((each) => effects.some(({ outcome }) => outcome === each)) ?? "continues",
      services: effects.filter(({ outcome }) => outcome !== "continues").map(({ service }) => service),
      loses: unique([
        ...effects.flatMap(({ loses = [] }) => loses),
        ...own.map(({ id }) => lossText(id, backups[id]?.lastBackupAt ?? null)),
      ]),
      advice: unique(effects.flatMap(({ advice }) => advice ?? [])),
      ...(unprotected.length > 0 && { unprotected }),
    };
  });
  return losses.sort((a, b) => a.host.localeCompare(b.host));
}

/** The empty volume of a pod holds no data. */
function isUnprotected(volume: Volume, { catalog }: Cluster): boolean {
  const hasStandby = volume.subvolume && catalog.standby(projectOf(volume.owner))?.standby;
  if (volume.lastBackupAt !== null || hasStandby || (isHostPath(volume) && belongsToHost(volume.name)))
    return false;
  const mounts = [volume.owner, ...volume.services].flatMap(
    (name) => latestSpec(name, catalog)?.volumes ?? [],
  );
  return !mounts.some(({ source, target }) => source === volume.name && target === podMountPoint);
}

function volumesOf(spec: ServiceSpec, { catalog }: Cluster): Volume[] {
  return dataMountsOf(spec).flatMap(
    (mount) =>
      catalog
        .volumes(mount.owner)
        ?.volumes.filter(
          (each) =>
            isSameName(each, mount) &&
            each.slot <= (Number(spec.replicas) || (spec.replicas === "all" ? each.slot : 1)),
        ) ?? [],
  );
}

/** Null if the service does not depend on the host. `majorityAdvice` is present if the majority of the servers does. */
function effectOn(
  state: ServiceState,
  version: Version,
  replicas: readonly Replica[],
  { machine, majorityAdvice }: { readonly machine: string; readonly majorityAdvice: string | null },
  cluster: Surveyed,
): Effect | null {
  const { spec } = version;
  const volumes = volumesOf(spec, cluster).filter((each) => each.machine === machine);
  const own = replicas.filter((each) => each.machine === machine && !each.isCompleted);
  const isServing = spec.mode === "service" && replicas.some(({ isCompleted }) => !isCompleted);
  const { pairing } = cluster.catalog.standby(projectOf(spec.name)) ?? {};
  const isLeased = replicas.every(({ unit }) => unit.requirements.replica!.leased) && pairing?.canFreeze;
  // Such replicas need no leader while the standby grants their lease.
  const keepsLease = isLeased && pairing.standby !== null && pairing.standby !== machine;
  const isFenced =
    (spec.standby?.failover === "automatic" && !keepsLease) || constraintsOf(spec).lost === "stop";
  if (volumes.length + own.length === 0)
    return majorityAdvice && isServing && (isFenced || spec.storeAccess)
      ? { outcome: "stops", advice: majorityAdvice }
      : null;
  const imageData = (state.imageData ?? [])
    .filter((each) => each.machine === machine)
    .flatMap(({ paths }) => paths);
  const effectWithoutVolume = (): Effect =>
    imageData.length > 0 && replicas.length === own.length
      ? {
          outcome: "stops",
          advice: `mount a named volume on ${imageData[0]} of ${spec.name}, or list it in CachePaths=`,
        }
      : effectWithoutData(version, machine, replicas.length > own.length, cluster);
  const effect = isReplicated(spec)
    ? effectOnDatabase(state, machine, volumes, cluster)
    : volumes.length > 0
      ? effectOnData(spec, volumes, replicas.length > own.length, cluster)
      : effectWithoutVolume();
  const needsLeader =
    effect.outcome === "restarts" || (effect.outcome === "continues" && (isFenced || spec.primary));
  return {
    ...effect,
    ...(needsLeader && majorityAdvice && { outcome: "stops", advice: majorityAdvice }),
    ...(!isServing && { outcome: "continues" }),
  };
}

function effectOnDatabase(
  state: ServiceState,
  machine: string,
  volumes: readonly Volume[],
  cluster: Cluster,
): Effect {
  const members = replicaSetOf(state, cluster);
  const others = members.filter((each) => isUp(each) && each.replica?.machine !== machine);
  const hasPrimary = cluster.catalog.goalVersion(state)?.spec.primary !== undefined;
  if (others.length >= (hasPrimary ? 1 : Math.floor(members.length / 2) + 1))
    return { outcome: "continues", loses: [`any writes that ${state.name} has not replicated yet`] };
  return {
    outcome: "stops",
    loses: others.length > 0 ? [] : volumes.map(sinceBackup),
    advice: `give ${state.name} three healthy members on different hosts`,
  };
}

function effectOnData(
  spec: ServiceSpec,
  volumes: readonly Volume[],
  hasOthers: boolean,
  cluster: Surveyed,
): Effect {
  const project = projectOf(spec.name);
  const record = spec.standby && cluster.catalog.standby(project);
  const obstacle = record?.state === "current" && cluster.failoverObstacle;
  if (obstacle && (!obstacle.needsCommand || spec.standby!.failover === "automatic"))
    return {
      outcome: obstacle.needsCommand ? "waits" : "stops",
      loses: ["the writes that the standby lacks"],
      advice: `wait for the standby, or repair it: ${obstacle.problem}`,
    };
  const losses = lossesOf(project, cluster.catalog);
  if (record?.state === "current")
    return spec.standby!.failover === "automatic"
      ? { outcome: "restarts", loses: losses }
      : {
          outcome: "waits",
          loses: losses,
          advice: "remove Failover: manual, or be ready to run agent volume promote ID",
        };
  const repair = "wait for the standby, or repair it; see agent status";
  const loses = ["the writes that the standby lacks"];
  if (record?.state === "waiting") return { outcome: "waits", loses, advice: "run agent volume promote ID" };
  if (record?.state === "stale") return { outcome: "waits", loses, advice: repair };
  const path = volumes.find(isHostPath);
  const addStandby = `${path ? `replace the host path ${path.name} with a named volume${isHostWide(path.name) ? "" : " or list it in ImportPaths"}, and ` : ""}add x-argosy: { Standby: SIZE } at the top of the Compose file`;
  return {
    outcome: hasOthers ? "continues" : "stops",
    loses: volumes.map(sinceBackup),
    ...(!hasOthers && { advice: spec.standby ? repair : addStandby }),
  };
}

function effectWithoutData(version: Version, machine: string, hasOthers: boolean, cluster: Surveyed): Effect {
  const { spec } = version;
  if (hasOthers) return { outcome: "continues" };
  if ((constraintsOf(spec).lost ?? cluster.catalog.registry.defaultLost) === "wait")
    return { outcome: "stops", advice: `remove Lost=wait from ${spec.name}` };
  const [trial] = cluster.engine.tryPlacing({ units: [trialUnit(version, 0)], withVerdicts: true });
  const hasImage = (id: string): boolean => version.builds?.some(({ ids }) => Object.hasOwn(ids, id)) ?? true;
  const hosts = trial!.verdicts.filter(
    ({ id, obstacle }) => id !== machine && obstacle === null && hasImage(id),
  );
  const isFit = hosts.some(({ id }) => !cluster.unfit.get(spec.name)?.includes(id));
  if (hosts.length > 0 && !isFit)
    return { outcome: "stops", advice: `copy the host paths of ${spec.name} to another host` };
  return spec.replicas !== "all" && isFit
    ? { outcome: "restarts" }
    : {
        outcome: "stops",
        advice: `add a host that can run ${spec.name}; see agent service explain ${spec.name}`,
      };
}

function sinceBackup(volume: Volume): string {
  return lossText(volumeId(volume), volume.lastBackupAt);
}

function lossText(id: string, lastBackupAt: number | null): string {
  return lastBackupAt === null
    ? `all of ${id}, which has no backup`
    : `${id} since its backup of ${new Date(lastBackupAt).toISOString().slice(0, 16)}Z`;
}
