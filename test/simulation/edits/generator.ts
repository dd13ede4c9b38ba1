/** Draws a user's next step from the file that was last deployed, and from the lists that the cluster shows. */
import { isDeepStrictEqual } from "node:util";
import type { SeededRandom } from "../../support/random.ts";
import {
  activePart,
  type Command,
  type ComposeFile,
  type Fault,
  type Interruption,
  imageVolumePath,
  isPath,
  type Mount,
  projectOf,
  type Service,
  sourcesOf,
  withoutService,
} from "./steps.ts";

export interface ListedVolume {
  readonly id: string;
  readonly name: string;
  readonly host: string;
  readonly lastBackupAt: number | null;
  readonly copies: readonly { readonly id: number }[];
}

/** A sequence uses only some of these, so that it uses them often enough to combine them. */
export const allFeatures = [
  "projects",
  "profiles",
  "readers",
  "primaries",
  "image volumes",
  "ports",
  "backups",
  "drains",
  "interruptions",
  "secrets",
] as const;
export type Feature = (typeof allFeatures)[number];

export interface Situation {
  readonly features: readonly Feature[];
  /** Those that have a deploy to undo. */
  readonly updatedProjects: readonly string[];
  readonly stoppedProjects: readonly string[];
  readonly file: ComposeFile | null;
  /** By full name. */
  readonly services: ReadonlyMap<string, Service>;
  /** The services that have an earlier version. */
  readonly updated: readonly string[];
  readonly volumes: readonly ListedVolume[];
  readonly hosts: readonly string[];
  readonly drained: string | null;
}

// The lists are short, so that a name often returns in another role.
const names = ["db", "web", "cron", "postgres", "worker"];
const jobNames = ["migrate", "seed"];
const sources = ["data", "data", "uploads", "uploads", "cache", "/srv/db", "/srv/db", "/srv/files"];
const targets = ["/a", "/b"];
const projects = ["shop", "store", null];
const directories = ["one/app", "two/app", "two/site"];
const profiles = ["debug", "tools", undefined];
const ports = [9000, 9000, 9001, undefined];
const servicesMax = 4;

interface Draft {
  readonly random: SeededRandom;
  readonly file: ComposeFile;
  /** One of the file's services, and one of its mounts. */
  readonly service: Service;
  readonly mount: Mount | undefined;
  readonly replicas: number;
}

/** Each has a weight, and may return an invalid file or none, which is drawn again. */
const edits: Record<string, [number, (draft: Draft) => ComposeFile | undefined]> = {
  update: [2, ({ file, service }) => changed(file, service, { release: service.release + 1 })],
  scale: [3, ({ file, service, replicas }) => changed(file, service, { replicas })],
  addService: [4, ({ file, random }) => withNewService(file, random)],
  removeService: [3, ({ file, service }) => withoutService(file, service.name)],
  renameService: [4, renameService],
  addMount: [3, ({ file, service, random }) => withMount(file, service, newMount(file, random))],
  dropMount: [2, (draft) => withMountChanged(draft, null)],
  changeSource: [1, (draft) => withMountChanged(draft, { source: draft.random.pick(sources) })],
  changeTarget: [1, (draft) => withMountChanged(draft, { target: draft.random.pick(targets) })],
  toggleReadOnly: [1, (draft) => withMountChanged(draft, { readOnly: !draft.mount?.readOnly })],
  renameVolume: [1, renameVolume],
  handOver: [6, handOver],
  swapMounts: [1, swapMounts],
  dependOn: [
    2,
    ({ file, service, random }) => changed(file, service, { dependsOn: [random.pick(file.services).name] }),
  ],
  setSharing: [2, setSharing],
  renameProject: [1, ({ file, random }) => ({ ...file, project: random.pick(projects) })],
  moveFile: [1, ({ file, random }) => ({ ...file, directory: random.pick(directories) })],
};
const weightedEdits = Object.values(edits).flatMap(([weight, edit]) => Array(weight).fill(edit));

