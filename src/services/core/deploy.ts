/** Decides what a deploy changes, or why it is refused. The rollout itself is rollout.ts. */
import type { Catalog } from "./catalog.ts";
import { diffOf } from "./diff.ts";
import { ServiceError } from "./errors.ts";
import { type Cluster, eligibleHosts, hostName, obstaclesText, replicasOf } from "./observe.ts";
import {
  goalOf,
  isInProgress,
  type Rollout,
  recordFormat,
  type ServiceState,
  type Target,
  type Version,
} from "./records.ts";
import { type ServiceSpec, serviceLimits } from "./spec.ts";
import { hasNamedVolume, hostPortsOf, trialUnit } from "./template.ts";
import type { ServiceChange } from "./views.ts";
import type { Edit } from "./writes.ts";

/** What the shell has looked up for a deploy. */
export interface DeployFacts {
  readonly cause: string;
  /** The current version of each secret that exists. */
  readonly secretVersions: ReadonlyMap<string, number>;
  readonly hasOverlay: boolean;
  /** The TCP ports of the agents. */
  readonly agentPorts: readonly number[];
  readonly serverNames: readonly string[];
  /** Makes a new version even if nothing differs. */
  readonly force?: boolean;
  readonly dryRun?: boolean;
}

export interface Outcome {
  readonly changes: readonly ServiceChange[];
  readonly edits: readonly Edit[];
}

interface Draft {
  readonly before: ServiceState | undefined;
  readonly version: Version;
  readonly action: ServiceChange["action"];
  readonly diff: readonly string[];
  readonly replicas: Target["replicas"];
}

export function decideDeploy(specs: readonly ServiceSpec[], facts: DeployFacts, cluster: Cluster): Outcome {
  const drafts = specs.map((spec) => draftOf(spec, facts, cluster));
  const changed = drafts.filter(({ action }) => action !== "none");
  assertPortsFree(
    changed.map(({ version }) => version),
    facts.agentPorts,
    cluster.catalog,
  );
  if (changed.length > 0) assertServersUpgraded(facts, cluster);
  for (const { before, version, replicas, action } of changed) {
    if (before) assertIdle(before, cluster);
    if (before && action === "update") assertVolumesReachable(before, cluster);
    if (replicas === "all") assertSomeHost(version, cluster);
  }
  const names = changed.map(({ version }) => version.spec.name);
  const placements = facts.dryRun ? placementsOf(changed, cluster) : null;
  return {
    changes: drafts.map((draft) => {
      const { version, action, diff } = draft;
      return {
        name: version.spec.name,
        action,
        version: version.version,
        diff,
        placement: placements?.get(draft) ?? [],
      };
    }),
    edits: facts.dryRun ? [] : changed.map((draft) => editOf(draft, names, facts.cause, cluster)),
  };
}

function draftOf(spec: ServiceSpec, facts: DeployFacts, { catalog, wallMs }: Cluster): Draft {
  const { name, replicas } = spec;
  const before = catalog.state(name);
  if (!before && catalog.revisionOf(name) > 0)
    throw new ServiceError(
      "services.conflict",
      `${name} was written by a newer release; upgrade all servers`,
    );
  // While a rollout waits for its dependencies, its target is what a repeated deploy should find.
  const goal =
    before && (before.rollout.phase === "waiting" && !before.removing ? before.target : goalOf(before));
  const running = catalog.version(name, goal?.version);
  if (running && running.spec.mode !== spec.mode)
    throw invalid(
      spec,
      "mode",
      `${name} is a ${running.spec.mode}; run agent service remove ${name} before changing its mode`,
    );
  if (spec.network === "overlay" && !facts.hasOverlay)
    throw invalid(
      spec,
      "network",
      `${name} needs an overlay network, and this cluster has none; set Network=host`,
    );
  const keepsNetwork = running && running.spec.network === spec.network;
  const version: Version = {
    version: (before?.versions.at(-1) ?? 0) + 1,
    createdAt: wallMs,
    cause: facts.cause,
    spec,
    network: spec.network ?? (keepsNetwork ? running.network : facts.hasOverlay ? "overlay" : "host"),
    secretVersions: Object.fromEntries(
      spec.secrets.map((use) => [use.name, secretVersion(spec, use.name, facts)]),
    ),
  };
  const mapped = spec.publish.find(({ hostPort, port }) => hostPort !== port);
  if (mapped && version.network === "host")
    throw invalid(
      spec,
      "publish",
      `${name} cannot map port ${mapped.hostPort} to ${mapped.port}: this cluster has no overlay network; use the same port on both sides`,
    );
  const diff = diffOf(running && { ...running.spec, replicas: goal!.replicas }, spec);
  if (!running) return { before, version, action: "create", diff, replicas };
  for (const [secret, number] of Object.entries(version.secretVersions))
    if ((running.secretVersions[secret] ?? number) !== number)
      diff.push(`+ secret: ${secret} has a new value`);
  if (facts.force || before!.rollout.phase === "paused" || identityOf(running) !== identityOf(version))
    return { before, version, action: "update", diff, replicas };
  return { before, version: running, action: goal!.replicas === replicas ? "none" : "scale", diff, replicas };
}

