/** The service commands as the leader performs them. Their arguments come from clients and are checked here or in the cores. */

import type { Clock } from "../../../../base/ports.ts";
import { sleep } from "../../../../base/sleep.ts";
import type { Steps } from "../../../../base/steps.ts";
import { runSliced } from "../../../../base/time-slice.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import { runJobNow } from "../../../rollout/controller/core/jobs/job.ts";
import { type OneOffRequest, startOneOff } from "../../../rollout/controller/core/jobs/one-off.ts";
import { forceDrain, isDrainedHost } from "../../../rollout/controller/core/members/member-stops.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { decideRebalance } from "../../../rollout/controller/core/placement/rebalance.ts";
import { Plan } from "../../../rollout/controller/core/plan.ts";
import {
  emptyProject,
  prunedIn,
  putProject,
  storedProject,
} from "../../../rollout/controller/core/projects/project-record.ts";
import { versionsInUse } from "../../../rollout/controller/core/records.ts";
import { Timeline } from "../../../rollout/controller/core/timeline.ts";
import {
  explanationOf,
  historyOf,
  replicasOn,
  statusOf,
  summaryOf,
} from "../../../rollout/controller/core/views/describe.ts";
import type {
  DeployRequest,
  DeployResponse,
  MachineReplica,
  RebalanceResponse,
  ServiceExplanation,
  ServiceStatus,
  ServiceSummary,
  VersionView,
} from "../../../rollout/controller/core/views/views.ts";
import type { Write } from "../../../rollout/controller/core/writes.ts";
import {
  type Controller,
  freesSpace,
  type WriteOptions,
} from "../../../rollout/controller/shell/controller.ts";
import type { Wait } from "../../../rollout/operations/shell/changes.ts";
import { assertProject, hasProject, projectOfSecret, resolveGranted } from "../../../spec/model/grant.ts";
import type { ImagePin } from "../../../spec/model/image.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { serviceOfName } from "../../../spec/model/replica-unit.ts";
import { type ServiceSpec, serviceLimits } from "../../../spec/model/spec.ts";
import { assertOneOffWithinBudget } from "../core/budget.ts";
import { claimTableOf } from "../core/claim-table.ts";
import { assertClaimsFree, assertPortsFree } from "../core/claims.ts";
import {
  decideCancel,
  decidePin,
  decideRemove,
  decideRollback,
  decideScale,
  deployedSpec,
  removalProblem,
  rollbackVersion,
  stateOf,
} from "../core/commands.ts";
import { assertSecretUnprotected, assertUnprotected } from "../core/confinement.ts";
import { statesIn } from "../core/project-commands.ts";
import { assertNoneOf } from "../core/project-operations.ts";
import type { Outcome } from "../core/project-plan.ts";
import { assertDiffers, oldSecretsOf, withCurrentSecrets } from "../core/secret-values.ts";
import { Deploys, type OperationPorts, userName } from "./deploys.ts";
import { awaitRecords, operationsOn } from "./project-intents.ts";
import { assertSecretsKept, currentSecrets, SecretRollouts } from "./secret-rollouts.ts";
import { writeOutcome } from "./write-outcome.ts";

export interface SecretUse {
  readonly service: string;
  readonly versions: readonly number[];
  /** A route reads the secret as its users. */
  readonly hasUsers?: boolean;
}

type ForwardedDeploy = [
  services: unknown,
  dryRun: boolean,
  pull?: DeployRequest["pull"],
  application?: unknown,
  user?: unknown,
  force?: unknown,
  digests?: DeployRequest["digests"],
];

interface RollbackOptions {
  readonly force: boolean;
  readonly leavesData: boolean;
  readonly keepsSecrets?: boolean;
  readonly isDryRun?: boolean;
}

const attemptsMax = 40;
const retryMs = 50;
const sliceMs = 4;

export function summariesOf(
  controller: Controller,
  clock: Clock,
  grant: Grant | undefined,
): Promise<ServiceSummary[]> {
  function* steps(): Steps<ServiceSummary[]> {
    const summaries: ServiceSummary[] = [];
    for (const state of controller.cluster.catalog.states()) {
      if (hasProject(grant, projectOf(state.name))) summaries.push(summaryOf(state, controller.cluster));
      yield;
    }
    return summaries;
  }
  return runSliced(steps(), sliceMs, clock);
}

export class Operations {
  readonly #controller: Controller;
  readonly #ports: OperationPorts;
  readonly #grant: Grant | undefined;
  readonly #deploys: Deploys;
  readonly #secretRollouts: SecretRollouts;

