/**
 * The one plan behind every command that changes a project. The command states each service that it wants as a draft. The plan checks
 * them together, compares their directories (apps/deploy/services/core/slots/compare.ts), and returns the edits. The rollout itself is rollout.ts.
 */

import { conflict } from "../../../../cluster/records/core/service-error.ts";
import { outagesOf, prerequisitesOf } from "../../../rollout/controller/core/dependencies.ts";
import {
  assertIdle,
  assertNotDraining,
  assertNotRestoring,
  assertReplaceable,
  assertSomeHost,
  assertVolumeHostsFit,
} from "../../../rollout/controller/core/guards.ts";
import {
  assertNoEmptyPrimary,
  assertNotRenamed,
  independentOf,
  skippedMembers,
} from "../../../rollout/controller/core/members/replica-set.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { noMoves } from "../../../rollout/controller/core/placement/moves.ts";
import { withOwnNames } from "../../../rollout/controller/core/projects/isolation.ts";
import { keptVersions } from "../../../rollout/controller/core/projects/project-record.ts";
import {
  isInProgress,
  type Provenance,
  type Rollout,
  type ServiceState,
  type Target,
  unitVersionOf,
  type Version,
  withReplicas,
  withTargetFailed,
} from "../../../rollout/controller/core/records.ts";
import type { Command } from "../../../rollout/controller/core/slots/comparison.ts";
import { recordFirstHosts } from "../../../rollout/controller/core/slots/first-hosts.ts";
import { conflictsOf, contested } from "../../../rollout/controller/core/slots/handover.ts";
import { areKeptApart, Placement } from "../../../rollout/controller/core/slots/placement.ts";
import { assertReplicationOptionKnown } from "../../../rollout/controller/core/standby/gate.ts";
import { assertStandbyPossible } from "../../../rollout/controller/core/standby/standby.ts";
import { withRouteWatch } from "../../../rollout/controller/core/traffic/route-watch.ts";
import { assertLoginsRouted } from "../../../rollout/controller/core/traffic/routes.ts";
import type { ServiceChange } from "../../../rollout/controller/core/views/views.ts";
import { VolumeRecords } from "../../../rollout/controller/core/volume-records.ts";
import type { Edit } from "../../../rollout/controller/core/writes.ts";
import { type PlanItem, planOf, type Transition } from "../../../rollout/releases/core/plan.ts";
import { diffOf } from "../../../spec/model/diff.ts";
import { projectOf } from "../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import { assertWithinBudget } from "./budget.ts";
import { type ClaimTable, claimTableOf } from "./claim-table.ts";
import { assertHostsFree, assertNetworksFree, assertPortsFree, assertRoutesFree } from "./claims.ts";
import { assertNetworksUnchanged } from "./confinement.ts";
import { placementsOf } from "./dry-run.ts";
import type { SecretWrite } from "./secret-writes.ts";
import { compareData } from "./slots/compare.ts";
import { withoutLeftImageData } from "./slots/image-data-refusals.ts";
import { recordImports } from "./slots/imported-paths.ts";
import { assertNoLoss, type Change } from "./slots/losses.ts";
import { decideStandbyRemoval } from "./standby-removal.ts";
import { assertIdleOrFailing, joinDeploy, startingPoint, unfinishedPeers } from "./takeover.ts";
import { deployedAs, transitionOf } from "./transitions.ts";

export interface PlanFacts extends Omit<Command, "placement" | "specs" | "stoppedFrom" | "onlyScales"> {
  readonly cause: string;

  /** The TCP ports of the agents. */
  readonly agentPorts: readonly number[];

  readonly provenance?: Provenance;
}

export interface Outcome {
  readonly changes: readonly ServiceChange[];
  readonly edits: readonly Edit[];
  readonly volumes?: VolumeRecords;
  readonly plan?: readonly PlanItem[];
  readonly secretWrites?: readonly SecretWrite[] | undefined;
}