const featureEdits: Partial<Record<Feature, (draft: Draft) => ComposeFile | undefined>> = {
  profiles: ({ file, service, random }) => ({
    ...(random.chance(0.5) ? changed(file, service, { profile: random.pick(profiles) }) : file),
    profile: random.pick(profiles),
  }),
  readers: addReader,
  primaries: ({ file, service, replicas, random }) =>
    changed(file, service, { hasPrimary: !service.hasPrimary, ...(random.chance(0.5) && { replicas }) }),
  "image volumes": editImageVolume,
  secrets: ({ file, service }) => changed(file, service, { hasSecret: !service.hasSecret }),
  ports: ({ file, service, random }) => changed(file, service, { port: random.pick(ports) }),
};

/** The image gets a VOLUME. Later it drops it or has a new release, or the file mounts the path or calls it a cache. */
function editImageVolume({ file, service, replicas, random }: Draft): ComposeFile | undefined {
  if (!service.hasImageVolume)
    return changed(file, service, { hasImageVolume: true, mounts: random.pick([service.mounts, []]) });
  if (random.chance(0.3))
    return withMount(file, service, {
      source: random.pick(sources),
      target: imageVolumePath,
      readOnly: false,
    });
  return changed(
    file,
    service,
    random.pick([
      { hasImageVolume: false },
      { hasCache: !service.hasCache },
      { release: service.release + 1 },
      { replicas },
    ]),
  );
}

/** Like an exporter or a backup tool, it reads up to two of the file's volumes. */
function addReader({ file, random }: Draft): ComposeFile {
  const mounts = sourcesOf(file.services)
    .slice(0, targets.length)
    .map((source, index) => ({ source, target: targets[index]!, readOnly: true }));
  const reader = {
    name: random.pick(names),
    isJob: false,
    replicas: 1,
    mounts,
    dependsOn: [],
    release: 1,
    isBroken: false,
  };
  return { ...file, services: [...file.services, reader] };
}

function changed(file: ComposeFile, { name }: Service, change: Partial<Service>): ComposeFile {
  return {
    ...file,
    services: file.services.map((each) => (each.name === name ? { ...each, ...change } : each)),
  };
}

function newMount(file: ComposeFile, random: SeededRandom): Mount {
  const used = sourcesOf(file.services);
  const source = random.pick(used.length > 0 && random.chance(0.5) ? used : sources);
  return { source, target: random.pick(targets), readOnly: used.includes(source) && random.chance(0.3) };
}

function withMount(file: ComposeFile, service: Service, mount: Mount): ComposeFile {
  return changed(file, service, { mounts: [...service.mounts, mount] });
}

function withMountChanged(
  { file, service, mount }: Draft,
  change: Partial<Mount> | null,
): ComposeFile | undefined {
  const mounts = service.mounts.flatMap((each) =>
    each !== mount ? each : change ? { ...each, ...change } : [],
  );
  return mount && changed(file, service, { mounts });
}

function withNewService(file: ComposeFile, random: SeededRandom): ComposeFile {
  const isFirst = file.services.length === 0;
  const isJob = !isFirst && random.chance(0.3);
  const service = {
    name: random.pick(isJob ? jobNames : names),
    isJob,
    replicas: !isJob && random.chance(0.15) ? 2 : 1,
    mounts: isFirst || random.chance(0.8) ? [newMount(file, random)] : [],
    dependsOn: !isFirst && random.chance(0.2) ? [random.pick(file.services).name] : [],
    release: 1,
    isBroken: false,
  };
  return { ...file, services: file.services.toSpliced(random.below(file.services.length + 1), 0, service) };
}

function renameService({ file, service, random }: Draft): ComposeFile {
  const name = random.pick(service.isJob ? jobNames : names);
  const renamed = (old: string): string => (old === service.name ? name : old);
  const services = file.services.map((each) => ({
    ...each,
    name: renamed(each.name),
    dependsOn: each.dependsOn.map(renamed),
  }));
  return { ...file, services };
}

function renameVolume({ file, mount, random }: Draft): ComposeFile {
  const source = random.pick(sources);
  const renamed = (each: Mount): Mount => (each.source === mount?.source ? { ...each, source } : each);
  return { ...file, services: file.services.map((each) => ({ ...each, mounts: each.mounts.map(renamed) })) };
}

function handOver(draft: Draft): ComposeFile | undefined {
  const file = withMountChanged(draft, null);
  return file && withMount(file, draft.random.pick(draft.file.services), draft.mount!);
}

function swapMounts({ file, service, random }: Draft): ComposeFile {
  const other = random.pick(file.services);
  return changed(changed(file, service, { mounts: other.mounts }), other, { mounts: service.mounts });
}

