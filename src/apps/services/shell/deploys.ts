/** A deploy on the leader: gathers images, secrets and the hosts' files, and writes what core/deploy.ts decides. */

import { isDeepStrictEqual } from "node:util";
import type { Grant } from "../../../api/core/access.ts";
import type { Clock, Logger } from "../../../base/ports.ts";
import type { SerialQueue } from "../../../base/serial-queue.ts";
import type { RunningOperation } from "../../operations/shell/runner.ts";
import { type Application, readApplication, withDependencies } from "../../spec/application.ts";
import { ServiceError } from "../../spec/errors.ts";
import { deployProject, hasProject, projectOfImage } from "../../spec/grant.ts";
import type { PullPolicy } from "../../spec/image.ts";
import { keepsData } from "../../spec/mounts.ts";
import { fullName, projectOf } from "../../spec/names.ts";
import { type ServiceSpec, secretNamesOf } from "../../spec/spec.ts";
import { checkedSpecs } from "../../spec/validate.ts";
import type { Volume } from "../../spec/volumes.ts";
import { assertDiskWithinBudget } from "../core/budget.ts";
import {
  assertAllowed,
  assertDeployAllowed,
  assertUnchanged,
  protectionOf,
  pullsFrom,
} from "../core/confinement.ts";
import { boundSpecs, type DeployFacts, decideDeploy } from "../core/deploy.ts";
import { checkForExternalEtcd } from "../core/external-etcd.ts";
import type { ImageLookup, RegistryAccess } from "../core/image-choice.ts";
import { withLabelRoutes } from "../core/label-routes.ts";
import { lifetimeAfterDeploy, lifetimeNote } from "../core/lifetime.ts";
import type { Cluster } from "../core/observe.ts";
import { assertNoneOf } from "../core/project-operations.ts";
import { type ProjectDeploy, planProject, selectionOf } from "../core/projects.ts";
import { settingOf, standbyNotes, withPresentStandby } from "../core/standby.ts";
import type { DeployRequest, DeployResponse } from "../core/views.ts";
import type { Controller } from "./controller.ts";
import { DeployContents, type SecretStore } from "./deploy-contents.ts";
import { type PathSearchPorts, searchPaths, searchVolumes } from "./path-search.ts";
import { awaitRecords, beginRollout, operationsOn, type RolloutIntent } from "./project-intents.ts";
import { writeOutcome } from "./write-outcome.ts";

export interface OperationPorts extends PathSearchPorts {
  readonly clock: Clock;
  readonly logger?: Logger;
  /** The raft cluster ID. */
  readonly storeId?: string | undefined;
  readonly agentPorts: readonly number[];
  readonly serverNames: () => readonly string[];
  /** Absent names do not exist. Rejects in a cluster without secrets. */
  readonly secretVersions: (names: readonly string[]) => Promise<ReadonlyMap<string, number>>;
  readonly secrets: SecretStore;
  readonly lacksClusterKey?: boolean;
  readonly hasExternalEtcd?: boolean;
  readonly hasSecret: (name: string, version: number) => Promise<boolean>;
  /** Whether an overlay network is configured, even if no host has joined it yet. */
  readonly hasOverlay: () => Promise<boolean>;
  /** Updates the recorded sizes of as many of these volumes as a command can wait for. */
  readonly measureVolumes?: (volumes: readonly Volume[]) => Promise<void>;
  /** The names of the images that the agents themselves run. */
  readonly toolImages?: () => readonly string[];
  /** Deletes a volume as a step of the operation. */
  readonly removeVolume: (operation: RunningOperation, id: string, forget: boolean) => Promise<void>;
  /** Resolves when the host has turned the data that removed services left in an image's VOLUME into volumes. */
  readonly saveImageData: (machine: string, revision: number, signal: AbortSignal) => Promise<void>;
  /** Rejects if the hosts cannot hold the standby that the specs want. Then it takes the snapshot before a deploy, unless that is a dry run. */
  readonly prepareStandby?: (specs: readonly ServiceSpec[], isDryRun: boolean) => Promise<void>;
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

const userLengthMax = 128;

/** An agent of an earlier release forwards no user. */
export function userName(given: unknown): string | undefined {
  return typeof given === "string" ? given.slice(0, userLengthMax) : undefined;
}

/** Whether a missing host would change what the deploy decides, rather than only delay a replica. */
function dependsOnHosts(spec: ServiceSpec): boolean {
  return keepsData(spec) || spec.replicas === "all";
}

/** The error of a binding may name the services of other projects. */
function boundIfPossible(...request: Parameters<typeof boundSpecs>): readonly ServiceSpec[] {
  try {
    return boundSpecs(...request);
  } catch (error) {
    if (error instanceof ServiceError) return request[0];
    throw error;
  }
}

export class Deploys {
  readonly #controller: Controller;
  readonly #ports: OperationPorts;
  readonly #queue: SerialQueue;
  readonly #grant: Grant | undefined;

