/** A deploy on the leader: gathers images, secrets and the hosts' files, and commits what apps/deploy/services/core/deploy.ts decides. */

import { formats } from "../../../../base/format.ts";
import type { Clock } from "../../../../base/ports.ts";
import { conflict, ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import type { ServerFacts } from "../../../../store/server/core/quorum.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { type DeployNotes, repeatedNotes } from "../../../rollout/controller/core/projects/known-notes.ts";
import { assertOpened } from "../../../rollout/controller/core/sealed-values.ts";
import { settingOf, withPresentStandby } from "../../../rollout/controller/core/standby/standby.ts";
import type { DeployResponse } from "../../../rollout/controller/core/views/views.ts";
import type { Controller } from "../../../rollout/controller/shell/controller.ts";
import type { RunningOperation } from "../../../rollout/operations/shell/runner.ts";
import { type Application, withDependencies } from "../../../spec/model/application.ts";
import { hasProject, projectOfImage } from "../../../spec/model/grant.ts";
import type { ImagePin, PullPolicy } from "../../../spec/model/image.ts";
import { keepsData } from "../../../spec/model/mounts.ts";
import { fullName, projectOf } from "../../../spec/model/names.ts";
import { type ServiceSpec, secretNamesOf } from "../../../spec/model/spec.ts";
import type { FailoverObstacle } from "../../../spec/model/standby.ts";
import { checkedSpecs } from "../../../spec/model/validate.ts";
import type { Volume } from "../../../spec/model/volumes.ts";
import { assertDiskWithinBudget } from "../core/budget.ts";
import { confineDeploy, pullsFrom } from "../core/confinement.ts";
import { boundSpecs, type DeployFacts, decideDeploy } from "../core/deploy.ts";
import {
  type CheckedDeploy,
  checkDeploy,
  completeDeploy,
  type DeployCommand,
  pullPolicies,
  withDefaultReplication,
} from "../core/deploy-steps.ts";
import { checkForExternalEtcd } from "../core/external-etcd.ts";
import type { ImageLookup, RegistryAccess } from "../core/image-choice.ts";
import { assertNoneOf } from "../core/project-operations.ts";
import { type ProjectDeploy, selectedSpecs } from "../core/projects.ts";
import { pinsOfPromotion } from "../core/promotion.ts";
import { bindMounts } from "../core/slots/binding.ts";
import { DeployContents, type SecretStore, type StoreWrites } from "./deploy-contents.ts";
import { type PathSearchPorts, searchPaths, searchVolumes } from "./path-search.ts";
import {
  awaitRecords,
  type Begun,
  beginRollout,
  operationsOn,
  type RolloutIntent,
} from "./project-intents.ts";
import { writeOutcome } from "./write-outcome.ts";

/** What a command asks of the volumes. */
export interface VolumePorts extends Omit<PathSearchPorts, "joinedHosts"> {
  /** Updates the recorded sizes of as many of these volumes as a command can wait for. */
  readonly measureVolumes?: (volumes: readonly Volume[]) => Promise<void>;
  /** Deletes a volume as a step of the operation. */
  readonly removeVolume: (operation: RunningOperation, id: string, forget: boolean) => Promise<void>;
  /** Resolves when the host has turned the data that removed services left in an image's VOLUME into volumes. */
  readonly saveImageData: (machine: string, revision: number, signal: AbortSignal) => Promise<void>;
  /** Rejects if the hosts cannot hold the standby that the specs want. Then it takes the snapshot before a deploy, unless that is a dry run. */
  readonly prepareStandby?: (specs: readonly ServiceSpec[], isDryRun: boolean) => Promise<void>;
  /** Null if the project's standby would take over now. */
  readonly failoverObstacle?: (project: string) => Promise<FailoverObstacle | null>;
  /** Makes a writable copy of the standby's newest snapshot, or deletes it. Returns the directories by volume ID. */
  readonly drillCopy?: (
    project: string,
    machine: string,
    isWanted: boolean,
  ) => Promise<ReadonlyMap<string, string>>;
}

export interface OperationPorts extends PathSearchPorts, VolumePorts {
  readonly clock: Clock;
  /** The raft cluster ID. */
  readonly storeId?: string | undefined;
  readonly agentPorts: readonly number[];
  readonly serverNames: () => readonly string[];
  /** Asks the servers for their states and links. */
  readonly servers: () => Promise<readonly ServerFacts[]>;
  /** Absent names do not exist. Rejects in a cluster without secrets. */
  readonly secretVersions: (names: readonly string[]) => Promise<ReadonlyMap<string, number>>;
  readonly secrets: SecretStore;
  readonly lacksClusterKey?: boolean;
  readonly hasExternalEtcd?: boolean;
  readonly hasSecret: (name: string, version: number) => Promise<boolean>;
  /** Whether an overlay network is configured, even if no host has joined it yet. */
  readonly hasOverlay: () => Promise<boolean>;
  /** The names of the images that the agents themselves run. */
  readonly toolImages?: () => readonly string[];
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

export function userName(given: unknown): string | undefined {
  return typeof given === "string" ? given.slice(0, userLengthMax) : undefined;
}

/** Whether a missing host would change what the deploy decides, rather than only delay a replica. */
function dependsOnHosts(spec: ServiceSpec): boolean {
  return keepsData(spec) || spec.replicas === "all";
}

function recentSettingsOf({
  backupExclude,
  cachePaths,
  container,
  files,
}: ServiceSpec): { name: string; format: number }[] {
  const { keptData, checkedReleases } = formats;
  const hostName = container?.hostName?.replace(/\{\{.*?\}\}/g, "") ?? "";
  return [
    { name: "BackupExclude=", format: keptData, isUsed: backupExclude },
    { name: "CachePaths=", format: keptData, isUsed: cachePaths },
    {
      name: "a shared tmpfs volume",
      format: keptData,
      isUsed: container?.remoteVolumes?.some(({ type }) => type === "tmpfs"),
    },
    { name: "a hostname that is not a DNS name", format: checkedReleases, isUsed: /[^\w.-]/.test(hostName) },
    {
      name: "filling a volume from a directory",
      format: checkedReleases,
      isUsed: files?.some(({ kind }) => kind === "seed"),
    },
  ].filter(({ isUsed }) => isUsed);
}

function isDeploy({ cause }: Intent): boolean {
  return cause === "deploy" || cause === "auto-update";
}

/** What a command says about its specs. */
type Intent = Omit<DeployFacts, keyof GatheredFacts> &
  Pick<RolloutIntent, "lifetime" | "project" | "built"> & { readonly notes?: DeployNotes };
type GatheredFacts = Pick<
  DeployFacts,
  "grant" | "secretVersions" | "hasOverlay" | "lacksClusterKey" | "paths" | "agentPorts"
>;
type SpecsOf = (cluster: Cluster) => readonly ServiceSpec[];

/** The error of a binding may name the services of other projects, so a deployer gets the errors of its grant first. */
function boundIfPossible(deploy: ProjectDeploy, cluster: Cluster): readonly ServiceSpec[] {
  try {
    return bindMounts(deploy.specs, deploy, cluster);
  } catch (error) {
    if (error instanceof ServiceError) return deploy.specs;
    throw error;
  }
}

export class Deploys {
  readonly #controller: Controller;
  readonly #ports: OperationPorts;
  readonly #grant: Grant | undefined;

  constructor(controller: Controller, ports: OperationPorts, grant: Grant | undefined) {
    this.#controller = controller;
    this.#ports = ports;
    this.#grant = grant;
  }

  async deploy(command: DeployCommand): Promise<DeployResponse> {
    const request = await this.#withReplication(checkDeploy(command, this.#grant));
    const { specs, application, dryRun = false, user } = request;
    if (specs.some(dependsOnHosts)) await this.#controller.awaitLateHosts();
    if (application?.imagesFrom) await awaitRecords(this.#controller);
    const promoted = pinsOfPromotion(specs, application, this.#grant, this.#controller.cluster.catalog);
    const images = await this.#lookUpImages(request, promoted);
    const pull = pullPolicies(request, images, promoted);
    await this.#measureForBudget();
    await awaitRecords(this.#controller);
    const built = Object.values(request.digests ?? {}).filter((digest) =>
      [...images.values()].some(
        (each) => each.type === "found" && each.pin.source === "pushed" && each.pin.digest === digest,
      ),
    );
    const intent = {
      cause: "deploy",
      built,
      user,
      skipsDownMembers: request.force === true,
      dryRun,
      pull,
      images,
    };
    if (application) return this.#controller.deploys.run(() => this.#deployFiles(specs, application, intent));
    const notes = this.#ports.hasExternalEtcd ? checkForExternalEtcd(specs, pull) : [];
    const withStandby: SpecsOf = ({ catalog }) =>
      settingOf(specs) ? specs : checkedSpecs(withPresentStandby(specs, [], catalog));
    return { ...(await this.apply(withStandby, intent)), ...(notes.length > 0 && { notes }) };
  }

  /** A deployer keeps the present setting, whatever its file says. */
  async #withReplication(request: CheckedDeploy): Promise<CheckedDeploy> {
    if (this.#grant || !(settingOf(request.specs) ?? request.application?.standby)) return request;
    if (!request.dryRun) await this.#controller.migrate();
    return withDefaultReplication(request, this.#controller.cluster.catalog.registry.format);
  }

  /** Deploys specs that are complete, such as stored ones. */
  async apply(specsOf: SpecsOf, intent: Intent): Promise<DeployResponse> {
    const { cluster } = this.#controller;
    // Other causes than a deploy take the specs from the deployed versions.
    if (intent.cause !== "deploy")
      for (const { name } of specsOf(cluster)) assertOpened(cluster.catalog.stableVersion(name));
    return this.#commit(specsOf, { ...intent, ...(await this.#gather(specsOf, intent)) });
  }

  async #deployFiles(
    given: readonly ServiceSpec[],
    application: Application,
    intent: Intent,
  ): Promise<DeployResponse> {
    // The steps depend on the format, which a store without services does not have yet.
    if (!intent.dryRun) await this.#controller.migrate();
    const hasOverlay = await this.#hasOverlay();
    const { cluster } = this.#controller;
    const context = { ...this.#ports, hasOverlay, grant: this.#grant, user: intent.user };
    const complete = completeDeploy(given, application, context, cluster);
    const { project, orphans, provenance, lifetime } = complete;
    assertNoneOf(operationsOn(project, this.#controller, "remove"));
    const inProject = <Value>(map: ReadonlyMap<string, Value> = new Map()): Map<string, Value> =>
      new Map([...map].map(([name, value]) => [fullName(name, project), value]));
    const pull = inProject(intent.pull);
    const etcdNotes = this.#ports.hasExternalEtcd ? checkForExternalEtcd(selectedSpecs(complete), pull) : [];
    const contents = await this.contents.plan(complete);
    const named = { ...complete, specs: contents.specs, notes: [...complete.notes, ...etcdNotes] };
    const { specs, selection, notes } = this.#grant
      ? confineDeploy(named, boundIfPossible(named, cluster), cluster.catalog)
      : named;
    const wanted = {
      ...intent,
      ...{ application, selection, orphans, provenance, lifetime, pull, images: inProject(intent.images) },
      ...(selection?.size === 0 && { project }),
      notes: { project, application, notes, orphans, user: intent.user },
    };
    const facts = { ...wanted, ...(await this.#gather(() => specs, wanted, contents.secretVersions)) };
    const commit = (): Promise<DeployResponse> =>
      this.contents.committing((store) =>
        this.#commit(() => specs, { ...facts, secretWrites: contents.writes }, store),
      );
    const response = await this.contents.pruning(facts.dryRun ? [] : specs.map(({ name }) => name), commit);
    return { ...response, ...(orphans.length > 0 && { orphans }), ...(notes.length > 0 && { notes }) };
  }

  async #measureForBudget(): Promise<void> {
    const [grant, { catalog }] = [this.#grant, this.#controller.cluster];
    if (!grant?.budget?.diskBytes) return;
    await this.#ports.measureVolumes?.(
      catalog.allVolumes().filter(({ owner }) => hasProject(grant, projectOf(owner))),
    );
  }

  get contents(): DeployContents {
    return new DeployContents(this.#ports.secrets, this.#controller.cluster.catalog, this.#grant);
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

  /** Asks the store and the hosts for what the plan needs. With a standby, it also takes the snapshot before a deploy. */
  async #gather(
    specsOf: SpecsOf,
    intent: Intent,
    ownSecrets: ReadonlyMap<string, number> = new Map(),
  ): Promise<GatheredFacts> {
    await this.#assertSettingsKnown(specsOf(this.#controller.cluster), intent);
    const { cluster } = this.#controller;
    const hasOverlay = await this.#hasOverlay();
    const secretVersions = new Map([...(await this.#secretVersions(specsOf(cluster))), ...ownSecrets]);
    let bound = boundSpecs(specsOf(cluster), intent, cluster);
    if (await searchVolumes(bound, cluster, this.#ports))
      bound = boundSpecs(specsOf(cluster), intent, cluster);
    if (
      isDeploy(intent) &&
      bound.some(({ name, standby }) => standby ?? cluster.catalog.standby(projectOf(name)))
    )
      await this.#ports.prepareStandby?.(bound, intent.dryRun === true);
    return {
      grant: this.#grant,
      secretVersions,
      hasOverlay,
      lacksClusterKey: this.#ports.lacksClusterKey,
      paths: await searchPaths(bound, cluster, this.#ports),
      agentPorts: this.#ports.agentPorts,
    };
  }

  async #hasOverlay(): Promise<boolean> {
    const machines = [...this.#controller.cluster.table.machines.values()];
    return (
      machines.some(({ report }) => report.machine.offer?.features.includes("overlay")) ||
      this.#ports.hasOverlay()
    );
  }

  /** A store without services has no format yet, and a dry run gives it none. */
  async #assertSettingsKnown(specs: readonly ServiceSpec[], { dryRun }: Intent): Promise<void> {
    const settings = specs.flatMap(recentSettingsOf);
    if (settings.length === 0) return;
    if (!dryRun) await this.#controller.migrate();
    const { format } = this.#controller.cluster.catalog.registry;
    const unknown = settings.find((each) => format > 0 && format < each.format);
    if (unknown)
      throw conflict(
        `${unknown.name} needs this release on every host; finish agent upgrade, or try again in a minute`,
      );
  }

  /** Plans against the present state, and writes the result in one transaction. */
  async #commit(
    specsOf: SpecsOf,
    facts: Intent & GatheredFacts,
    storeSecrets?: StoreWrites,
  ): Promise<DeployResponse> {
    const intent = {
      ...facts,
      grant: this.#grant,
      pruned: (facts.application?.prune && facts.orphans) || [],
    };
    if (!facts.dryRun) await this.#controller.prepareForSpecs();
    const { changes, plan, operation, release, repeated } = await writeOutcome(
      this.#controller,
      this.#grant,
      (now, write) => {
        for (const project of new Set(specsOf(now).map(({ name }) => projectOf(name))))
          assertNoneOf(operationsOn(project, this.#controller, "remove"));
        const outcome = decideDeploy(specsOf(now), facts, now);
        const [edit] = facts.application && !facts.application.keepsCount ? outcome.edits : [];
        if (edit && this.#grant) assertDiskWithinBudget(projectOf(edit.state.name), this.#grant, now.catalog);
        const begun: Begun =
          isDeploy(facts) && !facts.dryRun ? beginRollout(outcome, intent, write, this.#controller) : {};
        const repeated =
          facts.notes &&
          repeatedNotes(facts.notes, outcome.changes, facts.dryRun ? undefined : write, now.catalog);
        return { ...outcome, ...begun, repeated };
      },
      storeSecrets && { storeSecrets },
    );
    return {
      changes,
      ...(operation && { operation }),
      ...(isDeploy(facts) && { plan }),
      ...(release && { release }),
      ...(repeated?.length && { repeatedNotes: repeated }),
    };
  }

  /** Once per name, so that the services of one deploy get the same image. */
  async #lookUpImages(
    { specs, application, pull, digests, dryRun = false }: CheckedDeploy,
    promoted: ReadonlyMap<string, ImagePin>,
  ): Promise<Map<string, ImageLookup>> {
    const selected = application?.only ? withDependencies(application.only, specs) : specs;
    const confinedTo = this.#grant && application?.project;
    const { lookUpImage } = this.#ports;
    const [lookups, images] = [new Map<string, Promise<ImageLookup>>(), new Map<string, ImageLookup>()];
    await Promise.all(
      selected.map(async ({ name, container }) => {
        if (promoted.has(name)) return void images.set(name, { type: "found", pin: promoted.get(name)! });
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