export interface Draft {
  readonly before: ServiceState | undefined;
  readonly version: Version;
  readonly action: ServiceChange["action"];
  readonly diff: readonly string[];
  readonly warnings: readonly string[];
  readonly replicas: Target["replicas"];
  /** For a stopped service, the number of replicas that a start gives it afterwards. */
  readonly stoppedFrom?: Target["replicas"];
  /** For the state of a pruned service that returns. */
  readonly restores?: Pick<ServiceState, "provenance" | "stoppedFrom" | "hasOwnNames">;
}

interface Proposal extends PlanFacts {
  readonly changed: readonly Draft[];
  /** Of the changed drafts. */
  readonly versions: readonly Version[];
  /** Of all drafts. */
  readonly specs: readonly ServiceSpec[];
  readonly pruned: readonly string[];
  readonly placement: Placement;
  readonly claims: ClaimTable;
}

const checks: readonly ((proposal: Proposal, cluster: Cluster) => void)[] = [
  ({ specs, pruned }, { catalog }) => assertStandbyPossible(specs, pruned, catalog),
  checkStandbyRemoval,
  ({ specs }, { catalog }) => assertReplicationOptionKnown(specs, catalog),
  assertNamesFree,
  ({ changed, grant }, cluster) => grant && assertWithinBudget(changed.map(goalOfDraft), grant, cluster),
  assertCanRollOut,
];

function checkStandbyRemoval(proposal: Proposal, { catalog }: Cluster): void {
  const { specs, pruned, application, grant, isRollback = false, placement } = proposal;
  const isOff = application?.removesStandby === true && !grant;
  const staying = specs.filter(({ name }) => !pruned.includes(name));
  decideStandbyRemoval(staying, { isOff, isRollback }, placement.records, catalog);
}

function assertNamesFree(proposal: Proposal, { catalog }: Cluster): void {
  const { changed, versions, specs, pruned, claims, application } = proposal;
  assertPortsFree(versions, proposal.agentPorts, claims, pruned);
  assertRoutesFree(versions, claims, pruned);
  // A stored version does not say which of its networks were declared external.
  if (proposal.isRollback) return;
  const deployed = changed.filter(({ action, version }) => action !== "scale" && version.cause === "deploy");
  const deployedSpecs = deployed.map(({ version }) => version.spec);
  assertLoginsRouted(deployedSpecs, specs, catalog, pruned);
  assertNetworksFree(versions, application?.sharedNetworks ?? [], claims);
  if (!proposal.grant && !application?.sharesHosts) assertHostsFree(versions, claims);
}

function assertCanRollOut({ changed, placement, ...facts }: Proposal, cluster: Cluster): void {
  for (const draft of changed) {
    const { before, version, replicas } = draft;
    const goal = goalOfDraft(draft);
    if (before && facts.cause === "deploy") assertIdleOrFailing(before, cluster);
    else if (before) assertIdle(before, cluster);
    assertVolumeHostsFit(version, placement.hostsOf(goal.spec), cluster);
    if (replacesUnits(draft, cluster)) {
      assertNotDraining(goal, cluster);
      assertReplaceable(goal, cluster);
    }
    if (!facts.skipsDownMembers) {
      assertNoEmptyPrimary(goal.spec, placement);
      if (before && replicas !== 0) assertNotRestoring(before);
    }
    if (replicas === "all") assertSomeHost(version, cluster);
  }
}

