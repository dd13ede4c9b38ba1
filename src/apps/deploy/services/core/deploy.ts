/** States the project that a deploy wants: a version for each of its specs. project-plan.ts decides how to get there. */

import { conflict } from "../../../../cluster/records/core/service-error.ts";
import { failingReason } from "../../../rollout/controller/core/bad-release.ts";
import { invalid } from "../../../rollout/controller/core/guards.ts";
import { type Cluster, replicasOf } from "../../../rollout/controller/core/observe.ts";
import {
  goalOf,
  type ServiceState,
  unitVersionOf,
  type Version,
} from "../../../rollout/controller/core/records.ts";
import type { Files } from "../../../rollout/controller/core/slots/comparison.ts";
import { type PathSearch, withoutEmptyCopies } from "../../../rollout/controller/core/slots/first-hosts.ts";
import { contested, withSharers } from "../../../rollout/controller/core/slots/handover.ts";
import { changesPool } from "../../../rollout/controller/core/standby/standby.ts";
import { awaitedPortsOf } from "../../../rollout/controller/core/template.ts";
import { portsClosedByDeploy } from "../../../rollout/controller/core/traffic/host-firewalls.ts";
import { releasedPin } from "../../../rollout/releases/core/images.ts";
import { diffOf, haveSameReplicas, identityOf, secretChanges } from "../../../spec/model/diff.ts";
import { restrictionChanges, restrictionsOf } from "../../../spec/model/grant.ts";
import type { PullPolicy } from "../../../spec/model/image.ts";
import { fullName, projectOf } from "../../../spec/model/names.ts";
import { checkedPortsOf } from "../../../spec/model/route-check.ts";
import { withoutStartPeriodFlag } from "../../../spec/model/settings.ts";
import { type ServiceSpec, secretNamesOf } from "../../../spec/model/spec.ts";
import { withStandby } from "../../../spec/model/standby.ts";
import { withKindsOf } from "../../../spec/model/stored-files.ts";
import { chooseBuilds, machinesFor } from "./build-choice.ts";
import { chooseImage, type ImageLookup, imageChanges } from "./image-choice.ts";
import { type Draft, type Outcome, type PlanFacts, planRollout } from "./project-plan.ts";
import type { ProjectDeploy } from "./projects.ts";
import { assertPromotionComplete } from "./promotion.ts";
import { releasedImages } from "./releases.ts";
import { neededWrites } from "./secret-writes.ts";
import { bindMounts } from "./slots/binding.ts";
import { standbyOfDeploy, withImageVolumes, withPresentImageVolumes } from "./slots/image-volumes.ts";

/** What the shell has looked up for a deploy. */
export interface DeployFacts extends PlanFacts {
  readonly user?: string | undefined;
  /** The current version of each secret that exists. */
  readonly secretVersions: ReadonlyMap<string, number>;
  /** The values that the specs and `secretVersions` refer to, and that are not stored yet. */
  readonly secretWrites?: Outcome["secretWrites"];
  readonly hasOverlay: boolean;
  /** The cluster was not created by agent init, and cannot encrypt the keys of certificates. */
  readonly lacksClusterKey?: boolean | undefined;
  readonly paths: PathSearch;
  /** By service. One without an entry keeps its image. */
  readonly images?: ReadonlyMap<string, ImageLookup>;
  readonly pull?: ReadonlyMap<string, PullPolicy>;
  /** Makes a new version even if nothing differs. */
  readonly force?: boolean;
  readonly selection?: ProjectDeploy["selection"];
}

export function decideDeploy(given: readonly ServiceSpec[], facts: DeployFacts, cluster: Cluster): Outcome {
  const drafts = draftsOf(boundSpecs(given, facts, cluster), facts, cluster);
  const versions = drafts.map(({ version }) => version);
  if (facts.application) assertPromotionComplete(versions, facts.application, cluster.catalog);
  const outcome = planRollout(drafts, facts, cluster);
  return facts.dryRun
    ? outcome
    : { ...outcome, secretWrites: neededWrites(facts.secretWrites ?? [], versions) };
}

/** A restart or an update of an image or a secret deploys a stored spec, whose mounts are bound already. */
export function boundSpecs(
  specs: readonly ServiceSpec[],
  facts: Files & Pick<DeployFacts, "cause" | "grant">,
  cluster: Cluster,
): readonly ServiceSpec[] {
  if (facts.cause !== "deploy") return specs;
  const standby = standbyOfDeploy(specs, facts, cluster.catalog);
  return bindMounts(withPresentImageVolumes(specs, standby, cluster.catalog), facts, cluster);
}

