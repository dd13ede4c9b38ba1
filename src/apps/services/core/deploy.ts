/** Decides what a deploy changes, or why it is refused. The rollout itself is rollout.ts. */

import { diffOf, haveSameReplicas, identityOf, secretChanges } from "../../spec/diff.ts";
import { conflict } from "../../spec/errors.ts";
import type { PullPolicy } from "../../spec/image.ts";
import { fullName, projectOf } from "../../spec/names.ts";
import { withoutStartPeriodFlag } from "../../spec/settings.ts";
import { type ServiceSpec, secretNamesOf, serviceLimits } from "../../spec/spec.ts";
import { failingReason } from "./bad-release.ts";
import { chooseBuilds, machinesFor } from "./build-choice.ts";
import { assertNetworksFree } from "./confinement.ts";
import { outagesOf, prerequisitesOf } from "./dependencies.ts";
import { placementsOf } from "./dry-run.ts";
import {
  assertIdle,
  assertNotDraining,
  assertPortsFree,
  assertReplaceable,
  assertServersUpgraded,
  assertSettingsSupported,
  assertSomeHost,
  invalid,
} from "./guards.ts";
import { chooseImage, type ImageLookup, imageChanges } from "./image-choice.ts";
import { noMoves } from "./moves.ts";
import { type Cluster, replicasOf } from "./observe.ts";
import {
  formatOf,
  goalOf,
  isInProgress,
  type Provenance,
  type Rollout,
  type ServiceState,
  type Target,
  unitVersionOf,
  type Version,
  withReplicas,
  withTargetFailed,
} from "./records.ts";
import { assertNoEmptyPrimary, assertNotRenamed, independentOf, skippedMembers } from "./replica-set.ts";
import { assertRoutesFree } from "./routes.ts";
import { bindMounts, type Files } from "./slots/binding.ts";
import { compareData } from "./slots/compare.ts";
import { type PathSearch, recordFirstHosts, withoutEmptyCopies } from "./slots/first-hosts.ts";
import { conflictsOf, contested, withSharers } from "./slots/handover.ts";
import { Placement } from "./slots/placement.ts";
import { assertIdleOrFailing, joinDeploy, startingPoint, unfinishedPeers } from "./takeover.ts";
import { awaitedPortsOf } from "./template.ts";
import type { ServiceChange } from "./views.ts";
import { VolumeRecords } from "./volume-records.ts";
import type { Edit } from "./writes.ts";

/** What the shell has looked up for a deploy. */
export interface DeployFacts extends Files {
  readonly cause: string;
  readonly user?: string | undefined;
  readonly isDeployer?: boolean;
  /** The current version of each secret that exists. */
  readonly secretVersions: ReadonlyMap<string, number>;
  readonly hasOverlay: boolean;
  /** The cluster was not created by agent init, and cannot encrypt the keys of certificates. */
  readonly lacksClusterKey?: boolean | undefined;
  /** The TCP ports of the agents. */
  readonly agentPorts: readonly number[];
  readonly serverNames: readonly string[];
  readonly paths: PathSearch;
  /** By service. One without an entry keeps its image. */
  readonly images?: ReadonlyMap<string, ImageLookup>;
  readonly pull?: ReadonlyMap<string, PullPolicy>;
  /** Makes a new version even if nothing differs. */
  readonly force?: boolean;
  /** The user's --force: healthy members of a replica set may stop although others are down. */
  readonly skipsDownMembers?: boolean;
  /** See `selectionOf`. The other specs only say which services may share a volume. */
  readonly selection?: ReadonlyMap<string, Target["replicas"]> | undefined;
  readonly dryRun?: boolean;
  readonly provenance?: Provenance;
}

export interface Outcome {
  readonly changes: readonly ServiceChange[];
  readonly edits: readonly Edit[];
  readonly volumes?: VolumeRecords;
}

interface Draft {
  readonly before: ServiceState | undefined;
  readonly version: Version;
  readonly action: ServiceChange["action"];
  readonly diff: readonly string[];
  readonly warnings: readonly string[];
  readonly replicas: Target["replicas"];
}