/** The drafts succeed or roll back together. Throws ServiceError. */
export function planRollout(wanted: readonly Draft[], facts: PlanFacts, cluster: Cluster): Outcome {
  const stopped = stoppedOrphans(wanted, facts, cluster);
  const drafts = [...wanted, ...stopped];
  const changed = wanted.filter(({ action }) => action !== "none");
  const specs = drafts.map((draft) => goalOfDraft(draft).spec);
  const placement = new Placement(cluster, new VolumeRecords(cluster.catalog), specs);
  if (facts.isRollback) assertNoRivals(drafts, cluster);
  for (const draft of changed) recordImports(goalOfDraft(draft).spec, { ...facts, placement, specs });
  if (facts.paths)
    recordFirstHosts(
      changed.map((draft) => goalOfDraft(draft).spec),
      facts.paths,
      placement,
    );
  const pruned = facts.application?.prune || facts.isRollback ? (facts.orphans ?? []) : [];
  const versions = changed.map(({ version }) => version);
  const claims = claimTableOf(cluster.catalog);
  for (const check of checks)
    check({ ...facts, changed, versions, specs, pruned, placement, claims }, cluster);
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
      .filter((draft) => replacesUnits(draft, cluster))
      .map(({ before }) => [
        before!.name,
        skippedMembers(before!, { changed: independentOf(before!.name, rolling), force }, cluster),
      ]),
  );
  const placements = facts.dryRun ? placementsOf(changed, placement) : null;
  const changes = drafts.map((draft) => ({
    ...compared(draft, { ...facts, placement, specs, onlyScales: draft.action === "none" }),
    placement: placements?.get(draft) ?? [],
  }));
  if (!facts.leavesData && !facts.application?.startEmpty)
    assertNoLoss(changeOf(wanted, facts, cluster), placement, "--start-empty", facts.cause === "deploy");
  const transitions: Transition[] = [
    ...drafts.flatMap((draft, index) =>
      draft.action === "none" || pruned.includes(changes[index]!.name)
        ? []
        : transitionOf(goalOfDraft(draft), changes[index]!, replacesUnits(draft, cluster), cluster.catalog),
    ),
    ...pruned.map((name) => ({
      name,
      before: deployedAs(name, cluster.catalog),
      after: undefined,
      order: null,
      data: [],
    })),
  ];
  const unchanged = cluster.catalog
    .inProject(projectOf(transitions[0]?.name ?? ""))
    .filter((name) => !transitions.some((each) => each.name === name));
  const plan = planOf(
    transitions,
    unchanged.flatMap((name) => deployedAs(name, cluster.catalog)?.spec ?? []),
  );
  const edits = [
    ...wanted.flatMap((draft) => editsOf(draft, names, facts, placement)),
    ...stopped.map((draft) => editOf(draft, names, facts.cause, cluster)),
  ];
  if (facts.grant) assertNetworksUnchanged(edits, pruned, cluster.catalog);
  if (facts.dryRun) return { changes, edits: [], plan };
  for (const state of joining) {
    const index = edits.findIndex((edit) => edit.state.name === state.name);
    const [edited] = index < 0 ? [] : edits.splice(index, 1);
    edits.push(joinDeploy(edited?.state ?? state, newRollout(cluster, [], false).id, names));
  }
  return {
    changes,
    edits: withRouteWatch(edits, names, { pruned, isForced: force === true }, cluster).map((edit) =>
      withSkipped(edit, skipped.get(edit.state.name)),
    ),
    volumes: placement.records,
    plan,
  };
}

/** Without --prune, only the file that has deployed an orphan replaces it. A rollback removes its orphans unasked. */
function changeOf(
  drafts: readonly Draft[],
  { application, isRollback, orphans = [] }: PlanFacts,
  { catalog }: Cluster,
): Change {
  const specs = drafts.map((draft) => goalOfDraft(draft).spec);
  const stoppedFrom = new Map(drafts.map((draft) => [draft.version.spec.name, draft.stoppedFrom]));
  if (isRollback) return { specs, stoppedFrom, removed: orphans };
  const isOwn = (name: string): boolean => catalog.state(name)?.provenance?.source === application?.source;
  return {
    specs,
    stoppedFrom,
    orphans: application?.prune ? orphans : orphans.filter(isOwn),
    returnsToPaths: application?.replace,
  };
}