function draftsOf(specs: readonly ServiceSpec[], facts: DeployFacts, cluster: Cluster): Draft[] {
  const { catalog } = cluster;
  const isBystander = (service: string): boolean =>
    facts.cause === "deploy" &&
    !facts.orphans?.includes(service) &&
    !catalog.state(service)?.removing &&
    !specs.some(({ name }) => name === service);
  const standby = standbyOfDeploy(specs, facts, catalog);
  const draftOf = (spec: ServiceSpec, force: boolean): Draft => {
    const draft = changeOf(withoutEmptyCopies(spec, facts.paths), { ...facts, force }, cluster);
    if (draft.action === "none" || draft.action === "scale") return draft;
    const version = withImageVolumes(
      draft.version,
      { lookup: facts.images?.get(spec.name), standby },
      cluster,
    );
    const diff = [...draft.diff, ...diffOf(draft.version.spec, version.spec)];
    return { ...draft, diff, version: withSharers(version, specs, isBystander, catalog) };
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
      `${name} cannot be isolated, because this cluster has no overlay network; set one up with agent net config, or put the service on the host's network with "network_mode: host" (Network=host)`,
    );
  const keepsNetwork = !needsOverlay && running && running.spec.network === spec.network;
  const isConfined = facts.grant || before?.versions.some((each) => catalog.version(name, each)?.confined);
  const restrictions =
    facts.grant && facts.cause === "deploy"
      ? restrictionsOf(facts.grant)
      : catalog.version(name, before?.versions.at(-1))?.restrictions;
  const closesPorts = facts.cause === "deploy" && portsClosedByDeploy(name, catalog).length > 0;
  const unpinned: Version = {
    version: (before?.versions.at(-1) ?? 0) + 1,
    createdAt: wallMs,
    cause: facts.cause,
    ...(facts.user && { deployedBy: facts.user }),
    ...(isConfined && { confined: true }),
    ...(restrictions && { restrictions }),
    ...(closesPorts && { closesPorts }),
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
  // A version without `runtime` never used the image's check, and does not say that the file disables it.
  const { imageHealth } = spec;
  const stored = running && {
    ...withKindsOf(running.spec, spec),
    ...(!running.runtime && imageHealth?.disabled && { imageHealth }),
  };
  const diff = diffOf(stored && { ...stored, replicas: goal!.replicas }, spec);
  const isForced = !running || facts.force === true || before!.rollout.phase === "paused";
  const restricting = restrictionChanges(running?.restrictions, restrictions);
  const isChanged =
    isForced ||
    closesPorts ||
    (facts.grant !== undefined && restricting.length > 0) ||
    identityOf({ ...running, spec: stored! }) !== identityOf(unpinned);
  const compared =
    stored && changesPool(stored, spec, catalog) ? withStandby([stored], spec.standby)[0] : stored;
  // The hosts' packet filters apply the other restrictions to replicas that run.
  const keepsPriority = running?.restrictions?.lowPriority === restrictions?.lowPriority;
  const mayKeep = (spec: ServiceSpec): boolean =>
    !isForced && keepsPriority && haveSameReplicas({ ...running, spec }, unpinned);
  const keepsReplicas = compared !== undefined && mayKeep(compared);
  const request = {
    lookup: facts.images?.get(name),
    pull: facts.pull?.get(name),
    isChanged: isChanged && !keepsReplicas,
    hasImageData: before?.imageData !== undefined,
    released: () => releasedPin(spec, releasedImages(projectOf(name), catalog)),
  };
  const { pin, ...choice } = chooseImage(spec, running, request);
  const local = pin ? null : chooseBuilds(spec, running, request, () => machinesFor(unpinned, cluster));
  const hasMoved = choice.hasMoved || local?.hasMoved;
  const warnings = [...choice.warnings, ...(local?.warnings ?? [])];
  const staysUnpinned = !pin && (request.lookup ? request.pull : running?.pull) === "never";
  const checkedPorts = checkedPortsOf(spec.routes ?? [], catalog.version(name, before?.stable?.version));
  const version: Version = {
    ...unpinned,
    ...(checkedPorts.length > 0 && { checkedPorts }),
    ...(pin && { image: pin }),
    ...(local?.builds && { builds: local.builds }),
    ...(staysUnpinned && { pull: "never" }),
  };
  const staysOff =
    replicas === 0 &&
    before?.stoppedFrom !== undefined &&
    facts.cause === "deploy" &&
    !facts.application?.keepsCount;
  const change = { before, diff, warnings, replicas, ...(staysOff && { stoppedFrom: 0 }) };
  if (!running) return { ...change, version, action: "create" };
  diff.push(
    ...secretChanges(running, version),
    ...imageChanges(running, version),
    ...(isChanged ? restricting : []),
  );
  if (
    isChanged &&
    (keepsReplicas || (pin?.source === "pushed" && mayKeep(withImageOf(spec, compared!)))) &&
    !hasMoved &&
    runAlike(running, version) &&
    !needsNewUnits(before!, running, version, cluster)
  )
    return { ...change, version: withUnitsOf(running, version), action: "update" };
  if (isChanged || hasMoved) return { ...change, version, action: "update" };
  return { ...change, version: running, action: goal!.replicas === replicas && !staysOff ? "none" : "scale" };
}

/** An operator and a deployer push the same build under different names. `runAlike` compares the digests. */
function withImageOf(wanted: ServiceSpec, stored: ServiceSpec): ServiceSpec {
  if (!wanted.container || !stored.container || wanted.mode === "job") return stored;
  return { ...stored, container: { ...stored.container, image: wanted.container.image } };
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