export function decideDeploy(given: readonly ServiceSpec[], facts: DeployFacts, cluster: Cluster): Outcome {
  const ofFiles = draftsOf(boundSpecs(given, facts, cluster), facts, cluster);
  const stopped = stoppedOrphans(ofFiles, facts, cluster);
  const drafts = [...ofFiles, ...stopped];
  const changed = ofFiles.filter(({ action }) => action !== "none");
  const specs = drafts.map((draft) => goalOfDraft(draft).spec);
  const placement = new Placement(cluster, new VolumeRecords(cluster.catalog), specs);
  recordFirstHosts(
    changed.map((draft) => goalOfDraft(draft).spec),
    facts.paths,
    placement,
  );
  const pruned = facts.application?.prune ? facts.orphans : [];
  const versions = changed.map(({ version }) => version);
  assertPortsFree(versions, facts.agentPorts, cluster.catalog, pruned);
  assertRoutesFree(versions, cluster.catalog, pruned);
  assertNetworksFree(
    versions.map(({ spec }) => spec),
    facts.application?.sharedNetworks ?? [],
    cluster.catalog,
  );
  if (changed.length > 0) assertServersUpgraded(facts.serverNames, cluster);
  for (const draft of changed) {
    const { before, version, replicas, action } = draft;
    if (before && facts.cause === "deploy") assertIdleOrFailing(before, cluster);
    else if (before) assertIdle(before, cluster);
    assertSettingsSupported(version, placement.hostsOf(goalOfDraft(draft).spec), facts.serverNames, cluster);
    if (action === "update" && !version.unitsOf) {
      assertNotDraining(version, cluster);
      assertReplaceable(version, cluster);
    }
    if (!facts.skipsDownMembers) assertNoEmptyPrimary(goalOfDraft(draft).spec, placement);
    if (replicas === "all") assertSomeHost(version, cluster);
  }
  for (const { before } of stopped) assertIdle(before!, cluster);
  const own = [...changed, ...stopped].map(({ version }) => version.spec.name);
  const joining = unfinishedPeers(own, cluster);
  const names = [...own, ...joining.map(({ name }) => name)];
  const force = facts.skipsDownMembers;
  for (const { version } of force ? [] : stopped) assertNotRenamed(version.spec);
  const rolling = [
    ...[...changed, ...stopped].map(({ version }) => version.spec),
    ...joining.flatMap(({ name, target }) => cluster.catalog.version(name, target.version)?.spec ?? []),
  ];
  const skipped = new Map(
    changed
      .filter(({ action, version }) => action === "update" && !version.unitsOf)
      .map(({ before }) => [
        before!.name,
        skippedMembers(before!, { changed: independentOf(before!.name, rolling), force }, cluster),
      ]),
  );
  const placements = facts.dryRun ? placementsOf(changed, placement) : null;
  const changes = drafts.map((draft): ServiceChange => {
    const { version, action, diff } = draft;
    const command = { ...facts, placement, specs, onlyScales: action === "none" };
    const report = compareData(goalOfDraft(draft), command);
    return {
      name: version.spec.name,
      action,
      version: version.version,
      diff,
      placement: placements?.get(draft) ?? [],
      ...report,
      warnings: [...draft.warnings, ...report.warnings],
    };
  });
  if (facts.dryRun) return { changes, edits: [] };
  const edits = [
    ...ofFiles.flatMap((draft) => editsOf(draft, names, facts, cluster)),
    ...stopped.map((draft) => editOf(draft, names, facts.cause, cluster)),
  ];
  for (const state of joining) {
    const index = edits.findIndex((edit) => edit.state.name === state.name);
    const [edited] = index < 0 ? [] : edits.splice(index, 1);
    edits.push(joinDeploy(edited?.state ?? state, newRollout(cluster, [], false).id, names));
  }
  return {
    changes,
    edits: edits.map((edit) => withSkipped(edit, skipped.get(edit.state.name))),
    volumes: placement.records,
  };
}

function withSkipped(edit: Edit, skipped: Rollout["skipped"]): Edit {
  return skipped ? { ...edit, state: { ...edit.state, rollout: { ...edit.state.rollout, skipped } } } : edit;
}