/** For drafts that change only the number of replicas, at once: those that do not fit stay pending, and nothing rolls back. */
export function planCounts(drafts: readonly Draft[], cluster: Cluster): Outcome {
  const specs = drafts.map((draft) => goalOfDraft(draft).spec);
  const placement = new Placement(cluster, new VolumeRecords(cluster.catalog));
  assertNoRivals(drafts, cluster);
  assertStandbyPossible(specs, [], cluster.catalog);
  const changes = drafts.map((draft) => compared(draft, { placement, specs, onlyScales: true }));
  const edits = drafts.flatMap(({ before, version, replicas, action }, index): Edit | [] => {
    if (!before || action === "none") return [];
    const stable = { version: version.version, replicas };
    const rollout: Rollout = {
      ...newRollout(cluster, [], false),
      phase: "deployed",
      startedAt: before.rollout.startedAt,
    };
    const event = withWarnings(
      `scaled from ${version.spec.replicas} to ${replicas}`,
      changes[index]!.warnings ?? [],
    );
    // A number of replicas other than 0 ends a restore's hold.
    const { stoppedBy: _stoppedBy, ...started } = before;
    return { state: { ...(replicas === 0 ? before : started), stable, target: stable, rollout }, event };
  });
  return { changes, edits };
}

export function scaleDraft(before: ServiceState, replicas: Target["replicas"], { catalog }: Cluster): Draft {
  const version = catalog.versionsInUse(before).at(-1)!;
  const diff = diffOf(version.spec, { ...version.spec, replicas });
  return {
    before,
    version,
    action: version.spec.replicas === replicas ? "none" : "scale",
    diff,
    warnings: [],
    replicas,
  };
}

export function withWarnings(event: string, warnings: readonly string[]): string {
  return [event, ...warnings].join("; warning: ");
}

function compared(draft: Draft, command: Command): ServiceChange {
  const { version, action, diff, stoppedFrom } = draft;
  const report = compareData(goalOfDraft(draft), { ...command, stoppedFrom });
  const warnings = [...draft.warnings, ...report.warnings];
  return {
    name: version.spec.name,
    action,
    version: version.version,
    diff,
    placement: [],
    ...report,
    warnings,
  };
}

/** Stored versions may be from different deploys, of which the later one gave a volume to another service. */
function assertNoRivals(drafts: readonly Draft[], cluster: Cluster): void {
  const running = drafts
    .filter(({ replicas, version }) => replicas !== 0 && version.spec.volumes.length > 0)
    .map(goalOfDraft);
  for (const [index, one] of running.entries())
    for (const other of running.slice(index + 1)) {
      const volume = contested(one, other, cluster.catalog);
      if (volume && !areKeptApart([one.spec, other.spec], cluster))
        throw conflict(
          `${one.spec.name} uses the volume ${volume.name}, and ${other.spec.name} would be a second writer; deploy a file that says which of them mount it`,
        );
    }
}

function replacesUnits({ action, before, version }: Draft, { catalog }: Cluster): boolean {
  if (action !== "update") return false;
  if (!before!.versions.includes(version.version)) return !version.unitsOf;
  return unitVersionOf(catalog.goalVersion(before!)!) !== unitVersionOf(version);
}

function withSkipped(edit: Edit, skipped: Rollout["skipped"]): Edit {
  return skipped ? { ...edit, state: { ...edit.state, rollout: { ...edit.state.rollout, skipped } } } : edit;
}

function goalOfDraft({ version, replicas }: Draft): Version {
  return withReplicas(version, replicas);
}