function setSharing({ file, mount, random }: Draft): ComposeFile | undefined {
  if (!mount) return undefined;
  const { [mount.source]: _before, ...others } = file.sharing;
  const kind = random.pick(["shared", "shared", "per-replica", null] as const);
  return { ...file, sharing: kind ? { ...others, [mount.source]: kind } : others };
}

function isValid(file: ComposeFile): boolean {
  const { services } = file;
  const areDistinct = (texts: string[]): boolean => new Set(texts).size === texts.length;
  const hasCycle = ({ dependsOn }: Service, depth: number): boolean =>
    depth > services.length ||
    services.some((each) => dependsOn.includes(each.name) && hasCycle(each, depth + 1));
  const isValidService = (service: Service): boolean =>
    areDistinct(service.mounts.flatMap(({ source, target }) => [source, target])) &&
    (!service.isJob ||
      (service.replicas === 1 && !service.hasPrimary && !service.port && !service.hasImageVolume)) &&
    services.every(
      ({ name, profile }) => !profile || profile === service.profile || !service.dependsOn.includes(name),
    ) &&
    !hasCycle(service, 0);
  return (
    activePart(file).services.length > 0 &&
    areDistinct(services.flatMap(({ port }) => (port ? `${port}` : []))) &&
    services.length <= servicesMax &&
    areDistinct(services.map(({ name }) => name)) &&
    services.every(isValidService)
  );
}

/** One host stays free for a drain. */
function replicaCount({ hosts }: Situation, random: SeededRandom): number {
  return Math.min(hosts.length - 1, random.pick([0, 1, 1, 2, 2, 2, 3]));
}

function edited(file: ComposeFile, situation: Situation, random: SeededRandom): ComposeFile {
  for (;;) {
    const service = random.pick(file.services);
    const draft = {
      random,
      file,
      service,
      mount: random.pick(service.mounts),
      replicas: replicaCount(situation, random),
    };
    const special = situation.features.flatMap((feature) => featureEdits[feature] ?? []);
    const isSpecial = special.length > 0 && random.chance(situation.file ? 0.25 : 0.8);
    const next = random.pick(isSpecial ? special : weightedEdits)(draft);
    if (next && isValid(next)) return next;
  }
}

/** Nothing connects a file to the earlier one if both its path and all its services are new. */
function isAnotherApplication({ directory, services }: ComposeFile, situation: Situation): boolean {
  const { file } = situation;
  if (!file) return directory !== directories[0];
  if (file.directory === directory) return false;
  const names = services.map(({ name }) => name);
  const kept = file.services.filter(({ name }) => names.includes(name));
  const isDeployed = ({ name }: Service): boolean =>
    situation.services.values().some((each) => each.name === name);
  const mountsOf = (all: readonly Service[]) => all.map(({ mounts }) => mounts);
  const isEdited =
    kept.length < file.services.length || !isDeepStrictEqual(mountsOf(kept), mountsOf(services));
  return isEdited && !kept.some(isDeployed);
}

function deploy(situation: Situation, random: SeededRandom): Command {
  let file =
    situation.file ??
    withNewService(
      { directory: directories[0]!, project: random.pick(projects), services: [], sharing: {} },
      random,
    );
  const larger = !situation.file && random.chance(0.5) && withNewService(file, random);
  if (larger && isValid(larger)) file = larger;
  const firstCounts = situation.features.some((feature) => featureEdits[feature]) ? [1, 2, 3] : [0, 0, 1];
  const count = random.pick(situation.services.size > 0 ? [1, 1, 1, 1, 2, 3] : firstCounts);
  for (let i = 0; i < count; i++) file = edited(file, situation, random);
  if (isAnotherApplication(file, situation)) return deploy(situation, random);
  const victim = random.pick(activePart(file).services);
  if (victim.replicas > 0 && random.chance(0.08)) file = changed(file, victim, { isBroken: true });
  return { type: "deploy", file, prune: random.chance(0.7) };
}

