/** The commands on a whole project. Each checks its whole plan, and stores an operation that procedures.ts finishes. */

import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import { defaultProject } from "../../../../cluster/trust/core/project-patterns.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import { type Cluster, hostName } from "../../../rollout/controller/core/observe.ts";
import {
  type DeployRecord,
  emptyProject,
  type Lifetime,
  type ProjectRecord,
  putProject,
  storedProject,
} from "../../../rollout/controller/core/projects/project-record.ts";
import { promiseOf } from "../../../rollout/controller/core/standby/fast-failover.ts";
import {
  latestSpecsOf,
  misplacedVolumes,
  settingOf,
} from "../../../rollout/controller/core/standby/standby.ts";
import { standbyProblemTexts } from "../../../rollout/controller/core/standby/standby-problems.ts";
import { summaryOf } from "../../../rollout/controller/core/views/describe.ts";
import type { DeployResponse, ServiceSummary } from "../../../rollout/controller/core/views/views.ts";
import type { Write } from "../../../rollout/controller/core/writes.ts";
import { type Controller, freesSpace } from "../../../rollout/controller/shell/controller.ts";
import { nextNumber, withFailure, withRelease } from "../../../rollout/releases/core/release.ts";
import {
  beforeLastDeploy,
  failureNote,
  toRelease,
  type Undo,
  type WayBack,
} from "../../../rollout/releases/core/rollback.ts";
import {
  type ClientFailure,
  clientFailures,
  releaseListOf,
  releaseTitle,
} from "../../../rollout/releases/core/views.ts";
import type { ReleaseOrigin } from "../../../spec/model/application.ts";
import { assertDeletesData, assertProject, hasProject, projectOfSecret } from "../../../spec/model/grant.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { volumeId } from "../../../spec/model/volumes.ts";
import { claimTableOf } from "../../services/core/claim-table.ts";
import { assertClaimsFree } from "../../services/core/claims.ts";
import {
  assertEditsAllowed,
  assertNetworksUnchanged,
  assertSecretUnprotected,
  assertUnprotected,
} from "../../services/core/confinement.ts";
import {
  assertDeletable,
  assertNamedProject,
  decideCancelAll,
  decideWholeSwitch,
  type EarlierProject,
  earlierProject,
  imageHostsOf,
  projectRecord,
  removalChanges,
  servicesOf,
  statesIn,
  stillSwitching,
} from "../../services/core/project-commands.ts";
import {
  assertNoneOf,
  projectKinds,
  type RemovalRequest,
  type RemovalResult,
  type RolloutResult,
  type SwitchRequest,
  type SwitchResult,
} from "../../services/core/project-operations.ts";
import { type Draft, type Outcome, planRollout } from "../../services/core/project-plan.ts";
import { liveReleaseOf } from "../../services/core/releases.ts";
import { draftWithSecrets, oldSecretsOf } from "../../services/core/secret-values.ts";
import type { OperationPorts } from "../../services/shell/deploys.ts";
import { awaitRecords, beginRollout, operationsOn } from "../../services/shell/project-intents.ts";
import { assertSecretsKept, currentSecrets } from "../../services/shell/secret-rollouts.ts";
import { writeOutcome } from "../../services/shell/write-outcome.ts";
import { hostLossOf, type Surveyed } from "../core/host-loss.ts";
import {
  type DeployView,
  type HostLoss,
  healthOf,
  type ProjectStatus,
  type ProjectSummary,
  type Survival,
  survivalOf,
  unknownSurvival,
} from "../core/status.ts";
import { Surveys } from "./survey.ts";

export interface RemovalOptions {
  readonly volumes?: boolean;
  /** With `volumes`, the project's name. */
  readonly confirm?: string | undefined;
  readonly forget?: boolean;
}

