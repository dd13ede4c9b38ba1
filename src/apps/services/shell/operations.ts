/** The service commands as the leader performs them. Their arguments come from clients and are checked here or in the cores. */

import type { Grant } from "../../../api/core/access.ts";
import type { Clock } from "../../../base/ports.ts";
import { SerialQueue } from "../../../base/serial-queue.ts";
import { sleep } from "../../../base/sleep.ts";
import type { Steps } from "../../../base/steps.ts";
import { runSliced } from "../../../base/time-slice.ts";
import { type Application, readApplication, withDependencies } from "../../spec/application.ts";
import { conflict, ServiceError } from "../../spec/errors.ts";
import {
  assertProject,
  deployProject,
  forbidden,
  hasProject,
  projectOfImage,
  projectOfSecret,
  resolveGranted,
} from "../../spec/grant.ts";
import type { ImagePin, PullPolicy } from "../../spec/image.ts";
import { keepsData } from "../../spec/mounts.ts";
import { fullName, projectOf } from "../../spec/names.ts";
import { serviceOfName } from "../../spec/replica-unit.ts";
import { type ServiceSpec, secretNamesOf } from "../../spec/spec.ts";
import { checkedSpecs } from "../../spec/validate.ts";
import {
  decideCancel,
  decidePin,
  decideRemove,
  decideRollback,
  decideScale,
  deployedSpec,
  rollbackVersion,
  stateOf,
} from "../core/commands.ts";
import {
  assertAllowed,
  assertClaimsFree,
  assertDeployAllowed,
  assertEditAllowed,
  assertSecretUnprotected,
  assertUnprotected,
  pullsFrom,
} from "../core/confinement.ts";
import { boundSpecs, type DeployFacts, decideDeploy, type Outcome } from "../core/deploy.ts";
import { explanationOf, historyOf, replicasOn, statusOf, summaryOf } from "../core/describe.ts";
import { assertPortsFree } from "../core/guards.ts";
import type { ImageLookup, RegistryAccess } from "../core/image-choice.ts";
import { runJobNow } from "../core/job.ts";
import { withLabelRoutes } from "../core/label-routes.ts";
import { forceDrain, isDrainedHost } from "../core/member-stops.ts";
import type { Cluster } from "../core/observe.ts";
import { type OneOffRequest, startOneOff } from "../core/one-off.ts";
import { Plan } from "../core/plan.ts";
import {
  decideProjectCancel,
  decideProjectRollback,
  decideStart,
  decideStop,
  previousVersions,
} from "../core/project-commands.ts";
import { planProject, selectionOf } from "../core/projects.ts";
import { decideRebalance } from "../core/rebalance.ts";
import { type Version, versionsInUse } from "../core/records.ts";
import { Timeline } from "../core/timeline.ts";
import type {
  DeployResponse,
  MachineReplica,
  RebalanceResponse,
  ServiceExplanation,
  ServiceStatus,
  ServiceSummary,
  VersionView,
} from "../core/views.ts";
import { type Controller, freesSpace, NotWrittenError, type WriteOptions } from "./controller.ts";
import { DeployContents, type SecretStore } from "./deploy-contents.ts";
import { type PathSearchPorts, searchPaths, searchVolumes } from "./path-search.ts";

export interface OperationPorts extends PathSearchPorts {
  readonly clock: Clock;
  readonly agentPorts: readonly number[];
  readonly serverNames: () => readonly string[];
  /** Absent names do not exist. Rejects in a cluster without secrets. */
  readonly secretVersions: (names: readonly string[]) => Promise<ReadonlyMap<string, number>>;
  readonly secrets: SecretStore;
  readonly lacksClusterKey?: boolean;
  readonly hasSecret: (name: string, version: number) => Promise<boolean>;
  /** Whether an overlay network is configured, even if no host has joined it yet. */
  readonly hasOverlay: () => Promise<boolean>;
  /** Without it, no version is pinned to an image. */
  readonly lookUpImage?:
    | ((
        image: string,
        pull: PullPolicy | undefined,
        isDryRun: boolean,
        access?: RegistryAccess,
      ) => Promise<ImageLookup>)
    | undefined;
}

export interface SecretUse {
  readonly service: string;
  readonly versions: readonly number[];
  /** A route reads the secret as its users. */
  readonly hasUsers?: boolean;
}

