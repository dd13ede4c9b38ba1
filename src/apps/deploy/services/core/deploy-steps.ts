/** Completes the specs of a deploy, one step after the other. deploy.ts then decides on their versions. */

import { formats } from "../../../../base/format.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { isolated } from "../../../rollout/controller/core/projects/isolation.ts";
import { storedProject } from "../../../rollout/controller/core/projects/project-record.ts";
import {
  settingOf,
  standbyNotes,
  withPresentStandby,
  withReplication,
} from "../../../rollout/controller/core/standby/standby.ts";
import { firewallNotes } from "../../../rollout/controller/core/traffic/host-firewalls.ts";
import type { DeployRequest } from "../../../rollout/controller/core/views/views.ts";
import { type Application, readApplication } from "../../../spec/model/application.ts";
import { deployProject } from "../../../spec/model/grant.ts";
import type { PullPolicy } from "../../../spec/model/image.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import { withFiles, withoutFileKinds } from "../../../spec/model/stored-files.ts";
import { checkedSpecs } from "../../../spec/model/validate.ts";
import { assertDeployAllowed } from "./confinement.ts";
import type { ImageLookup } from "./image-choice.ts";
import { assertNoInputLacks } from "./inputs.ts";
import { withLabelRoutes } from "./label-routes.ts";
import { lifetimeAfterDeploy, lifetimeNote } from "./lifetime.ts";
import { type ProjectDeploy, planProject, selectedSpecs } from "./projects.ts";
import { assertNoStandby } from "./standby-removal.ts";
import { assertNothingBlanked } from "./unset-values.ts";

/** A deploy as the client has sent it, with its user. */
export interface DeployCommand extends Omit<DeployRequest, "services" | "application"> {
  readonly services: unknown;
  readonly application: unknown;
  readonly user: string | undefined;
}

/** The same after validation. A request through the HTTP API need not describe its files. */
export interface CheckedDeploy extends Omit<DeployCommand, "services" | "application" | "pull"> {
  readonly specs: readonly ServiceSpec[];
  readonly application: Application | undefined;
  readonly pull: ReadonlyMap<string, PullPolicy>;
}

export interface DeployContext {
  readonly user: string | undefined;
  readonly grant: Grant | undefined;
  readonly hasOverlay: boolean;
  readonly serverNames: () => readonly string[];
  readonly storeId?: string | undefined;
  readonly lacksClusterKey?: boolean;
  readonly hasExternalEtcd?: boolean;
}

type Step = (deploy: ProjectDeploy, context: DeployContext, cluster: Cluster) => Partial<ProjectDeploy>;

/** The grant comes first, because the errors and notes of the others name the services of other projects. */
const steps: readonly Step[] = [
  checkGrant,
  checkInputs,
  checkUnsetValues,
  settleFileKinds,
  addLabelRoutes,
  keepStandby,
  renewLifetime,
  noteFirewalls,
];

/** Throws ServiceError. A deployer's project is always chosen as with -p. */
export function checkDeploy(
  { services, ...command }: DeployCommand,
  grant: Grant | undefined,
): CheckedDeploy {
  const specs = checkedSpecs(services);
  const given = command.application || grant ? readApplication(command.application ?? {}) : undefined;
  const application =
    grant && given ? { ...given, project: deployProject(grant, given.project), explicit: true } : given;
  // With `never`, each host would run its own image of that name.
  const policies = Object.entries(command.pull ?? {}).filter(([, policy]) => !grant || policy !== "never");
  return {
    ...command,
    specs: application ? specs : specs.map((spec) => isolated(spec)),
    application,
    pull: new Map(policies),
  };
}

/** For an operator's deploy. Throws ServiceError. */
export function withDefaultReplication(deploy: CheckedDeploy, format: number): CheckedDeploy {
  const completed = <Holder extends ServiceSpec | Application>(holder: Holder): Holder =>
    holder.standby ? { ...holder, standby: withReplication(holder.standby, format) } : holder;
  const { specs, application } = deploy;
  return { ...deploy, specs: specs.map(completed), application: application && completed(application) };
}

/** By service. A promotion follows its source, and a policy in the file does not follow the build of another deploy. */
export function pullPolicies(
  { specs, application, pull, digests = {} }: CheckedDeploy,
  images: ReadonlyMap<string, ImageLookup>,
  promoted: ReadonlyMap<string, unknown>,
): Map<string, PullPolicy> {
  const policies = new Map(pull);
  for (const { name, container } of specs) {
    const lookup = images.get(name);
    const isEarlierBuild =
      lookup?.type === "found" && lookup.isBuild && !Object.hasOwn(digests, container!.image);
    if (promoted.has(name)) policies.set(name, "always");
    else if (application?.keepsBuilds && isEarlierBuild && pull.get(name) === "always") policies.delete(name);
  }
  return policies;
}