export interface RollbackOptions {
  readonly force: boolean;
  readonly keepsSecrets: boolean;
  readonly leavesData?: boolean | undefined;
  /** The number of a release. */
  readonly to?: number | undefined;
  /** Right after a failed release, the rollback changes nothing. */
  readonly staysAfterFailure?: boolean;
  /** Only with `to`. */
  readonly isDryRun?: boolean;
}

export class Projects {
  readonly #controller: Controller;
  readonly #ports: OperationPorts;
  readonly #surveys: Surveys;
  readonly #grant: Grant | undefined;

  constructor(
    controller: Controller,
    ports: OperationPorts,
    grant: Grant | undefined,
    surveys: Surveys = new Surveys(controller, ports),
  ) {
    this.#surveys = surveys;
    this.#controller = controller;
    this.#ports = ports;
    this.#grant = grant;
  }

  async list(all: readonly ServiceSummary[]): Promise<ProjectSummary[]> {
    const [services, volumes] = [Map.groupBy(all, ({ name }) => projectOf(name)), this.#volumes()];
    const summaries = [...new Set([...services.keys(), ...volumes.keys()])]
      .filter((name) => hasProject(this.#grant, name))
      .sort()
      .map((name) => this.#summaryOf(name, services.get(name) ?? [], volumes.get(name) ?? []));
    if (summaries.length === 0) return [];
    const [servers, surveyed] = await Promise.all([
      this.#ports.servers(),
      Promise.all(summaries.map(({ name }) => this.#surveys.forList(name))),
    ]);
    return summaries.map((summary, index) => {
      const cluster = surveyed[index];
      if (!cluster) return { ...summary, survival: unknownSurvival };
      const losses = hostLossOf(statesIn(summary.name, cluster.catalog), servers, cluster);
      return { ...summary, survival: survivalIn(summary.name, losses, cluster) };
    });
  }

  #summaryNamed(project: string): ProjectSummary {
    const { cluster } = this.#controller;
    const services = statesIn(project, cluster.catalog).map((state) => summaryOf(state, cluster));
    const volumes = this.#volumes().get(project) ?? [];
    if (!hasProject(this.#grant, project) || services.length + volumes.length === 0)
      throw new ServiceError(
        "services.not-found",
        `project ${JSON.stringify(project)} not found; run agent project list`,
      );
    return this.#summaryOf(project, services, volumes);
  }

  async status(project: string): Promise<ProjectStatus> {
    const summary = this.#summaryNamed(project);
    const [servers, cluster] = await Promise.all([this.#ports.servers(), this.#surveys.fresh(project)]);
    const { lastDrill, drillEveryMs } = storedProject(project, cluster.catalog);
    const record = cluster.catalog.standby(project);
    const hasRole = record && (record.standby !== null || settingOf(latestSpecsOf(project, cluster.catalog)));
    const [move] = operationsOn(project, this.#controller, "pool-move");
    const hostLoss = hostLossOf(statesIn(project, cluster.catalog), servers, cluster);
    const isDue = !move?.log.length && misplacedVolumes(project, cluster).length > 0;
    return {
      ...summary,
      ...(isDue && { poolMove: move ? "running" : "due" }),
      survival: survivalIn(project, hostLoss, cluster),
      hostLoss,
      standby: hasRole
        ? {
            primary: hostName(record.primary, cluster),
            host: record.standby && hostName(record.standby, cluster),
            state: record.state,
            promise: promiseOf(project, record, cluster.failoverObstacle, cluster.catalog),
            lastDrill,
            drillEveryMs,
            problems: standbyProblemTexts(project, cluster),
          }
        : null,
      deploys: this.#recordOf(project).deploys.map(viewOf),
      ...releaseListOf(
        this.#recordOf(project),
        operationsOn(project, this.#controller, "deploy").map(({ id }) => id),
      ),
    };
  }

  async switch(project: string, stops: boolean, user: string | undefined): Promise<DeployResponse> {
    const kind = stops ? "stop" : "start";
    await this.#prepare(project);
    return this.#controller.change(
      (cluster, write) => {
        const { changes } = this.#wantSwitch(project, stops, cluster, write);
        const same = operationsOn(project, this.#controller, kind).find(({ state }) => state === "running");
        const services = [...changes, ...stillSwitching(project, stops, cluster)].map(({ name }) => name);
        if (same || services.length === 0) return { changes, operation: same?.id };
        const intent = { kind, subject: project, project, user, grant: this.#grant } as const;
        const operation = this.#controller.operations.begin<SwitchRequest, SwitchResult>(write, {
          ...intent,
          request: { services },
          result: { done: [] },
        });
        return { changes, operation };
      },
      stops ? freesSpace : {},
    );
  }

  async rollback(
    project: string,
    { force, keepsSecrets, leavesData, to, staysAfterFailure, isDryRun }: RollbackOptions,
    user: string | undefined,
  ): Promise<DeployResponse> {
    const [controller, grant] = [this.#controller, this.#grant];
    await this.#prepare(project);
    const cancel = ({ catalog }: Cluster): Outcome => decideCancelAll(servicesOf(project, catalog), catalog);
    if (to === undefined) {
      const { changes } = await writeOutcome(controller, grant, cancel, freesSpace);
      if (changes.length > 0) return { changes };
      const note = staysAfterFailure && failureNote(project, this.#recordOf(project));
      if (note) return { changes, notes: [note] };
    }
    const earlier = this.#earlier(project, to).drafts;
    const current = await currentSecrets(
      earlier.map(({ version }) => version),
      this.#ports,
    );
    const withSecrets = (draft: Draft): Draft =>
      draftWithSecrets(draft, current, keepsSecrets, controller.cluster);
    for (const { version } of earlier.map(withSecrets)) await assertSecretsKept(version, this.#ports);
    const decide = (cluster: Cluster, write: Write | null): Outcome & DeployResponse => {
      assertNoneOf(
        operationsOn(project, controller, ...projectKinds).filter(
          ({ result }) => !(result as Partial<RolloutResult>).isRecorded,
        ),
      );
      const { wayBack, drafts, orphans, notes } = this.#earlier(project, to);
      const claims = claimTableOf(cluster.catalog);
      for (const { version } of grant ? drafts : []) assertClaimsFree(version.spec, grant!, claims);
      for (const name of grant ? orphans : []) assertUnprotected(name, cluster.catalog);
      const { agentPorts } = this.#ports;
      const facts = {
        cause: "rollback",
        isRollback: true,
        grant,
        orphans,
        agentPorts,
        skipsDownMembers: force,
        leavesData,
      };
      const outcome = planRollout(drafts.map(withSecrets), facts, cluster);
      const intent = { cause: "rollback", user, grant, pruned: orphans, project, wayBack };
      return { ...outcome, orphans, notes, ...(write && beginRollout(outcome, intent, write, controller)) };
    };
    const {
      changes,
      orphans = [],
      notes = [],
      operation,
      plan,
      release,
    } = isDryRun
      ? decide(controller.cluster, null)
      : await writeOutcome(controller, grant, decide, freesSpace);
    // A client would follow an orphan that the rollout stops until after its removal.
    return {
      changes: changes.filter(({ name }) => !orphans.includes(name)),
      orphans,
      notes,
      operation,
      plan,
      release,
    };
  }

  #earlier(project: string, to?: number): EarlierProject & { wayBack: WayBack } {
    const { cluster } = this.#controller;
    const record = this.#recordOf(project);
    const present = servicesOf(project, cluster.catalog).map(({ name }) => name);
    const wayBack =
      to === undefined ? beforeLastDeploy(project, record) : toRelease(project, to, record, present);
    return { ...earlierProject(wayBack, record, cluster), wayBack };
  }

  /** Records a deploy that the cluster never accepted, so that the pipeline's rollback does not undo the one before it. */
  async recordFailure(
    project: string,
    failure: ClientFailure,
    origin: ReleaseOrigin,
    user: string | undefined,
  ): Promise<{ number: number }> {
    assertProject(this.#grant, project, project);
    await awaitRecords(this.#controller);
    return this.#controller.change((cluster, write) => {
      servicesOf(project, cluster.catalog);
      const record = this.#recordOf(project);
      const [number, reason] = [nextNumber(record), clientFailures[failure]];
      const release = {
        number,
        time: cluster.wallMs,
        cause: "deploy",
        user,
        ...origin,
        services: [],
        plan: [],
      };
      const added = withRelease(record, { ...release, result: "failed" });
      putProject(write, project, withFailure(added, number, reason), cluster.catalog);
      write.projectEvent(project, `${releaseTitle(release)} failed: ${reason}`);
      return { number };
    });
  }

  async previewRollback(project: string): Promise<{ oldSecrets: string[] }> {
    await this.#prepare(project);
    const { cluster } = this.#controller;
    const { catalog } = cluster;
    if (decideCancelAll(servicesOf(project, catalog), catalog).changes.length > 0) return { oldSecrets: [] };
    const { drafts } = this.#earlier(project);
    const current = await currentSecrets(
      drafts.map(({ version }) => version),
      this.#ports,
    );
    const names = drafts.flatMap(({ version, before }) =>
      oldSecretsOf(version, before && catalog.goalVersion(before), current),
    );
    return { oldSecrets: [...new Set(names)] };
  }

  /** The removal takes the place of the lifetime, so that a cancelled or failed one is not repeated. */
  async expire(project: string, { user, endsAt }: Lifetime): Promise<void> {
    await this.remove(project, { volumes: true, confirm: project }, user, ({ catalog }, write) => {
      const record = storedProject(project, catalog);
      if (record.lifetime?.endsAt !== endsAt) throw conflict("it has been deployed again");
      putProject(write, project, { ...record, lifetime: undefined }, catalog);
      for (const name of catalog.inProject(project).slice(0, 1))
        write.event(name, `the lifetime of ${project} has ended; removing it with its data`, "change");
    });
  }

  /** `before` adds to the transaction that starts the removal. */
  async remove(
    project: string,
    options: RemovalOptions,
    user: string | undefined,
    before?: (cluster: Cluster, write: Write) => void,
  ): Promise<DeployResponse> {
    const [controller, grant] = [this.#controller, this.#grant];
    const { volumes: deletesData = false, forget = false } = options;
    await this.#prepare(project);
    if (deletesData && options.confirm !== project)
      throw new ServiceError(
        "services.invalid",
        `the confirmation must be ${project}, in the parameter "confirm"; nothing was removed`,
      );
    if (deletesData) await controller.awaitLateHosts();
    const stored = deletesData && !this.#ports.lacksClusterKey ? await this.#ports.secrets.list() : [];
    const secrets = stored.map(({ name }) => name).filter((name) => projectOfSecret(name) === project);
    return controller.change((cluster, write) => {
      before?.(cluster, write);
      const { services, volumes, imageData } = this.#summaryNamed(project);
      if (deletesData && volumes.length + secrets.length + imageData.length > 0) assertDeletesData(grant);
      for (const { name } of grant ? services : []) assertUnprotected(name, cluster.catalog);
      if (grant) assertNetworksUnchanged([], cluster.catalog.inProject(project), cluster.catalog);
      for (const name of grant ? secrets : []) assertSecretUnprotected(name, project, cluster.catalog);
      const request = {
        deletesData: deletesData && (!grant || grant.deleteData === true),
        forget,
        volumes,
        secrets,
        imageHosts: imageHostsOf(project, cluster.catalog),
      };
      if (deletesData && !forget) assertDeletable(project, cluster);
      const changes = removalChanges(project, cluster);
      const removals = operationsOn(project, controller, "remove");
      const same = removals.find(
        (each) =>
          each.state === "running" && (each.request as RemovalRequest).deletesData === request.deletesData,
      );
      if (same) return { changes, operation: same.id };
      assertNoneOf(removals);
      for (const other of operationsOn(project, controller, ...projectKinds))
        controller.operations.end(write, other, "cancelled", "the project was removed");
      const result: RemovalResult = { removed: [], removedVolumes: [], removedSecrets: [] };
      return {
        changes,
        operation: controller.operations.begin(write, {
          kind: "remove",
          subject: project,
          project,
          user,
          grant,
          request,
          result,
        }),
      };
    }, freesSpace);
  }

  async #prepare(project: string): Promise<void> {
    assertProject(this.#grant, project, project);
    assertNamedProject(project);
    await awaitRecords(this.#controller);
    assertNoneOf(this.#controller.operations.holding(this.#controller.cluster.catalog.inProject(project)));
  }

  /** Records what is wanted. Returns the whole plan, which is checked now so that nothing is refused halfway. */
  #wantSwitch(project: string, stops: boolean, cluster: Cluster, write: Write): Outcome {
    assertNoneOf(operationsOn(project, this.#controller, "remove"));
    const whole = decideWholeSwitch(project, stops, cluster);
    if (this.#grant) assertEditsAllowed(whole.edits, this.#grant, cluster);
    for (const other of operationsOn(project, this.#controller, stops ? "start" : "stop"))
      this.#controller.operations.end(write, other, "cancelled", `a ${stops ? "stop" : "start"} replaced it`);
    putProject(write, project, { ...this.#recordOf(project), stopped: stops }, cluster.catalog);
    return whole;
  }

  #recordOf(project: string): ProjectRecord {
    return project === defaultProject ? emptyProject : projectRecord(project, this.#controller.cluster);
  }

  #volumes(): Map<string, string[]> {
    const groups = Map.groupBy(this.#controller.cluster.catalog.allVolumes(), ({ owner }) =>
      projectOf(owner),
    );
    return new Map([...groups].map(([project, volumes]) => [project, volumes.map(volumeId).sort()]));
  }

  #summaryOf(name: string, services: readonly ServiceSummary[], volumes: readonly string[]): ProjectSummary {
    const { cluster } = this.#controller;
    const states = statesIn(name, cluster.catalog);
    const record = this.#recordOf(name);
    const { stopped, source } = record;
    const { lifetime } = storedProject(name, cluster.catalog);
    const operation = operationsOn(name, this.#controller, ...projectKinds).at(-1);
    return {
      name,
      ...healthOf(
        services,
        operation?.kind,
        states.some(({ stoppedBy }) => stoppedBy),
      ),
      stopped,
      source,
      release: liveReleaseOf(record, cluster.catalog),
      ...(lifetime && { expiresAt: lifetime.endsAt }),
      operation: operation?.id ?? null,
      services,
      volumes,
      imageData: states.flatMap(({ name: service, imageData = [] }) =>
        imageData.map(({ machine, paths }) => ({ service, host: hostName(machine, cluster), paths })),
      ),
    };
  }
}

function survivalIn(project: string, losses: readonly HostLoss[], { catalog, wallMs }: Surveyed): Survival {
  const drill = catalog.standby(project)?.standby ? storedProject(project, catalog).lastDrill : undefined;
  return survivalOf(losses, drill, wallMs);
}

function viewOf({ time, cause, user, source, undo }: DeployRecord): DeployView {
  const named = (matches: (each: Undo) => unknown): string[] => undo.filter(matches).map(({ name }) => name);
  return {
    time,
    cause,
    user,
    path: source?.path ?? null,
    added: named(({ isNew }) => isNew),
    changed: named(({ isNew, isPruned }) => !isNew && !isPruned),
    pruned: named(({ isPruned }) => isPruned),
  };
}