const attemptsMax = 40;
const retryMs = 50;
const sliceMs = 4;

const userLengthMax = 128;

/** An agent of an earlier release forwards no user. */
function userName(given: unknown): string | undefined {
  return typeof given === "string" ? given.slice(0, userLengthMax) : undefined;
}

/** Whether a missing host would change what the deploy decides, rather than only delay a replica. */
function dependsOnHosts(spec: ServiceSpec): boolean {
  return keepsData(spec) || spec.replicas === "all";
}

const deployerCommands = [
  "list",
  "status",
  "history",
  "explain",
  "deploy",
  "deployApplication",
  "restart",
  "scale",
  "rollback",
  "abort",
  "remove",
  "startOneOff",
  "runJob",
  "checkSecret",
  "stopProject",
  "startProject",
  "rollbackProject",
] as const;

export class Operations {
  readonly #controller: Controller;
  readonly #ports: OperationPorts;
  /** Two applications must not both find a name free, and one deploy must not prune the files of another. */
  readonly #queue: SerialQueue;
  readonly #grant: Grant | undefined;

  constructor(controller: Controller, ports: OperationPorts, queue = new SerialQueue(), grant?: Grant) {
    this.#controller = controller;
    this.#ports = ports;
    this.#queue = queue;
    this.#grant = grant;
  }