/** Throws ServiceError. */
export function completeDeploy(
  specs: readonly ServiceSpec[],
  application: Application,
  context: DeployContext,
  cluster: Cluster,
): ProjectDeploy {
  let deploy = planProject(specs, application, cluster, context.hasOverlay);
  for (const step of steps) {
    const { notes = [], ...changes } = step(deploy, context, cluster);
    deploy = { ...deploy, ...changes, notes: [...deploy.notes, ...notes] };
  }
  return deploy;
}

function checkGrant(deploy: ProjectDeploy, { grant }: DeployContext, { catalog }: Cluster): ReturnType<Step> {
  if (grant) assertDeployAllowed(deploy, grant, catalog);
  return {};
}

function checkInputs(
  { project, application }: ProjectDeploy,
  _context: DeployContext,
  { catalog }: Cluster,
): ReturnType<Step> {
  assertNoInputLacks(project, storedProject(project, catalog).source?.inputs, application.inputs);
  return {};
}

function checkUnsetValues(
  deploy: ProjectDeploy,
  _context: DeployContext,
  { catalog }: Cluster,
): ReturnType<Step> {
  assertNothingBlanked(deploy, catalog);
  return {};
}

/** Without its seed, a new volume is refused as one that lacks the data of its directory (apps/deploy/services/core/slots/refusals.ts). */
function settleFileKinds(
  deploy: ProjectDeploy,
  context: DeployContext,
  { catalog }: Cluster,
): ReturnType<Step> {
  const { format } = catalog.registry;
  const canStore = !context.lacksClusterKey && !context.hasExternalEtcd;
  if (!canStore || (format > 0 && format < formats.checkedReleases))
    return { specs: deploy.specs.map(withoutFileKinds) };
  const settled = (spec: ServiceSpec): ServiceSpec => {
    const deployed = catalog.stableVersion(spec.name)?.spec.volumes ?? [];
    const isFilled = (target: string): boolean => {
      const { source } = spec.volumes.find((mount) => mount.target === target)!;
      return spec.replicas === 1 && deployed.some((mount) => mount.source === source);
    };
    const files = (spec.files ?? [])
      .filter(({ kind, target }) => kind !== "seed" || !(deploy.application.startEmpty || isFilled(target)))
      .map((file) => ({ ...file, kind: file.kind ?? "read-only" }));
    return withFiles(spec, files);
  };
  return { specs: deploy.specs.map(settled) };
}

function addLabelRoutes(deploy: ProjectDeploy, context: DeployContext, cluster: Cluster): ReturnType<Step> {
  return withLabelRoutes(deploy, deploy.application, cluster, context);
}

/**
 * A Compose file must say whether the project keeps its standby. Unit files and other requests cannot, so they keep the present one. So
 * does a deployer, because a standby reserves disk space on two hosts.
 */
function keepStandby(deploy: ProjectDeploy, context: DeployContext, { catalog }: Cluster): ReturnType<Step> {
  const { readsStandby, compose, removesStandby } = deploy.application;
  const stated = settingOf(deploy.specs);
  const isStated = stated !== undefined || removesStandby === true;
  if (!isStated && readsStandby && compose && !context.grant) assertNoStandby(deploy.project, catalog);
  const mayChange = !context.grant && (isStated || (readsStandby && compose));
  const specs = mayChange ? deploy.specs : withPresentStandby(deploy.specs, deploy.orphans, catalog);
  const isOff = mayChange === true && removesStandby === true;
  const notes = standbyNotes(specs, { servers: context.serverNames().length, isOff }, catalog);
  const kept = settingOf(specs);
  if (isStated && (stated?.sizeBytes !== kept?.sizeBytes || stated?.failover !== kept?.failover))
    notes.push("the file's Standby setting is ignored, because only an operator can change it");
  else if (stated?.replication && stated.replication !== (kept?.replication ?? "async"))
    notes.push("the file's Replication setting is ignored, because only an operator can change it");
  return { specs, notes };
}

function renewLifetime(
  { project, application }: ProjectDeploy,
  context: DeployContext,
  cluster: Cluster,
): ReturnType<Step> {
  const lifetime = lifetimeAfterDeploy(project, application, context, cluster);
  return lifetime ? { lifetime, notes: [lifetimeNote(project, lifetime)] } : {};
}

function noteFirewalls(deploy: ProjectDeploy, _context: DeployContext, cluster: Cluster): ReturnType<Step> {
  return { notes: firewallNotes(selectedSpecs(deploy), cluster) };
}
