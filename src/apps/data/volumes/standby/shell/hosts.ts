/** Asks hosts whether they can hold a project's pool. */
import { AgentError, unlessAgentError } from "../../../../../base/errors.ts";
import { formats } from "../../../../../base/format.ts";
import { binarySizeText } from "../../../../../base/size-text.ts";
import { sleep } from "../../../../../base/sleep.ts";
import { hostsWritingTo, importsIntoPool } from "../../../../deploy/services/core/slots/imported-paths.ts";
import { invalid } from "../../../../rollout/controller/core/guards.ts";
import { type Cluster, hostName } from "../../../../rollout/controller/core/observe.ts";
import { fits, Placement } from "../../../../rollout/controller/core/slots/placement.ts";
import { settingOf } from "../../../../rollout/controller/core/standby/standby.ts";
import { VolumeRecords } from "../../../../rollout/controller/core/volume-records.ts";
import { dataMountsOf } from "../../../../spec/model/mounts.ts";
import { projectOf } from "../../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../../spec/model/spec.ts";
import { isSameName, nameOfMount, type StandbyRecord, type Volume } from "../../../../spec/model/volumes.ts";
import { isLive, obstacleOn, poolObstacleOn } from "../../core/groups.ts";
import type { VolumeLeader } from "../../shell/leader.ts";
import { survey } from "../../shell/maintenance.ts";
import { poolObstacle } from "../core/plan.ts";

const inspectMs = 4000;
const measureMs = 5000;
const measurePathMs = 10_000;
/** A move stops when less than this share of the pool is free (host/disk-reserve.ts). */
const usableShare = 0.8;

interface Candidate {
  readonly machine: string;
  readonly obstacle: string | null;
}

interface Import {
  readonly machine: string;
  readonly path: string;
  readonly bytes: number;
}

/** The message of an operating error. Throws any other. */
export function problemOf(error: unknown): string {
  if (error instanceof AgentError) return error.message;
  throw error;
}

/** The first `count` candidates that can have a pool of this size, and what rules out the others. */
export async function suitableHosts(
  project: string,
  candidates: readonly Candidate[],
  { count, sizeBytes }: { readonly count: number; readonly sizeBytes: number },
  leader: VolumeLeader,
): Promise<{ machines: string[]; obstacles: string }> {
  const [machines, obstacles] = [[] as string[], [] as string[]];
  for (const { machine, obstacle: known } of candidates) {
    if (machines.length === count) break;
    const obstacle =
      known ??
      (await leader
        .briefly(machine, inspectMs, (signal) =>
          leader.modules.hosts.pool(machine, "pool-inspect", { project }, signal),
        )
        .then((report) => poolObstacle(report, sizeBytes), problemOf));
    if (obstacle === null) machines.push(machine);
    else obstacles.push(`${hostName(machine, leader.cluster)}: ${obstacle}`);
  }
  return { machines, obstacles: obstacles.slice(0, 4).join("; ") || "no other host is up" };
}

/** For a deploy that adds a standby, enlarges it, or imports host paths into it. Rejects with ServiceError. */
export async function assertHostsSuffice(specs: readonly ServiceSpec[], leader: VolumeLeader): Promise<void> {
  const own = specs.filter(({ standby }) => standby);
  if (!own[0]) return;
  const { cluster } = leader;
  const project = projectOf(own[0].name);
  const record = cluster.catalog.standby(project);
  const isInUse = cluster.catalog.volumesIn(project).some(({ subvolume }) => subvolume);
  const { sizeBytes } = settingOf(own)!;
  if (isInUse) assertSecondHostFits(own, record!, cluster);
  if (!isInUse || sizeBytes > record!.sizeBytes) await assertSpaceOnHosts(own, isInUse, leader);
  const imports = await measureImports(own, leader);
  if (isInUse && imports.length === 0) return;
  const importedBytes = imports.reduce((sum, { bytes }) => sum + bytes, 0);
  const dataBytes = importedBytes + (await measure(own, leader));
  const poolBytes = Math.max(sizeBytes, record?.sizeBytes ?? 0);
  if (dataBytes > poolBytes * usableShare)
    throw invalid(
      own[0],
      "standby",
      `the volumes${imports.length > 0 ? " and imported paths" : ""} hold ${binarySizeText(dataBytes)}, which does not fit into Standby: ${binarySizeText(poolBytes)}; choose about twice their size`,
    );
  // The first import makes its host the primary.
  const first = record ? undefined : imports[0];
  if (!first || !importsIntoPool(first.machine, cluster)) return;
  const candidates = [{ machine: first.machine, obstacle: null }];
  const { machines, obstacles } = await suitableHosts(project, candidates, { count: 1, sizeBytes }, leader);
  if (machines.length === 0)
    throw invalid(
      own[0],
      "standby",
      `the host of ${first.path} cannot hold the pool (${obstacles}); nothing was changed`,
    );
}