  /** Runs a command of a deployer. */
  async confined(grant: Grant, operation: string, args: readonly unknown[]): Promise<unknown> {
    const command = deployerCommands.find((each) => each === operation);
    if (!command) throw forbidden("this command needs the operator role");
    const operations = new Operations(this.#controller, this.#ports, this.#queue, grant);
    return Reflect.apply(operations[command], operations, args);
  }

  /** Rejects unless a deployer may write the secret. */
  async checkSecret(name: string): Promise<null> {
    const project = projectOfSecret(name);
    assertProject(this.#grant, project, `the secret ${name}, read as NAME.PROJECT,`);
    assertSecretUnprotected(name, project, this.#controller.cluster.catalog);
    return null;
  }

  async list(): Promise<{ services: ServiceSummary[] }> {
    return { services: await runSliced(this.#summaries(), sliceMs, this.#ports.clock) };
  }

  *#summaries(): Steps<ServiceSummary[]> {
    const summaries: ServiceSummary[] = [];
    for (const state of this.#controller.cluster.catalog.states()) {
      if (hasProject(this.#grant, projectOf(state.name)))
        summaries.push(summaryOf(state, this.#controller.cluster));
      yield;
    }
    return summaries;
  }

  async status(name: string): Promise<ServiceStatus> {
    const { cluster } = this.#controller;
    return statusOf(stateOf(this.#resolve(name), cluster.catalog), cluster);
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

  async deploy(
    services: unknown,
    dryRun: boolean,
    policies?: Readonly<Record<string, PullPolicy>>,
    application?: unknown,
    user?: unknown,
    force?: unknown,
  ): Promise<DeployResponse> {
    if (application || this.#grant)
      return this.deployApplication(services, dryRun, policies, application ?? {}, user, force);
    const specs = checkedSpecs(services);
    const pull = new Map(Object.entries(policies ?? {}));
    if (specs.some(dependsOnHosts)) await this.#controller.awaitLateHosts();
    return this.#deploy(() => specs, {
      cause: "deploy",
      user: userName(user),
      skipsDownMembers: force === true,
      dryRun,
      pull,
      images: await this.#lookUpImages(specs, pull, dryRun),
    });
  }

  async deployApplication(
    services: unknown,
    dryRun: boolean,
    policies?: Readonly<Record<string, PullPolicy>>,
    json?: unknown,
    user?: unknown,
    force?: unknown,
  ): Promise<DeployResponse> {
    const [given, application] = [checkedSpecs(services), this.#applicationOf(json)];
    // With `never`, each host would run its own image of that name.
    const pull = new Map(
      Object.entries(policies ?? {}).filter(([, policy]) => !this.#grant || policy !== "never"),
    );
    if (given.some(dependsOnHosts)) await this.#controller.awaitLateHosts();
    const images = await this.#lookUpImages(
      application.only ? withDependencies(application.only, given) : given,
      pull,
      dryRun,
      this.#grant && application.project,
    );
    return this.#queue.run(async () => {
      const { cluster } = this.#controller;
      const unrouted = planProject(given, application, cluster, this.#grant !== undefined);
      if (this.#grant) assertDeployAllowed(unrouted, application, cluster.catalog);
      const routed = withLabelRoutes(unrouted, application, cluster, this.#ports.lacksClusterKey === true);
      const plan = { ...unrouted, specs: routed.specs, notes: [...unrouted.notes, ...routed.notes] };
      const { project, provenance, orphans, notes } = plan;
      const renamed = <Value>(map: Map<string, Value>): Map<string, Value> =>
        new Map([...map].map(([name, value]) => [fullName(name, project), value]));
      const selection = selectionOf(plan, application, cluster.catalog);
      const selected = plan.specs.filter(({ name }) => selection?.has(name) ?? true);
      const how = {
        selection,
        cause: "deploy",
        user: userName(user),
        skipsDownMembers: force === true,
        pull: renamed(pull),
        images: renamed(images),
        provenance,
        application,
        orphans,
      };
      const deploy = async (dryRun: boolean): Promise<DeployResponse> => {
        const { specs, secretVersions } = await this.#contents.store(
          { ...plan, specs: selected },
          application,
          dryRun,
        );
        const checked = checkedSpecs(plan.specs.map((spec) => specs[selected.indexOf(spec)] ?? spec));
        for (const spec of this.#grant ? specs : [])
          assertAllowed({ spec, network: spec.network ?? "overlay" }, cluster.catalog);
        // A mount can get its owner from a service that is not selected.
        for (const spec of this.#grant && selection ? boundSpecs(checked, how, cluster) : [])
          if (selection?.has(spec.name)) assertAllowed({ spec, network: "overlay" }, cluster.catalog);
        const response = await this.#deploy(() => checked, { ...how, dryRun }, secretVersions);
        return { ...response, ...(orphans.length > 0 && { orphans }), ...(notes.length > 0 && { notes }) };
      };
      if (dryRun) return deploy(true);
      // A deploy that is refused must not change a secret.
      if (application.secrets.length + application.contents.length > 0) await deploy(true);
      return this.#contents.pruning(
        plan.specs.map(({ name }) => name),
        () => deploy(false),
      );
    });
  }

  /** For AutoUpdate=. It does nothing once another version is deployed. */
  updateImage(name: string, version: number, pin: ImagePin): Promise<DeployResponse> {
    const specsOf = (cluster: Cluster): ServiceSpec[] =>
      cluster.catalog.state(name)?.stable?.version === version ? [deployedSpec(name, cluster)] : [];
    const images = new Map([[name, { type: "found", pin } as const]]);
    return this.#deploy(specsOf, { cause: "auto-update", images, pull: new Map([[name, "always"]]) });
  }

  async pinImage(name: string, version: number, pin: ImagePin): Promise<null> {
    await this.#change(({ catalog }) => ({ edits: decidePin(name, version, pin, catalog) }));
    return null;
  }

  restart(name: string, user?: unknown, force?: unknown): Promise<DeployResponse> {
    return this.#deploy((cluster) => [deployedSpec(this.#resolve(name), cluster)], {
      cause: "restart",
      user: userName(user),
      skipsDownMembers: force === true,
      force: true,
    });
  }

  async scale(name: string, replicas: unknown): Promise<DeployResponse> {
    const { changes } = await this.#change(
      (cluster) => decideScale(this.#resolve(name), replicas, cluster),
      freesSpace,
    );
    return { changes };
  }

  async rollback(given: string, wanted: unknown, force?: unknown): Promise<DeployResponse> {
    const name = this.#resolve(given);
    if (wanted === undefined || wanted === null) {
      const { changes } = await this.#change(
        ({ catalog }) => decideCancel(name, catalog) ?? { edits: [], changes: [] },
        freesSpace,
      );
      if (changes.length > 0) return { changes };
    }
    await this.#assertSecretsKept(rollbackVersion(name, wanted, this.#controller.cluster.catalog));
    const { changes } = await this.#change((cluster): Outcome => {
      const version = rollbackVersion(name, wanted, cluster.catalog);
      if (this.#grant) assertClaimsFree(version.spec, cluster.catalog);
      assertPortsFree([version], this.#ports.agentPorts, cluster.catalog);
      return decideRollback(version, this.#ports.serverNames(), cluster, force === true);
    }, freesSpace);
    return { changes };
  }

  async stopProject(project: string, inOrder: boolean): Promise<DeployResponse> {
    assertProject(this.#grant, project, project);
    const { changes } = await this.#change((cluster) => decideStop(project, inOrder, cluster), freesSpace);
    return { changes };
  }

  async startProject(project: string, inOrder: boolean): Promise<DeployResponse> {
    assertProject(this.#grant, project, project);
    const { changes } = await this.#change((cluster) => decideStart(project, inOrder, cluster));
    return { changes };
  }

  async rollbackProject(project: string, force: boolean): Promise<DeployResponse> {
    assertProject(this.#grant, project, project);
    const cancelled = await this.#change(({ catalog }) => decideProjectCancel(project, catalog), freesSpace);
    if (cancelled.changes.length > 0) return { changes: cancelled.changes };
    for (const version of previousVersions(project, this.#controller.cluster).versions)
      await this.#assertSecretsKept(version);
    const { changes, notes } = await this.#change((cluster) => {
      const { versions, notes } = previousVersions(project, cluster);
      for (const { spec } of this.#grant ? versions : []) assertClaimsFree(spec, cluster.catalog);
      assertPortsFree(versions, this.#ports.agentPorts, cluster.catalog);
      return { ...decideProjectRollback(versions, this.#ports.serverNames(), cluster, force), notes };
    }, freesSpace);
    return { changes, notes };
  }

  async #assertSecretsKept({ spec, secretVersions }: Version): Promise<void> {
    for (const [secret, version] of Object.entries(secretVersions)) {
      if (await this.#ports.hasSecret(secret, version)) continue;
      const problem = `that version of ${spec.name} uses a value of the secret ${secret} that has been deleted`;
      throw conflict(`${problem}; deploy its file again instead`);
    }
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
    await this.#queue.run(() =>
      this.#contents.pruning([name], () =>
        this.#change(({ catalog }) => ({ edits: [decideRemove(name, catalog)] }), freesSpace),
      ),
    );
    for (let i = 0; i < attemptsMax && this.#controller.cluster.catalog.state(name)?.removing; i++)
      await sleep(this.#ports.clock, retryMs);
    return { name };
  }

  startOneOff(name: string, request: OneOffRequest): Promise<{ unit: string }> {
    return this.#plan(
      this.#resolve(name),
      (plan) => ({
        unit: startOneOff(plan, request, this.#ports.serverNames()),
      }),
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

  runJob(name: string): Promise<{ name: string; unit: string }> {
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

  /** Each service rolls by itself. One that cannot does not keep the others from it. */
  async rollSecret(secret: string): Promise<DeployResponse> {
    const changes: DeployResponse["changes"][number][] = [];
    const problems: string[] = [];
    for (const { service } of await this.usersOfSecret(secret)) {
      const { catalog } = this.#controller.cluster;
      const spec = catalog.version(service, catalog.state(service)?.target.version)?.spec;
      // A new version would run a finished job again.
      if (spec?.mode === "job" && spec.schedule === null) continue;
      await this.#deploy((cluster) => [deployedSpec(service, cluster)], {
        cause: `secret ${secret} updated`,
      }).then(
        (response) => changes.push(...response.changes),
        (error: unknown) => {
          if (!(error instanceof ServiceError) || error instanceof NotWrittenError) throw error;
          problems.push(error.message);
        },
      );
    }
    if (problems.length > 0) throw new ServiceError("services.conflict", problems.join("; "));
    return { changes };
  }

  get #contents(): DeployContents {
    return new DeployContents(
      this.#ports.secrets,
      this.#controller.cluster.catalog,
      this.#grant !== undefined,
    );
  }

  #resolve(name: string): string {
    return resolveGranted(this.#grant, name, this.#controller.cluster.catalog.names);
  }

  /** A deployer's project is always isolated, as with -p. */
  #applicationOf(json: unknown): Application {
    const application = readApplication(json);
    if (!this.#grant) return application;
    return { ...application, project: deployProject(this.#grant, application.project), explicit: true };
  }

  /** Never leaves the name to the hosts, whose podman has the images of all projects. */
  async #lookUpInProject(image: string, project: string, dryRun: boolean): Promise<ImageLookup> {
    const isOwn = projectOfImage(image) === project && !image.includes("@");
    const access = pullsFrom(image, project, this.#controller.cluster.catalog) ? "login" : "anonymous";
    const lookup = await this.#ports.lookUpImage!(
      image,
      isOwn ? "never" : undefined,
      dryRun,
      isOwn ? undefined : access,
    );
    if (lookup.type === "found" || lookup.type === "failed") return lookup;
    // A dry run builds nothing.
    if (isOwn && dryRun) return { type: "hosts", problem: null };
    const problem = `${image} is not an image of the project; deploy with --build, or push it as localhost/${project}.project/NAME`;
    return { type: "failed", problem };
  }

  async #deploy(
    specsOf: (cluster: Cluster) => readonly ServiceSpec[],
    how: Pick<
      DeployFacts,
      | "cause"
      | "user"
      | "force"
      | "skipsDownMembers"
      | "selection"
      | "dryRun"
      | "images"
      | "pull"
      | "provenance"
      | "application"
      | "orphans"
    >,
    ownSecrets: ReadonlyMap<string, number> = new Map(),
  ): Promise<DeployResponse> {
    const { cluster } = this.#controller;
    const machines = [...cluster.table.machines.values()];
    const hasOverlay =
      machines.some(({ report }) => report.machine.offer?.features.includes("overlay")) ||
      (await this.#ports.hasOverlay());
    const secretVersions = new Map([...(await this.#secretVersions(specsOf(cluster))), ...ownSecrets]);
    const bound = (): readonly ServiceSpec[] => boundSpecs(specsOf(cluster), how, cluster);
    await searchVolumes(bound(), cluster, this.#ports);
    const facts = {
      ...how,
      isDeployer: this.#grant !== undefined,
      secretVersions,
      hasOverlay,
      lacksClusterKey: this.#ports.lacksClusterKey,
      paths: await searchPaths(bound(), cluster, this.#ports),
      agentPorts: this.#ports.agentPorts,
      serverNames: this.#ports.serverNames(),
    };
    const { changes } = await this.#change((now) => decideDeploy(specsOf(now), facts, now));
    return { changes };
  }

  /** Once per name, so that the services of one deploy get the same image. */
  async #lookUpImages(
    specs: readonly ServiceSpec[],
    pull: ReadonlyMap<string, PullPolicy>,
    dryRun: boolean,
    confinedTo?: string,
  ): Promise<Map<string, ImageLookup>> {
    const { lookUpImage } = this.#ports;
    const [lookups, images] = [new Map<string, Promise<ImageLookup>>(), new Map<string, ImageLookup>()];
    await Promise.all(
      specs.map(async ({ name, container }) => {
        if (!container || !lookUpImage) return;
        const key = `${container.image} ${pull.get(name) === "never"}`;
        if (!lookups.has(key))
          lookups.set(
            key,
            confinedTo
              ? this.#lookUpInProject(container.image, confinedTo, dryRun)
              : lookUpImage(container.image, pull.get(name), dryRun),
          );
        images.set(name, await lookups.get(key)!);
      }),
    );
    return images;
  }

  async #secretVersions(specs: readonly ServiceSpec[]): Promise<ReadonlyMap<string, number>> {
    const names = [...new Set(specs.flatMap(secretNamesOf))];
    if (names.length === 0) return new Map();
    return this.#ports.secretVersions(names).catch((error: unknown) => {
      if (!(error instanceof ServiceError)) throw error;
      const service = specs.find((spec) => secretNamesOf(spec).length > 0)!.name;
      throw new ServiceError(error.detail.code, error.message, { service, field: "secrets" });
    });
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
    decide: (cluster: Cluster) => Result,
    options?: WriteOptions,
  ): Promise<Result> {
    return this.#controller.change((cluster, write) => {
      const result = decide(cluster);
      if (this.#grant) for (const edit of result.edits) assertEditAllowed(edit, this.#grant, cluster.catalog);
      for (const edit of result.edits) write.edit(edit);
      if (result.volumes?.changed.size) write.volumesOfDeploy(result.volumes, cluster);
      return result;
    }, options);
  }
}