/** Equal for two versions whose replicas are interchangeable. */
function identityOf({ spec, secretVersions }: Version): string {
  return JSON.stringify([{ ...spec, replicas: spec.replicas === "all" }, secretVersions]);
}

function secretVersion(spec: ServiceSpec, secret: string, { secretVersions }: DeployFacts): number {
  const version = secretVersions.get(secret);
  if (version !== undefined) return version;
  throw invalid(
    spec,
    "secrets",
    `${spec.name} uses the secret ${secret}, which does not exist; run agent secret create ${secret}`,
  );
}

function invalid({ name }: ServiceSpec, field: keyof ServiceSpec, message: string): ServiceError {
  return new ServiceError("services.invalid", message, { service: name, field });
}

/** The other services of its last deploy count too: they may still have to roll back because of this one. */
export function assertIdle({ name, rollout, removing }: ServiceState, { catalog }: Cluster): void {
  if (removing)
    throw new ServiceError("services.conflict", `${name} is being removed; try again in a moment`);
  const isBusy = (other: string): boolean => {
    const theirs = catalog.state(other)?.rollout;
    return theirs?.id === rollout.id && isInProgress(theirs.phase);
  };
  const busy = [name, ...rollout.peers].find(isBusy);
  if (busy === undefined) return;
  const subject = busy === name ? name : `${busy}, which was deployed together with ${name},`;
  throw new ServiceError(
    "services.conflict",
    `${subject} has a rollout in progress; wait for it (agent service status ${busy}), or cancel it with agent service rollback ${busy}`,
  );
}

/** A draining host takes no new replica, so a rollout would stop the service and could not roll back. */
export function assertVolumesReachable({ name }: ServiceState, cluster: Cluster): void {
  const tied = replicasOf(name, cluster).find(({ draining, version }) => {
    const spec = draining ? cluster.catalog.version(name, version)?.spec : undefined;
    return spec && hasNamedVolume(spec) && spec.replicas !== "all";
  });
  if (!tied) return;
  const host = hostName(tied.machine!, cluster);
  throw new ServiceError(
    "services.conflict",
    `${name} has a volume on ${host}, which is draining; run agent machine undrain ${host} first`,
  );
}

function assertSomeHost(version: Version, cluster: Cluster): void {
  if (eligibleHosts(version, cluster).length > 0) return;
  const [result] = cluster.engine.tryPlacing({ units: [trialUnit(version, 0)], withVerdicts: true });
  throw invalid(
    version.spec,
    "replicas",
    `${version.spec.name} has Replicas=all, and there is ${obstaclesText(result!.verdicts, cluster)}`,
  );
}

/** A leader of an older release would run no controller, and would place replicas on hosts that cannot run them. */
function assertServersUpgraded({ serverNames }: DeployFacts, cluster: Cluster): void {
  const old = [...cluster.table.machines.values()].find(
    ({ report: { machine } }) =>
      serverNames.includes(machine.name) && !machine.offer && machine.clientUrl === undefined,
  );
  if (!old) return;
  const host = hostName(old.report.machine.id, cluster);
  throw new ServiceError(
    "services.conflict",
    `the server ${host} runs a release without services; upgrade all servers first`,
  );
}