/** The host paths that the deploy would copy. One that cannot be measured in time is left out: its copy stops before the pool is full. */
async function measureImports(specs: readonly ServiceSpec[], leader: VolumeLeader): Promise<Import[]> {
  const { cluster, modules } = leader;
  if (cluster.catalog.registry.format < formats.keptData) return [];
  const placement = new Placement(cluster, new VolumeRecords(cluster.catalog));
  const searches = new Map<string, readonly string[]>();
  for (const spec of specs)
    for (const mount of spec.volumes) {
      if (!mount.importFrom) continue;
      const name = nameOfMount(spec.name, mount);
      const inUse = hostsWritingTo({ ...name, name: mount.importFrom }, placement);
      if (inUse.length === 0 && placement.records.inSlot(1, name)?.hasData) continue;
      const hosts = new Set(inUse.length > 0 ? inUse : cluster.table.machines.keys());
      searches.set(
        mount.importFrom,
        [...hosts].filter((id) => isLive(id, cluster) && fits(spec, id, cluster) !== false),
      );
    }
  const measureOn = async (machine: string, path: string): Promise<Import[]> => {
    const bytes = await unlessAgentError(
      leader.briefly(machine, measurePathMs, (signal) => modules.hosts.measurePath(machine, path, signal)),
    );
    return typeof bytes === "number" ? [{ machine, path, bytes }] : [];
  };
  const found = await Promise.all(
    [...searches].flatMap(([path, hosts]) => hosts.map((id) => measureOn(id, path))),
  );
  // The plan refuses a path that several hosts have.
  return [...new Map(found.flat().map((each) => [each.path, each])).values()];
}

async function assertSpaceOnHosts(
  own: readonly ServiceSpec[],
  isInUse: boolean,
  leader: VolumeLeader,
): Promise<void> {
  const { cluster } = leader;
  const project = projectOf(own[0]!.name);
  const record = cluster.catalog.standby(project);
  const { sizeBytes } = settingOf(own)!;
  const hosts = isInUse
    ? // One that is down grows its pool when it returns.
      [record!.primary, record!.standby ?? []].flat().filter((machine) => isLive(machine, cluster))
    : [...cluster.table.machines.keys()];
  const candidates = hosts.map((machine) => {
    const excluded = own.find((spec) => fits(spec, machine, cluster) === false);
    const obstacle = isInUse
      ? null
      : (obstacleOn(machine, [], cluster, []) ??
        poolObstacleOn(machine, cluster) ??
        (excluded ? `does not meet the placement constraints of ${excluded.name}` : null));
    return { machine, obstacle };
  });
  const count = isInUse ? hosts.length : 2;
  const { machines, obstacles } = await suitableHosts(project, candidates, { count, sizeBytes }, leader);
  const size = binarySizeText(sizeBytes);
  if (machines.length < count)
    throw invalid(
      own[0]!,
      "standby",
      `Standby needs ${size} on ${isInUse ? "its" : "two"} hosts, and ${machines.length} of them can provide that (${obstacles}); nothing was changed`,
    );
}

/** The leader drops a standby that the placement constraints exclude, so another host must be able to take the role. */
function assertSecondHostFits(
  specs: readonly ServiceSpec[],
  { primary, standby }: StandbyRecord,
  cluster: Cluster,
): void {
  const excludes = (machine: string): ServiceSpec | undefined =>
    specs.find((spec) => fits(spec, machine, cluster) === false);
  const spec = standby === null ? undefined : excludes(standby);
  const isSuitable = (machine: string): boolean =>
    machine !== primary && !excludes(machine) && poolObstacleOn(machine, cluster) === null;
  if (!spec || [...cluster.table.machines.keys()].some(isSuitable)) return;
  throw invalid(
    spec,
    "standby",
    `the placement constraints of ${spec.name} leave no host for the standby; allow a second host, or deploy with Standby: off`,
  );
}

/** Volumes that cannot be measured in time count with their last known size. */
async function measure(specs: readonly ServiceSpec[], leader: VolumeLeader): Promise<number> {
  const mounts = specs.flatMap(dataMountsOf);
  const volumes = (): Volume[] =>
    leader.cluster.catalog
      .allVolumes()
      .filter((each) => each.slot === 1 && mounts.some((mount) => isSameName(mount, each)));
  const surveys = async (): Promise<void> => {
    for (const { machine, owner } of volumes())
      if (isLive(machine, leader.cluster)) await survey(leader, machine, owner);
  };
  await Promise.race([surveys(), sleep(leader.modules.clock, measureMs)]);
  return volumes().reduce((sum, { sizeBytes }) => sum + (sizeBytes ?? 0), 0);
}