/** A restart or an update of an image or a secret deploys a stored spec, whose mounts are bound already. */
export function boundSpecs(
  specs: readonly ServiceSpec[],
  facts: Files & Pick<DeployFacts, "cause">,
  cluster: Cluster,
): readonly ServiceSpec[] {
  return facts.cause === "deploy" ? bindMounts(specs, facts, cluster) : specs;
}

function goalOfDraft({ version, replicas }: Draft): Version {
  return withReplicas(version, replicas);
}

/** An unchanged service still records the files that deploy it. */
function editsOf(
  draft: Draft,
  names: readonly string[],
  { cause, provenance }: DeployFacts,
  cluster: Cluster,
): Edit[] {
  const isChanged = draft.action !== "none";
  const edit = isChanged
    ? editOf(draft, names, cause, cluster)
    : unchangedEdit(draft.before!, cause, cluster);
  if (provenance && JSON.stringify(provenance) !== JSON.stringify(edit.state.provenance))
    return [{ ...edit, state: { ...edit.state, provenance } }];
  return edit.state === draft.before ? [] : [edit];
}

/** A file that matches the version which a rollback has restored withdraws the failed one. */
function unchangedEdit(state: ServiceState, cause: string, cluster: Cluster): Edit {
  const { stable, rollout } = state;
  const isOver =
    cause === "deploy" &&
    rollout.phase === "rolled-back" &&
    !cluster.catalog.deployOf(state).some((each) => isInProgress(each.rollout.phase));
  if (!stable || !isOver) return { state };
  return {
    state: { ...state, target: stable, rollout: { ...newRollout(cluster, [], false), phase: "deployed" } },
    event: `deploy: version ${stable.version} stays deployed`,
  };
}

function draftsOf(specs: readonly ServiceSpec[], facts: DeployFacts, cluster: Cluster): Draft[] {
  const { catalog } = cluster;
  const isBystander = (service: string): boolean =>
    facts.cause === "deploy" &&
    !facts.orphans?.includes(service) &&
    !catalog.state(service)?.removing &&
    !specs.some(({ name }) => name === service);
  const draftOf = (spec: ServiceSpec, force: boolean): Draft => {
    const draft = changeOf(withoutEmptyCopies(spec, facts.paths), { ...facts, force }, cluster);
    if (draft.action === "none" || draft.action === "scale") return draft;
    return { ...draft, version: withSharers(draft.version, specs, isBystander, catalog) };
  };
  const selected = specs.flatMap((spec) => {
    const replicas = facts.selection ? facts.selection.get(spec.name) : spec.replicas;
    return replicas === undefined ? [] : { ...spec, replicas };
  });
  const drafts = selected.map((spec) => draftOf(spec, facts.force === true));
  // A service that returns to the file, beside the one that took its volume, needs a version that says so.
  return drafts.map((draft, index) => {
    const isExcluded = drafts.some(
      ({ version }) =>
        version.createdAt > draft.version.createdAt && contested(draft.version, version, catalog),
    );
    return isExcluded ? draftOf(selected[index]!, true) : draft;
  });
}

/**
 * Scales the former writers of the deploy's volumes to 0, so that they return if it fails. Without --prune only the same file may do
 * that, because a second file of the project sees all others' services as orphans.
 */
function stoppedOrphans(
  drafts: readonly Draft[],
  { application, orphans = [] }: DeployFacts,
  cluster: Cluster,
): Draft[] {
  const stopped = new Map<string, Draft>();
  for (const { version: next, replicas } of orphans.length > 0 ? drafts : [])
    for (const { state } of replicas === 0 ? [] : conflictsOf(next, cluster)) {
      const mayStop = application?.prune || state.provenance?.source === application?.source;
      if (!mayStop || !orphans.includes(state.name)) continue;
      const version = cluster.catalog.versionsInUse(state).at(-1)!;
      const diff = diffOf(version.spec, { ...version.spec, replicas: 0 });
      stopped.set(state.name, { before: state, version, action: "scale", diff, warnings: [], replicas: 0 });
    }
  return [...stopped.values()];
}