/** An unchanged service still records the files that deploy it. */
function editsOf(
  draft: Draft,
  names: readonly string[],
  { cause, provenance, application, leavesData }: PlanFacts,
  placement: Placement,
): Edit[] {
  const { cluster } = placement;
  const isChanged = draft.action !== "none";
  const planned = isChanged
    ? editOf(draft, names, cause, cluster)
    : unchangedEdit(draft.before!, cause, cluster);
  const kept =
    application?.startEmpty || leavesData
      ? withoutLeftImageData(planned.state, goalOfDraft(draft).spec, placement)
      : planned.state;
  const edit = { ...planned, state: cause === "deploy" ? withOwnNames(kept) : kept };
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

/**
 * Scales the former writers of the deploy's volumes to 0, so that they return if it fails. Without --prune only the same file may do
 * that, because a second file of the project sees all others' services as orphans.
 */
function stoppedOrphans(
  drafts: readonly Draft[],
  { application, isRollback, orphans = [] }: PlanFacts,
  cluster: Cluster,
): Draft[] {
  const stopped = new Map<string, Draft>();
  for (const { version: next, replicas } of orphans.length > 0 ? drafts : [])
    for (const { state } of replicas === 0 ? [] : conflictsOf(next, cluster, true)) {
      const mayStop = isRollback || application?.prune || state.provenance?.source === application?.source;
      if (!mayStop || !orphans.includes(state.name)) continue;
      // The next start of the project must leave out one that was stopped with it.
      const staysOff = state.stoppedFrom ? { stoppedFrom: 0 } : {};
      stopped.set(state.name, { ...scaleDraft(state, 0, cluster), action: "scale", ...staysOff });
    }
  return [...stopped.values()];
}

function editOf(draft: Draft, names: readonly string[], cause: string, cluster: Cluster): Edit {
  const { before, version, action, replicas, stoppedFrom } = draft;
  const { name } = version.spec;
  const target = { version: version.version, replicas };
  const peers = names.filter((other) => other !== name);
  const fresh = newRollout(
    cluster,
    peers,
    (replicas !== 0 &&
      prerequisitesOf(version.spec, cluster.catalog).some((other) => peers.includes(other))) ||
      (action !== "scale" && cause !== "rollback" && outagesOf(version, peers, cluster).length > 0),
  );
  const rollout = {
    ...fresh,
    ...(before && startingPoint(before, version, cluster)),
    ...(stoppedFrom !== undefined && { stoppedFrom }),
  };
  const { nextSerial = 1, pathHosts } = cluster.catalog.remains(name) ?? {};
  const start = before ?? { ...firstState(name, target, rollout), nextSerial, pathHosts };
  const base = { ...start, ...draft.restores };
  if (action === "scale")
    return { state: { ...base, target, rollout }, event: `${cause}: scaling to ${replicas}` };
  const lastTick = lastTickFor(base, version, cluster);
  if (base.versions.includes(version.version))
    return {
      state: { ...base, target, rollout, lastTick },
      event: `rollback to version ${version.version} requested`,
    };
  const state = { ...base, ...noMoves, target, rollout, lastTick };
  const remark = rollout.replaced ? `; it replaces the failing version ${rollout.replaced.version}` : "";
  return {
    ...withNewVersion(
      base,
      { ...state, failed: rollout.replaced ? withTargetFailed(base) : base.failed },
      version,
      cluster,
    ),
    event: `${cause}: version ${version.version} created${remark}`,
  };
}

/** Adds the version to those that are kept. `state` is what a command has made of `before`. */
export function withNewVersion(
  before: ServiceState,
  state: ServiceState,
  version: Version,
  cluster: Cluster,
): Edit {
  const versions = keptVersions(before, version, cluster);
  return {
    state: { ...state, versions, failed: state.failed.filter((each) => versions.includes(each)) },
    version: { ...version, replaces: before.stable?.version },
  };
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

function firstState(name: string, target: Target, rollout: Rollout): ServiceState {
  return {
    format: 2,
    name,
    stable: null,
    previous: null,
    target,
    rollout,
    versions: [],
    failed: [],
    nextSerial: 1,
    evicted: [],
    withdrawn: [],
    moves: 0,
    avoid: null,
    lastTick: 0,
    runs: [],
    ranFor: null,
    pulledFor: null,
    removing: false,
  };
}