/** A command appears once for each unit of its weight. */
function featureCommands(feature: Feature, situation: Situation, random: SeededRandom): Command[] {
  const { services, stoppedProjects, updatedProjects, drained } = situation;
  const volumes = situation.volumes.filter(({ name }) => !isPath(name));
  if (feature === "secrets")
    return Array(services.values().some(({ hasSecret }) => hasSecret) ? 6 : 0).fill({
      type: "secret update",
    });
  if (feature === "projects") {
    const project = projectOf(random.pick([...services.keys()]));
    const verbs = stoppedProjects.includes(project)
      ? ["start", "start", "start", "start", "start", "start", "stop"]
      : ["stop", "stop", "stop"];
    verbs.push("remove", "rollback", ...(updatedProjects.includes(project) ? Array(9).fill("rollback") : []));
    return project === "default"
      ? []
      : verbs.map((verb) => ({
          type: `project ${verb}`,
          project,
          ...(verb === "remove" && { deletesVolumes: random.chance(0.5) }),
        }));
  }
  if (volumes.length === 0) return [];
  const { id: volume, host, lastBackupAt } = random.pick(volumes);
  if (feature === "drains")
    return Array(2).fill(
      drained ? { type: "undrain", host: drained } : { type: "drain", host, movesVolumes: true },
    );
  if (feature !== "backups") return [];
  return Array(6).fill(
    lastBackupAt && random.chance(0.8)
      ? { type: "restore", volume, copy: "backup" }
      : { type: "backup", volume },
  );
}

export function nextCommand(situation: Situation, random: SeededRandom): Command {
  const command = anyCommand(situation, random);
  const mayKeep = command.type.endsWith("rollback") && situation.features.includes("secrets");
  return mayKeep ? { ...command, keepsSecrets: random.chance(0.6) } : command;
}

function anyCommand(situation: Situation, random: SeededRandom): Command {
  const { services, updated, volumes, hosts, drained } = situation;
  const special =
    services.size > 0
      ? situation.features.flatMap((feature) => featureCommands(feature, situation, random))
      : [];
  if (special.length > 0 && random.chance(special.length / (special.length + 12)))
    return random.pick(special);
  if (services.size === 0 || random.chance(0.5)) return deploy(situation, random);
  const [service, { isJob }] = random.pick([...services]);
  const named = volumes.filter(({ name }) => !isPath(name));
  const volume = random.pick(named);
  const copied = random.pick(named.filter(({ copies }) => copies.length > 0));
  const choices: Command[] = [];
  const offer = (weight: number, command: Command): void => void choices.push(...Array(weight).fill(command));
  offer(1, { type: "restart", service });
  offer(1, { type: "remove", services: [service] });
  offer(1, { type: "remove", services: [...services.keys()] });
  offer(
    2,
    drained
      ? { type: "undrain", host: drained }
      : { type: "drain", host: volume?.host ?? random.pick(hosts) },
  );
  if (!isJob) offer(5, { type: "scale", service, replicas: replicaCount(situation, random) });
  if (updated.length > 0) offer(6, { type: "rollback", service: random.pick(updated) });
  if (volume) {
    const to = random.pick(hosts.filter((host) => host !== volume.host && host !== drained));
    offer(3, { type: "move", volume: volume.id, to });
    offer(1, { type: "restore", volume: volume.id, copy: null });
  }
  if (copied) offer(3, { type: "restore", volume: copied.id, copy: random.pick(copied.copies).id });
  return random.pick(choices);
}

export function nextInterruption({ features }: Situation, random: SeededRandom): Interruption {
  const updatesSecret = features.includes("secrets") && random.chance(0.5);
  return {
    next: updatesSecret
      ? "update the secret"
      : random.pick([undefined, "repeat", "cancel", "cancel"] as const),
    afterMs: Math.round(random.fraction() * random.pick([100, 500, 1500])),
  };
}

export function nextLeaderChange({ hosts }: Situation, random: SeededRandom): Fault {
  return {
    type: "leader change",
    host: hosts[0]!,
    afterMs: 0,
    forMs: 0,
    afterWrites: 1 + random.below(random.pick([4, 12, 24])),
  };
}

/** Most faults hit a host with data, and some outlast several commands. */
export function nextFault({ hosts, volumes }: Situation, random: SeededRandom): Fault {
  return {
    type: random.pick(["power loss", "partition", "slow stops", "leader change"] as const),
    host: random.pick([...hosts, ...volumes.flatMap(({ host }) => [host, host, host])]),
    afterMs: Math.round(random.fraction() * random.pick([-20_000, 100, 500, 3000])),
    forMs: random.pick([2000, 8000, 25_000, 90_000]),
  };
}