function changeOf(given: ServiceSpec, facts: DeployFacts, cluster: Cluster): Draft {
  const spec = withoutStartPeriodFlag(given);
  const { catalog, wallMs } = cluster;
  const { name, replicas } = spec;
  const before = catalog.state(name);
  if (!before && catalog.revisionOf(name) > 0)
    throw conflict(`${name} has a record that this release cannot read; upgrade all servers`);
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
  if (spec.storeAccess && facts.lacksClusterKey)
    throw invalid(
      spec,
      "storeAccess",
      `${name} has StoreAccess=, which needs a cluster created by agent init; remove it, and give the service the endpoints and a user of your own`,
    );
  if (spec.routes && facts.lacksClusterKey)
    throw invalid(
      spec,
      "routes.0",
      `${name} has a route, which needs a cluster created by agent init; use Publish= instead`,
    );
  const needsOverlay = spec.networks || spec.pod || spec.publish.some(({ address }) => address);
  if (needsOverlay && !facts.hasOverlay)
    throw invalid(
      spec,
      "networks",
      `${name} cannot be isolated, because this cluster has no overlay network; set one up with agent net config`,
    );
  const keepsNetwork = !needsOverlay && running && running.spec.network === spec.network;
  const isConfined =
    facts.isDeployer || before?.versions.some((each) => catalog.version(name, each)?.confined);
  const unpinned: Version = {
    version: (before?.versions.at(-1) ?? 0) + 1,
    createdAt: wallMs,
    cause: facts.cause,
    ...(facts.user && { deployedBy: facts.user }),
    ...(isConfined && { confined: true }),
    spec,
    network: spec.network ?? (keepsNetwork ? running.network : facts.hasOverlay ? "overlay" : "host"),
    secretVersions: Object.fromEntries(
      secretNamesOf(spec).map((secret) => [secret, secretVersion(spec, secret, facts)]),
    ),
    ...((facts.cause === "deploy" || running?.runtime) && { runtime: 2 }),
    ...((facts.cause === "deploy" ? given.rollout : running)?.keepsStartPeriod && { keepsStartPeriod: true }),
  };
  const mapped = spec.publish.find(({ hostPort, port }) => hostPort !== port);
  if (mapped && unpinned.network === "host")
    throw invalid(
      spec,
      "publish",
      `${name} cannot map port ${mapped.hostPort} to ${mapped.port}: this cluster has no overlay network; use the same port on both sides`,
    );
  // An earlier release never used the image's check, and did not store that the file disables it.
  const { imageHealth } = spec;
  const stored = running && {
    ...running.spec,
    ...(!running.runtime && imageHealth?.disabled && { imageHealth }),
  };
  const diff = diffOf(stored && { ...stored, replicas: goal!.replicas }, spec);
  const isForced = !running || facts.force === true || before!.rollout.phase === "paused";
  const isChanged = isForced || identityOf({ ...running, spec: stored! }) !== identityOf(unpinned);
  const keepsReplicas = !isForced && haveSameReplicas({ ...running, spec: stored! }, unpinned);
  const request = { lookup: facts.images?.get(name), pull: facts.pull?.get(name), isChanged: !keepsReplicas };
  const { pin, ...choice } = chooseImage(spec, running, request);
  const local = pin ? null : chooseBuilds(spec, running, request, () => machinesFor(unpinned, cluster));
  const hasMoved = choice.hasMoved || local?.hasMoved;
  const warnings = [...choice.warnings, ...(local?.warnings ?? [])];
  const staysUnpinned = !pin && (request.lookup ? request.pull : running?.pull) === "never";
  const version: Version = {
    ...unpinned,
    ...(pin && { image: pin }),
    ...(local?.builds && { builds: local.builds }),
    ...(staysUnpinned && { pull: "never" }),
  };
  const change = { before, diff, warnings, replicas };
  if (!running) return { ...change, version, action: "create" };
  diff.push(...secretChanges(running, version), ...imageChanges(running, version));
  if (
    isChanged &&
    keepsReplicas &&
    !hasMoved &&
    runAlike(running, version) &&
    !needsNewUnits(before!, running, version, cluster)
  )
    return { ...change, version: withUnitsOf(running, version), action: "update" };
  if (isChanged || hasMoved) return { ...change, version, action: "update" };
  return { ...change, version: running, action: goal!.replicas === replicas ? "none" : "scale" };
}

/** Versions that share units must agree on `confined`, or a replica could fail its check long after the rollout. */
function withUnitsOf(running: Version, { confined: _confined, ...next }: Version): Version {
  return { ...next, ...(running.confined && { confined: true }), unitsOf: unitVersionOf(running) };
}