  constructor(controller: Controller, ports: OperationPorts, queue: SerialQueue, grant: Grant | undefined) {
    this.#controller = controller;
    this.#ports = ports;
    this.#queue = queue;
    this.#grant = grant;
  }

  async deploy(
    services: unknown,
    dryRun: boolean,
    policies?: Readonly<Record<string, PullPolicy>>,
    application?: unknown,
    user?: unknown,
    force?: unknown,
    digests?: DeployRequest["digests"],
  ): Promise<DeployResponse> {
    if (application || this.#grant)
      return this.deployApplication(services, dryRun, policies, application ?? {}, user, force, digests);
    const specs = checkedSpecs(services);
    const pull = new Map(Object.entries(policies ?? {}));
    const notes = this.#ports.hasExternalEtcd ? checkForExternalEtcd(specs, pull) : [];
    if (specs.some(dependsOnHosts)) await this.#controller.awaitLateHosts();
    await awaitRecords(this.#controller);
    const standby = ({ catalog }: Cluster): readonly ServiceSpec[] =>
      settingOf(specs) ? specs : checkedSpecs(withPresentStandby(specs, [], catalog));
    const response = await this.apply(standby, {
      cause: "deploy",
      user: userName(user),
      skipsDownMembers: force === true,
      dryRun,
      pull,
      images: await this.#lookUpImages(specs, { pull, digests }, dryRun),
    });
    return { ...response, ...(notes.length > 0 && { notes }) };
  }

  async deployApplication(
    services: unknown,
    dryRun: boolean,
    policies?: Readonly<Record<string, PullPolicy>>,
    json?: unknown,
    user?: unknown,
    force?: unknown,
    digests?: DeployRequest["digests"],
  ): Promise<DeployResponse> {
    const [given, application] = [checkedSpecs(services), this.#applicationOf(json)];
    // With `never`, each host would run its own image of that name.
    const pull = new Map(
      Object.entries(policies ?? {}).filter(([, policy]) => !this.#grant || policy !== "never"),
    );
    if (given.some(dependsOnHosts)) await this.#controller.awaitLateHosts();
    const images = await this.#lookUpImages(
      application.only ? withDependencies(application.only, given) : given,
      { pull, digests },
      dryRun,
      this.#grant && application.project,
    );
    await this.#measureForBudget();
    await awaitRecords(this.#controller);
    return this.#queue.run(async () => {
      const { cluster } = this.#controller;
      const unrouted = planProject(given, application, cluster, this.#grant !== undefined);
      if (this.#grant) assertDeployAllowed(unrouted, application, this.#grant, cluster.catalog);
      const routed = withLabelRoutes(unrouted, application, cluster, this.#ports);
      const standby = this.#withStandby(routed.specs, unrouted.orphans, application);
      const plan = {
        ...unrouted,
        specs: standby.specs,
        notes: [...unrouted.notes, ...routed.notes, ...standby.notes],
      };
      const { project, provenance, orphans, notes } = plan;
      assertNoneOf(operationsOn(project, this.#controller, "remove"));
      const lifetime = lifetimeAfterDeploy(
        project,
        application,
        { ...this.#ports, grant: this.#grant, user: userName(user) },
        cluster,
      );
      if (lifetime) notes.push(lifetimeNote(project, lifetime));
      const renamed = <Value>(map: Map<string, Value>): Map<string, Value> =>
        new Map([...map].map(([name, value]) => [fullName(name, project), value]));
      const selection = await this.#withoutProtected(plan, application, notes);
      const selected = plan.specs.filter(({ name }) => selection?.has(name) ?? true);
      if (this.#ports.hasExternalEtcd) notes.push(...checkForExternalEtcd(selected, renamed(pull)));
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
        lifetime,
        ...(selection?.size === 0 && { project }),
      };
      const deploy = async (dryRun: boolean): Promise<DeployResponse> => {
        const { specs, secretVersions } = await this.contents.store(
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
        const response = await this.apply(() => checked, { ...how, dryRun }, secretVersions);
        return { ...response, ...(orphans.length > 0 && { orphans }), ...(notes.length > 0 && { notes }) };
      };
      if (dryRun) return deploy(true);
      // A deploy that is refused must not change a secret.
      if (application.secrets.length + application.contents.length > 0) await deploy(true);
      return this.contents.pruning(
        plan.specs.map(({ name }) => name),
        () => deploy(false),
      );
    });
  }

  /** `selectionOf`, without the services that a deployer's file has as an operator deployed them. Rejects if it would change one. */
  async #withoutProtected(
    plan: ProjectDeploy,
    application: Application,
    notes: string[],
  ): Promise<DeployFacts["selection"]> {
    const { cluster } = this.#controller;
    const selection = selectionOf(plan, application, cluster.catalog);
    const counts = new Map(selection ?? plan.specs.map(({ name, replicas }) => [name, replicas]));
    const kept = plan.specs.filter(
      ({ name }) => this.#grant && counts.has(name) && protectionOf(name, cluster.catalog),
    );
    if (kept.length === 0) return selection;
    const { specs } = await this.contents.store({ ...plan, specs: kept }, application, true);
    const all = checkedSpecs(plan.specs.map((spec) => specs[kept.indexOf(spec)] ?? spec));
    const facts = { cause: "deploy", application, orphans: plan.orphans };
    for (const spec of boundIfPossible(all, facts, cluster).filter(({ name }) =>
      kept.some((each) => each.name === name),
    )) {
      assertUnchanged(spec, cluster.catalog);
      counts.delete(spec.name);
      notes.push(`${spec.name} is unchanged, and stays as an operator deployed it`);
    }
    return counts;
  }

  async #measureForBudget(): Promise<void> {
    const [grant, { catalog }] = [this.#grant, this.#controller.cluster];
    if (!grant?.budget?.diskBytes) return;
    await this.#ports.measureVolumes?.(
      catalog.allVolumes().filter(({ owner }) => hasProject(grant, projectOf(owner))),
    );
  }

  /** A standby reserves disk space on two hosts, so a deployer cannot change it. An earlier client does not read the setting. */
  #withStandby(
    given: readonly ServiceSpec[],
    orphans: readonly string[],
    { readsStandby }: Application,
  ): { specs: readonly ServiceSpec[]; notes: string[] } {
    const { catalog } = this.#controller.cluster;
    const isStated = readsStandby === true || settingOf(given) !== undefined;
    const specs = isStated && !this.#grant ? given : withPresentStandby(given, orphans, catalog);
    const notes = standbyNotes(specs, this.#ports.serverNames().length, catalog);
    if (isStated && !isDeepStrictEqual(settingOf(given), settingOf(specs)))
      notes.push("the file's Standby setting is ignored, because only an operator can change it");
    return { specs, notes };
  }

  get contents(): DeployContents {
    return new DeployContents(this.#ports.secrets, this.#controller.cluster.catalog, this.#grant);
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
    const problem = `${image} is not an image of the project; add --build, or push it as localhost/${project}.project/NAME`;
    return { type: "failed", problem };
  }

  /** Deploys specs that are already checked. */
  async apply(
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
    > &
      Pick<RolloutIntent, "lifetime" | "project">,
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
    const isDeploy = how.cause === "deploy" || how.cause === "auto-update";
    if (isDeploy && bound().some(({ name, standby }) => standby ?? cluster.catalog.standby(projectOf(name))))
      await this.#ports.prepareStandby?.(bound(), how.dryRun === true);
    const facts = {
      ...how,
      grant: this.#grant,
      secretVersions,
      hasOverlay,
      lacksClusterKey: this.#ports.lacksClusterKey,
      paths: await searchPaths(bound(), cluster, this.#ports),
      agentPorts: this.#ports.agentPorts,
      serverNames: this.#ports.serverNames(),
    };
    const intent = { ...how, grant: this.#grant, pruned: (how.application?.prune && how.orphans) || [] };
    const { changes, operation } = await writeOutcome(this.#controller, this.#grant, (now, write) => {
      for (const project of new Set(specsOf(now).map(({ name }) => projectOf(name))))
        assertNoneOf(operationsOn(project, this.#controller, "remove"));
      const outcome = decideDeploy(specsOf(now), facts, now);
      const [edit] = how.application && !how.application.keepsCount ? outcome.edits : [];
      if (edit && this.#grant) assertDiskWithinBudget(projectOf(edit.state.name), this.#grant, now.catalog);
      return {
        ...outcome,
        operation: isDeploy && !how.dryRun && beginRollout(outcome, intent, write, this.#controller),
      };
    });
    return { changes, ...(operation && { operation }) };
  }

  /** Once per name, so that the services of one deploy get the same image. */
  async #lookUpImages(
    specs: readonly ServiceSpec[],
    { pull, digests }: { pull: ReadonlyMap<string, PullPolicy>; digests: DeployRequest["digests"] },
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
        const lookup = await lookups.get(key)!;
        const expected = digests?.[container.image];
        if (typeof expected === "string" && lookup.type === "found" && lookup.pin.digest !== expected)
          throw new ServiceError(
            "services.conflict",
            `another push replaced ${container.image} after this build; deploy again, or give each project its own image name`,
          );
        images.set(name, lookup);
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
}
