/** Records the operation that finishes a deploy or a rollback, in the transaction that starts its rollouts. */

import { defaultProject } from "../../../../cluster/trust/core/project-patterns.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import {
  countOf,
  type Lifetime,
  type ProjectRecord,
  projectKey,
  putProject,
  type Source,
  storedProject,
  undoOf,
} from "../../../rollout/controller/core/projects/project-record.ts";
import { isInProgress } from "../../../rollout/controller/core/records.ts";
import type { DeployResponse } from "../../../rollout/controller/core/views/views.ts";
import type { Write } from "../../../rollout/controller/core/writes.ts";
import type { Controller } from "../../../rollout/controller/shell/controller.ts";
import type { Operation, OperationKind } from "../../../rollout/operations/core/records.ts";
import {
  findRelease,
  foreignBuild,
  liveNumber,
  nextNumber,
  originOf,
  repeatsLive,
  withBuildOrigins,
  withLive,
  withRelease,
} from "../../../rollout/releases/core/release.ts";
import type { WayBack } from "../../../rollout/releases/core/rollback.ts";
import { releaseTitle } from "../../../rollout/releases/core/views.ts";
import type { Application } from "../../../spec/model/application.ts";
import { hasProject } from "../../../spec/model/grant.ts";
import { fullName, projectOf } from "../../../spec/model/names.ts";
import { inputsAfter } from "../core/inputs.ts";
import { projectRecord, statesIn } from "../core/project-commands.ts";
import {
  type NamedTarget,
  type RolloutOperation,
  type RolloutRequest,
  type RolloutResult,
  type SwitchRequest,
  stillRolling,
  withoutPruning,
} from "../core/project-operations.ts";
import type { Outcome } from "../core/project-plan.ts";
import { releasedServices } from "../core/releases.ts";

const recordingMsMax = 3000;

export interface RolloutIntent {
  readonly cause: string;
  readonly user?: string | undefined;
  readonly grant: Grant | undefined;
  readonly application?: Application | undefined;
  readonly pruned: readonly string[];
  /** The project's from now on. Only a deploy with an `application` sets or ends it. */
  readonly lifetime?: Lifetime | undefined;
  /** Of a rollback, or of a deploy that selects no service. */
  readonly project?: string | undefined;
  /** The digests that the client has just built. */
  readonly built?: readonly string[];
  /** For a rollback. */
  readonly wayBack?: WayBack;
}

export type Begun = Pick<DeployResponse, "operation" | "release">;

export function operationsOn(
  project: string,
  { operations }: Controller,
  ...kinds: readonly OperationKind[]
): Operation[] {
  return operations.active(...kinds).filter((each) => each.project === project);
}

/** True while a deploy or rollback waits for the rollouts of this service and its siblings. */
export function isInDeploy(service: string, { operations }: Controller): boolean {
  return operations
    .active<RolloutRequest, RolloutResult>("deploy", "rollback")
    .some(
      ({ request, result }) => !result.isRecorded && request.targets.some(({ name }) => name === service),
    );
}

/** A client may see that rollouts have ended, and send its next command, a moment before their operation records it. */
export async function awaitRecords(controller: Controller): Promise<void> {
  const { operations, cluster } = controller;
  const isBehind = ({ request, result }: RolloutOperation): boolean =>
    (!result.isRecorded || result.pruning.length > 0) &&
    stillRolling(request.targets, cluster.catalog).length === 0;
  const behind = (): number[] =>
    operations
      .active<RolloutRequest, RolloutResult>("deploy", "rollback")
      .filter(isBehind)
      .map(({ id }) => id);
  const awaited = behind();
  if (awaited.length === 0) return;
  await operations.changes
    .until(
      () =>
        controller.cluster.now > cluster.now + recordingMsMax || !behind().some((id) => awaited.includes(id)),
    )
    // The command's own write reports a lost leadership, in a way that lets it be repeated.
    .catch(() => {});
}