/** A corrected route cannot reuse replicas that wait for the wrong port, or whose failed requests count against them. */
function needsNewUnits(state: ServiceState, running: Version, next: Version, cluster: Cluster): boolean {
  if (state.rollout.phase === "rolling" && failingReason(state, cluster) !== null) return true;
  const ports = awaitedPortsOf(next.spec);
  return (
    awaitedPortsOf(running.spec).some((port) => !ports.includes(port)) &&
    replicasOf(state.name, cluster).some(({ health }) => health === "starting" || health === "unhealthy")
  );
}

function runAlike(running: Version, next: Version): boolean {
  const hasSameImage = next.image ? running.image?.digest === next.image.digest : next.pull === running.pull;
  return hasSameImage && running.runtime === next.runtime && running.network === next.network;
}

function secretVersion(spec: ServiceSpec, secret: string, { secretVersions }: DeployFacts): number {
  const version = secretVersions.get(secret);
  if (version !== undefined) return version;
  // A secret without the project's suffix would work too, but would lock the project's deployers out.
  const project = projectOf(spec.name);
  const own = secret.endsWith(`.${project}`) ? secret : fullName(secret, project);
  throw invalid(
    spec,
    "secrets",
    `${spec.name} uses the secret ${secret}, which does not exist; run agent secret create ${own}`,
  );
}

function editOf(draft: Draft, names: readonly string[], cause: string, cluster: Cluster): Edit {
  const { before, version, action, replicas } = draft;
  const { name } = version.spec;
  const target = { version: version.version, replicas };
  const peers = names.filter((other) => other !== name);
  const fresh = newRollout(
    cluster,
    peers,
    (replicas !== 0 &&
      prerequisitesOf(version.spec, cluster.catalog).some((other) => peers.includes(other))) ||
      (action !== "scale" && outagesOf(version, peers, cluster).length > 0),
  );
  const rollout = { ...fresh, ...(before && startingPoint(before, version, cluster)) };
  const nextSerial = cluster.catalog.remains(name)?.nextSerial ?? 1;
  const base = before ?? { ...firstState(name, target, rollout), nextSerial };
  if (action === "scale")
    return { state: { ...base, target, rollout }, event: `${cause}: scaling to ${replicas}` };
  const versions = keptVersions(base, version, cluster);
  const failed = (rollout.replaced ? withTargetFailed(base) : base.failed).filter((each) =>
    versions.includes(each),
  );
  const lastTick = lastTickFor(base, version, cluster);
  const format = formatOf([
    version,
    ...versions.flatMap((each) => cluster.catalog.version(name, each) ?? []),
  ]);
  const state = { ...base, ...noMoves, format, target, rollout, versions, failed, lastTick };
  const remark = rollout.replaced ? `; it replaces the failing version ${rollout.replaced.version}` : "";
  return { state, version, event: `${cause}: version ${version.version} created${remark}` };
}

/** A new schedule begins now, without the ticks that it would have had. */
export function lastTickFor(
  { name, stable, lastTick }: ServiceState,
  { spec }: Version,
  { catalog, wallMs }: Cluster,
): number {
  return catalog.version(name, stable?.version)?.spec.schedule === spec.schedule
    ? lastTick
    : Math.max(lastTick, wallMs);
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

export function keptVersions(state: ServiceState, added: Version, { catalog }: Cluster): number[] {
  const { name, versions, stable, previous, target } = state;
  const shared = [added.unitsOf, ...versions.map((each) => catalog.version(name, each)?.unitsOf)];
  const needed = [stable?.version, previous, target.version, ...shared];
  const dropped =
    versions.length < serviceLimits.versions ? undefined : versions.find((each) => !needed.includes(each));
  return [...versions.filter((each) => each !== dropped), added.version];
}

function firstState(name: string, target: Target, rollout: Rollout): ServiceState {
  return {
    ...{
      format: 1 as const,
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
      withdrawn: [],
      moves: 0,
      avoid: null,
      lastTick: 0,
      runs: [],
      ranFor: null,
      pulledFor: null,
      removing: false,
    },
  };
}