export function assertPortsFree(
  versions: readonly Version[],
  agentPorts: readonly number[],
  catalog: Catalog,
): void {
  const published = ({ publish }: ServiceSpec): string[] =>
    publish.map(({ hostPort, protocol }) => `${hostPort}/${protocol}`);
  const deployed = new Set(versions.map(({ spec }) => spec.name));
  for (const version of versions) {
    const { spec } = version;
    const own = hostPortsOf(version).find((port) => agentPorts.some((each) => port === `${each}/tcp`));
    if (own)
      throw invalid(
        spec,
        spec.publish.length > 0 ? "publish" : "health",
        `${spec.name} cannot use port ${own}: the agent listens on it`,
      );
    const wanted = published(spec);
    for (const other of wanted.length > 0 ? catalog.states() : []) {
      const held = deployed.has(other.name)
        ? []
        : versionsInUse(other).flatMap((each) => catalog.version(other.name, each) ?? []);
      const port = held.flatMap((each) => published(each.spec)).find((each) => wanted.includes(each));
      if (port)
        throw invalid(
          spec,
          "publish",
          `${spec.name} cannot publish port ${port}: the service ${other.name} publishes it; choose another port`,
        );
    }
  }
}

/** The versions that run, or would after a rollback. */
export function versionsInUse({ stable, target, rollout }: ServiceState): number[] {
  return [...(stable ? [stable.version] : []), ...(rollout.phase === "rolled-back" ? [] : [target.version])];
}

function placementsOf(drafts: readonly Draft[], cluster: Cluster): Map<Draft, ServiceChange["placement"]> {
  const units = drafts.map(({ version, replicas, before }) => {
    const hosts =
      replicas === "all"
        ? eligibleHosts(version, cluster)
        : hasNamedVolume(version.spec)
          ? (before?.homes ?? [])
          : [];
    const length = replicas === "all" ? hosts.length : replicas;
    return Array.from({ length }, (_, index) => trialUnit(version, index, { machine: hosts[index] }));
  });
  const without = drafts.flatMap(({ version }) =>
    cluster.catalog.replicasOf(version.spec.name).map(({ name }) => name),
  );
  const places = cluster.engine.tryPlacing({ units: units.flat(), without }).map(({ machine, verdicts }) => ({
    host: machine && hostName(machine, cluster),
    problem: machine ? null : obstaclesText(verdicts, cluster),
  }));
  return new Map(drafts.map((draft, index) => [draft, places.splice(0, units[index]!.length)]));
}

function editOf(
  { before, version, action, replicas }: Draft,
  names: readonly string[],
  cause: string,
  cluster: Cluster,
): Edit {
  const { name, dependsOn } = version.spec;
  const target = { version: version.version, replicas };
  const peers = names.filter((other) => other !== name);
  const rollout = newRollout(
    cluster,
    peers,
    dependsOn.some((other) => peers.includes(other)),
  );
  const base = before ?? firstState(name, target, rollout);
  if (action === "scale")
    return { state: { ...base, target, rollout }, event: `${cause}: scaling to ${replicas}` };
  const versions = keptVersions(base, version.version);
  const failed = base.failed.filter((each) => versions.includes(each));
  const isRescheduled =
    cluster.catalog.version(name, base.stable?.version)?.spec.schedule !== version.spec.schedule;
  const lastTick = isRescheduled ? Math.max(base.lastTick, cluster.wallMs) : base.lastTick;
  const state = { ...base, target, rollout, versions, failed, lastTick };
  return { state, version, event: `${cause}: version ${version.version} created` };
}

/** No two deploys of one service are decided at the same revision. */
export function newRollout({ catalog, wallMs }: Cluster, peers: readonly string[], waits: boolean): Rollout {
  return {
    id: `${catalog.registry.revision}`,
    peers,
    phase: waits ? "waiting" : "rolling",
    startedAt: wallMs,
    failure: null,
  };
}

function keptVersions({ versions, stable, previous, target }: ServiceState, added: number): number[] {
  const needed = [stable?.version, previous, target.version];
  const dropped =
    versions.length < serviceLimits.versions ? undefined : versions.find((each) => !needed.includes(each));
  return [...versions.filter((each) => each !== dropped), added];
}

function firstState(name: string, target: Target, rollout: Rollout): ServiceState {
  return {
    ...{
      format: recordFormat,
      name,
      stable: null,
      previous: null,
      target,
      rollout,
      versions: [],
      failed: [],
    },
    ...{
      nextSerial: 1,
      homes: [],
      evicted: [],
      moves: 0,
      avoid: null,
      lastTick: 0,
      runs: [],
      ranFor: null,
      removing: false,
    },
  };
}