/** The result has no operation if there is nothing to finish. Throws ServiceError. */
export function beginRollout(
  outcome: Outcome,
  intent: RolloutIntent,
  write: Write,
  controller: Controller,
): Begun {
  const { cluster, operations } = controller;
  const { application, wayBack, user, grant } = intent;
  const names = outcome.changes.map(({ name }) => name);
  const projects = intent.project ? [intent.project] : [...new Set(names.map(projectOf))];
  const project = projects.length === 1 ? projects[0]! : null;
  const isNamed = project !== null && project !== defaultProject;
  const starts = intent.cause === "deploy" && !application?.only;
  for (const other of starts
    ? projects.flatMap((each) => operationsOn(each, controller, "stop", "start"))
    : [])
    if ((other.request as SwitchRequest).services.some((name) => names.includes(name)))
      operations.end(write, other, "cancelled", "a deploy replaced it");
  const targets = targetsOf(outcome, controller);
  const defined = application?.services.map((name) => fullName(name, project ?? defaultProject)) ?? [];
  const wanted = [...names, ...defined].filter((name) => !intent.pruned.includes(name));
  const inherited = takeOverPruning(targets, wanted, write, controller);
  // A repeated command leaves its orphans to the first one, or one deploy would be recorded as two.
  const running = operations
    .active<RolloutRequest, RolloutResult>("deploy")
    .filter(({ state }) => state === "running");
  const first = running.find(
    ({ request, result }) =>
      result.pruning.some((name) => intent.pruned.includes(name)) && hasTargets(targets, request.targets),
  );
  const pruning = [
    ...new Set([...intent.pruned.filter((name) => !first?.result.pruning.includes(name)), ...inherited]),
  ];
  const isSame = (other: RolloutOperation): boolean =>
    targets.length > 0 &&
    Boolean(other.grant) === Boolean(grant) &&
    hasTargets(other.request.targets, targets);
  const repeated = first ?? running.find(isSame);
  const isRepeated = repeated && outcome.edits.length + pruning.length === 0 && !wayBack;
  const isIdle = targets.length + pruning.length === 0 && !wayBack;
  const begin = (request: Partial<RolloutRequest>): number =>
    operations.begin<RolloutRequest, RolloutResult>(write, {
      kind: wayBack ? "rollback" : "deploy",
      subject: isNamed ? project : names.join(","),
      project,
      user,
      grant,
      request: { targets, rollout: cluster.catalog.registry.revision, ...request },
      result: { isRecorded: false, pruning, removed: [] },
    });
  if (!isNamed) return { operation: isRepeated ? repeated.id : isIdle ? undefined : begin({}) };

  const record = { ...projectRecord(project, cluster), ...(application && { lifetime: intent.lifetime }) };
  const save = (next: ProjectRecord, operation: number | undefined, number: number | undefined): Begun => {
    putProject(write, project, next, cluster.catalog);
    const found = findRelease(next, number);
    return {
      operation,
      release: found && { project, number: found.number, ...originOf(found) },
    };
  };
  if (isRepeated) return save(record, repeated.id, repeated.request.release);
  const source = sourceOf(application, record);
  const adds = wayBack?.undoes.length
    ? undefined
    : deployRecordOf(project, outcome, { ...intent, pruned: pruning }, controller);
  if (wayBack) {
    const { undoes, release } = wayBack;
    return save(record, begin({ adds, undoes: undoes[0], undoesAll: undoes, release }), release);
  }
  if (application?.keepsCount) return save(record, isIdle ? undefined : begin({}), undefined);
  const number = nextNumber(record);
  const own = { project, number, commit: application?.release?.commit };
  const others = cluster.catalog.namesUnder(projectKey("")).filter((name) => hasProject(grant, name));
  const services = withBuildOrigins(
    releasedServices(project, { targets, edits: outcome.edits, pruned: pruning }, cluster.catalog),
    [project, ...others].flatMap((name) => storedProject(name, cluster.catalog).releases ?? []),
    { built: intent.built, own },
  );
  const origin = originOf({ ...application?.release, build: foreignBuild(services, own) });
  const { plan = [] } = outcome;
  const inputs = application?.inputs?.files.map(({ name }) => name);
  const release = {
    number,
    time: cluster.wallMs,
    cause: intent.cause,
    user,
    ...origin,
    inputs,
    plan,
    services,
  };
  if (!isIdle) {
    const operation = begin({ source, adds, starts, release: number });
    return save(withRelease(record, { ...release, operation, result: "running" }), operation, number);
  }
  const unchanged = { ...record, source: source ?? record.source };
  if (repeatsLive(record, origin)) return save(unchanged, undefined, liveNumber(record));
  write.projectEvent(project, `${releaseTitle(release)} is live; it changed nothing`);
  return save(
    withLive(
      withRelease(unchanged, { ...release, result: "succeeded", deploy: record.deploys[0]?.id }),
      number,
    ),
    undefined,
    number,
  );
}