  constructor(controller: Controller, ports: OperationPorts, grant?: Grant) {
    this.#controller = controller;
    this.#ports = ports;
    this.#grant = grant;
    this.#deploys = new Deploys(controller, ports, grant);
    this.#secretRollouts = new SecretRollouts(controller, ports, this.#deploys, grant);
    if (!grant) this.#secretRollouts.start();
  }

  /** The commands as a deployer may run them. */
  within(grant: Grant): Operations {
    return new Operations(this.#controller, this.#ports, grant);
  }

  /** Rejects unless a deployer may write the secret. */
  async checkSecret(name: string): Promise<null> {
    const project = projectOfSecret(name);
    assertProject(this.#grant, project, `the secret ${name}, read as NAME.PROJECT,`);
    assertSecretUnprotected(name, project, this.#controller.cluster.catalog);
    return null;
  }

  async list(): Promise<{ services: ServiceSummary[] }> {
    return { services: await summariesOf(this.#controller, this.#ports.clock, this.#grant) };
  }

  async status(name: string): Promise<ServiceStatus> {
    const { cluster } = this.#controller;
    return statusOf(stateOf(this.#resolve(name), cluster.catalog), cluster);
  }

  async watch(names: readonly string[], wait: Wait): Promise<{ services: ServiceStatus[]; cursor: number }> {
    if (names.length > serviceLimits.servicesPerDeploy)
      throw new ServiceError("services.invalid", `name at most ${serviceLimits.servicesPerDeploy} services`);
    const visible = [...new Set(names)].filter((name) => hasProject(this.#grant, projectOf(name)));
    return this.#controller.operations.changes.next(() => {
      const { cluster } = this.#controller;
      const states = visible.flatMap((name) => cluster.catalog.state(name) ?? []);
      return { services: states.map((state) => statusOf(state, cluster)) };
    }, wait);
  }

  async history(name: string): Promise<{ versions: VersionView[] }> {
    const { catalog } = this.#controller.cluster;
    return { versions: historyOf(stateOf(this.#resolve(name), catalog), catalog) };
  }

  async explain(name: string): Promise<ServiceExplanation> {
    const { cluster } = this.#controller;
    return explanationOf(stateOf(this.#resolve(name), cluster.catalog), cluster);
  }

  async replicasOn(machine: string): Promise<{ replicas: MachineReplica[] }> {
    return { replicas: replicasOn(machine, this.#controller.cluster) };
  }

  async removalProblem(host: string, machine: string): Promise<string | null> {
    return removalProblem(host, machine, this.#controller.cluster);
  }

  deploy(
    ...[services, dryRun, pull, application, user, force, digests]: ForwardedDeploy
  ): Promise<DeployResponse> {
    const options = { dryRun, force: force === true, ...(pull && { pull }), ...(digests && { digests }) };
    return this.#deploys.deploy({ services, application, user: userName(user), ...options });
  }

  /** For AutoUpdate=. It does nothing once another version is deployed. */
  updateImage(name: string, version: number, pin: ImagePin): Promise<DeployResponse> {
    const specsOf = (cluster: Cluster): ServiceSpec[] =>
      cluster.catalog.state(name)?.stable?.version === version ? [deployedSpec(name, cluster)] : [];
    const images = new Map([[name, { type: "found", pin } as const]]);
    return this.#deploys.apply(specsOf, { cause: "auto-update", images, pull: new Map([[name, "always"]]) });
  }

  async pinImage(name: string, version: number, pin: ImagePin): Promise<null> {
    await this.#change(({ catalog }) => ({ edits: decidePin(name, version, pin, catalog) }));
    return null;
  }

  restart(name: string, user?: unknown, force?: unknown): Promise<DeployResponse> {
    return this.#deploys.apply((cluster) => [deployedSpec(this.#resolve(name), cluster)], {
      cause: "restart",
      user: userName(user),
      skipsDownMembers: force === true,
      force: true,
    });
  }

  async scale(name: string, replicas: unknown, leavesData?: unknown): Promise<DeployResponse> {
    const { changes } = await this.#change(
      (cluster) => decideScale(this.#resolve(name), replicas, cluster, leavesData === true),
      freesSpace,
    );
    return { changes };
  }

  /** A dry run is a command of its own, because a leader of the previous release would ignore an option and make the change. */
  async planScale(name: string, replicas: unknown, leavesData?: unknown): Promise<DeployResponse> {
    const { cluster } = this.#controller;
    return { changes: decideScale(this.#resolve(name), replicas, cluster, leavesData === true).changes };
  }

  planRollback(name: string, version: number, options: RollbackOptions): Promise<DeployResponse> {
    return this.#rollback(name, Number(version), { ...options, isDryRun: true });
  }

  rollback(given: string, wanted: unknown, force?: unknown, leavesData?: unknown): Promise<DeployResponse> {
    return this.#rollback(given, wanted, { force: force === true, leavesData: leavesData === true });
  }

  rollbackWithSecrets(
    given: string,
    wanted: unknown,
    force?: unknown,
    leavesData?: unknown,
  ): Promise<DeployResponse> {
    return this.#rollback(given, wanted, {
      force: force === true,
      leavesData: leavesData === true,
      keepsSecrets: true,
    });
  }

  async previewRollback(given: string, wanted: unknown): Promise<{ oldSecrets: string[] }> {
    const name = this.#resolve(given);
    const { catalog } = this.#controller.cluster;
    if ((wanted ?? null) === null && decideCancel(name, catalog)) return { oldSecrets: [] };
    const [version, running] = [
      rollbackVersion(name, wanted, catalog),
      catalog.goalVersion(stateOf(name, catalog)),
    ];
    return { oldSecrets: oldSecretsOf(version, running, await currentSecrets([version], this.#ports)) };
  }

  async #rollback(
    given: string,
    wanted: unknown,
    { keepsSecrets, isDryRun, ...choices }: RollbackOptions,
  ): Promise<DeployResponse> {
    const name = this.#resolve(given);
    if (wanted === undefined || wanted === null) {
      const { changes } = await this.#change(
        ({ catalog }) => decideCancel(name, catalog) ?? { edits: [], changes: [] },
        freesSpace,
      );
      if (changes.length > 0) return { changes };
    }
    const chosen = rollbackVersion(name, wanted, this.#controller.cluster.catalog);
    const current = await currentSecrets([chosen], this.#ports);
    await assertSecretsKept(
      keepsSecrets ? withCurrentSecrets(chosen, current, this.#controller.cluster) : chosen,
      this.#ports,
    );
    const decide = (cluster: Cluster): Outcome => {
      assertNoneOf(operationsOn(projectOf(name), this.#controller, "remove"));
      const running = cluster.catalog.goalVersion(stateOf(name, cluster.catalog));
      const earlier = rollbackVersion(name, wanted, cluster.catalog);
      const version = keepsSecrets ? withCurrentSecrets(earlier, current, cluster) : earlier;
      assertDiffers(earlier, version, running);
      const claims = claimTableOf(cluster.catalog);
      if (this.#grant) assertClaimsFree(version.spec, this.#grant, claims);
      assertPortsFree([version], this.#ports.agentPorts, claims);
      return decideRollback(version, cluster, {
        ...choices,
        oldSecrets: oldSecretsOf(version, running, current),
      });
    };
    const { changes } = isDryRun ? decide(this.#controller.cluster) : await this.#change(decide, freesSpace);
    return { changes };
  }

  /** Unlike `rollback`, it does nothing to a rollout that has finished or been replaced in the meantime. */
  async abort(given: string, version: number): Promise<DeployResponse> {
    const name = this.#resolve(given);
    const { changes } = await this.#change(({ catalog }) => {
      const outcome = decideCancel(name, catalog);
      if (outcome && catalog.state(name)?.target.version === version) return outcome;
      throw conflict(`the rollout of version ${version} of ${name} has ended; nothing was changed`);
    }, freesSpace);
    return { changes };
  }

  /** Waits briefly for the records to go, so that a deploy of the same name can follow. Replicas may still be stopping. */
  async remove(given: string): Promise<{ name: string }> {
    // A repeated removal must not go on to the service of a project.
    const name =
      !this.#grant && this.#controller.cluster.catalog.remains(given) ? given : this.#resolve(given);
    const { cluster } = this.#controller;
    const project = projectOf(name);
    await awaitRecords(this.#controller);
    const decide = ({ catalog }: Cluster, write: Write): Pick<Outcome, "edits"> => {
      const isLast = statesIn(project, catalog).every((each) => each.name === name || each.removing);
      const { lifetime } = storedProject(project, catalog);
      if (isLast) putProject(write, project, lifetime ? { ...emptyProject, lifetime } : null, catalog);
      return { edits: [decideRemove(name, catalog)] };
    };
    const withFiles = [name, ...prunedIn(storedProject(project, cluster.catalog), cluster.catalog)];
    await this.#controller.deploys.run(() =>
      this.#deploys.contents.pruning(withFiles, () => this.#change(decide, freesSpace)),
    );
    for (let i = 0; i < attemptsMax && this.#controller.cluster.catalog.state(name)?.removing; i++)
      await sleep(this.#ports.clock, retryMs);
    return { name };
  }

  async startOneOff(name: string, request: OneOffRequest): Promise<{ unit: string }> {
    await this.#secretRollouts.refreshJob(this.#resolve(name));
    return this.#plan(
      this.#resolve(name),
      (plan) => {
        const unit = startOneOff(plan, request);
        if (this.#grant) assertOneOffWithinBudget(plan.state, this.#grant, plan.cluster);
        return { unit };
      },
      freesSpace,
    );
  }

  stopOneOff(unit: string): Promise<null> {
    return this.#plan(
      serviceOfName(unit) ?? "",
      (plan) => {
        for (const each of plan.oneOffs) if (each.name === unit) plan.removeNow(each, "its session failed");
        return null;
      },
      freesSpace,
    );
  }

  async stopMembersOn(machine: string): Promise<{ units: string[] }> {
    const { catalog } = this.#controller.cluster;
    // The client may have drained it through another server a moment ago.
    for (let attempt = 0; !isDrainedHost(machine, catalog); attempt++) {
      if (attempt === attemptsMax)
        throw conflict("the machine is not drained; run agent machine drain HOST --force");
      await sleep(this.#ports.clock, retryMs);
    }
    const units: string[] = [];
    for (const { service } of replicasOn(machine, this.#controller.cluster))
      units.push(...(await this.#plan(service, (plan) => forceDrain(plan, machine))));
    return { units };
  }

  async runJob(name: string): Promise<{ name: string; unit: string }> {
    await this.#secretRollouts.refreshJob(this.#resolve(name));
    return this.#plan(this.#resolve(name), (plan) => ({ name: plan.state.name, unit: runJobNow(plan) }));
  }

  async rebalance(names: readonly string[]): Promise<RebalanceResponse> {
    const { catalog } = this.#controller.cluster;
    const states =
      names.length > 0 ? names.map((name) => stateOf(this.#resolve(name), catalog)) : catalog.states();
    const moving: RebalanceResponse["moving"][number][] = [];
    for (const [index, { name }] of states.entries()) {
      if (index % 20 === 19) await sleep(this.#ports.clock, 0);
      const result = await this.#change((cluster) =>
        decideRebalance(stateOf(name, cluster.catalog), cluster),
      );
      moving.push(...result.moving);
    }
    return { moving };
  }

  /** The services that run with the secret, each with the values that its kept versions use. */
  async usersOfSecret(secret: string): Promise<SecretUse[]> {
    const { catalog } = this.#controller.cluster;
    return catalog.states().flatMap((state) => {
      const used = (versions: readonly number[]): number[] =>
        versions.flatMap((each) => {
          const pins = catalog.version(state.name, each)?.secretVersions ?? {};
          return Object.hasOwn(pins, secret) ? pins[secret]! : [];
        });
      const routes = catalog.version(state.name, state.target.version)?.spec.routes;
      const hasUsers = routes?.some(({ basicAuth }) => basicAuth === secret);
      return used(versionsInUse(state)).length > 0
        ? { service: state.name, versions: used(state.versions), ...(hasUsers && { hasUsers }) }
        : [];
    });
  }

  async rollSecret(secret: string): Promise<DeployResponse> {
    const users = await this.usersOfSecret(secret);
    return this.#secretRollouts.roll(
      secret,
      users.map(({ service }) => service),
    );
  }

  #resolve(name: string): string {
    return resolveGranted(this.#grant, name, this.#controller.cluster.catalog.names);
  }

  #plan<Result>(name: string, decide: (plan: Plan) => Result, options?: WriteOptions): Promise<Result> {
    return this.#controller.change((cluster, write) => {
      if (this.#grant) assertUnprotected(name, cluster.catalog);
      const plan = new Plan(stateOf(name, cluster.catalog), cluster, new Timeline());
      const result = decide(plan);
      if (!plan.isEmpty) write.plan(plan);
      return result;
    }, options);
  }

  #change<Result extends Pick<Outcome, "edits" | "volumes">>(
    decide: (cluster: Cluster, write: Write) => Result,
    options?: WriteOptions,
  ): Promise<Result> {
    return writeOutcome(this.#controller, this.#grant, decide, options);
  }
}