function hasTargets(all: readonly NamedTarget[], some: readonly NamedTarget[]): boolean {
  return some.every((one) => all.some(({ name, version }) => name === one.name && version === one.version));
}

/** A service that is deployed only for `agent service run` is no part of a release. */
function sourceOf(application: Application | undefined, record: ProjectRecord): Source | undefined {
  if (!application || application.keepsCount) return undefined;
  const { path = application.directory, profiles = [], services } = application;
  return { path, profiles, services, inputs: inputsAfter(record.source?.inputs, application) };
}

/** An unchanged service counts too while an earlier command's rollout of the same version is undecided. */
function targetsOf({ changes, edits }: Outcome, { cluster }: Controller): NamedTarget[] {
  const unchanged = changes.flatMap(({ name }) => cluster.catalog.state(name) ?? []);
  const states = new Map(
    [...unchanged, ...edits.map(({ state }) => state)].map((state) => [state.name, state]),
  );
  return [...states.values()]
    .filter(({ rollout }) => isInProgress(rollout.phase) && rollout.failure === null)
    .map(({ name, target }) => ({ name, ...target }));
}

/** No earlier operation may remove a `wanted` service. Returns the orphans of those whose rollout `targets` replace. */
function takeOverPruning(
  targets: readonly NamedTarget[],
  wanted: readonly string[],
  write: Write,
  { operations, cluster }: Controller,
): string[] {
  return operations.active<RolloutRequest, RolloutResult>("deploy", "rollback").flatMap((operation) => {
    const { request, result } = operation;
    const pruning = result.pruning.filter((name) => !wanted.includes(name));
    if (pruning.length < result.pruning.length)
      operations.put(write, {
        ...operation,
        request: withoutPruning(request, wanted),
        result: { ...result, pruning },
      });
    const isReplaced = stillRolling(request.targets, cluster.catalog).some(({ name, target }) =>
      targets.some((each) => each.name === name && each.version !== target.version),
    );
    return isReplaced && operation.state === "running" ? pruning : [];
  });
}

function deployRecordOf(
  project: string,
  { edits }: Outcome,
  intent: RolloutIntent,
  { cluster }: Controller,
): RolloutRequest["adds"] {
  const { catalog, wallMs } = cluster;
  const { cause, user, application, pruned } = intent;
  const id = catalog.registry.revision;
  const undo = undoOf(
    edits.filter(({ state }) => state.rollout.id === `${id}`),
    pruned,
    catalog,
  );
  if (undo.length === 0) return undefined;
  const isFirst =
    statesIn(project, catalog).every(({ stable }) => !stable) ||
    (projectRecord(project, cluster).deploys.length === 0 &&
      statesIn(project, catalog).every((state) => countOf(state) === 0));
  const source = sourceOf(application, projectRecord(project, cluster)) ?? null;
  return { id, time: wallMs, cause, user, source, undo: isFirst ? [] : undo };
}
