/** Keeps the projects of a grant within its budget. A command that adds nothing is allowed, so a grant that is past it can get back. */

import { binarySizeText } from "../../../../base/size-text.ts";
import { ServiceError } from "../../../../cluster/records/core/service-error.ts";
import type { Budget, Grant } from "../../../../host/routes/core/access.ts";
import type { Registry } from "../../../../units/core/registry.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { invalid } from "../../../rollout/controller/core/guards.ts";
import { type Cluster, eligibleHosts } from "../../../rollout/controller/core/observe.ts";
import { pushedTags } from "../../../rollout/controller/core/projects/pushed-tags.ts";
import { projectsIn } from "../../../rollout/controller/core/projects/remains.ts";
import type { ServiceState, Version } from "../../../rollout/controller/core/records.ts";
import { amountTexts, hasProject, projectOfRepository } from "../../../spec/model/grant.ts";
import { projectOf } from "../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";

const resources = ["replicas", "memoryBytes", "cpuMillis"] as const;
type Resource = (typeof resources)[number];

const limitKeys = { memoryBytes: "mem_limit (Memory=)", cpuMillis: "cpus (CPU=)" } as const;
const limited = ["memoryBytes", "cpuMillis"] as const;

/** A replica may use its limit, and keeps its reservation from others. */
function amountOf(resource: Resource, spec: ServiceSpec): number {
  if (resource === "replicas") return 1;
  const reserved = resource === "memoryBytes" ? spec.reservedMemoryBytes : spec.reservedCpuMillis;
  return Math.max(spec[resource] ?? 0, reserved ?? 0);
}

function totalOf(resource: Resource, version: Version, cluster: Cluster): number {
  const { spec } = version;
  const count = spec.replicas === "all" ? eligibleHosts(version, cluster).length : spec.replicas;
  return count * amountOf(resource, spec);
}

/** By service. During a rollout, the larger of its versions counts, because either may stay. */
function usageOf(resource: Resource, grant: Grant, cluster: Cluster): Map<string, number> {
  const { catalog } = cluster;
  const states = catalog.states().filter(({ name }) => hasProject(grant, projectOf(name)));
  return new Map(
    states.map((state) => {
      const versions = state.removing ? [] : catalog.versionsInUse(state);
      return [state.name, Math.max(0, ...versions.map((each) => totalOf(resource, each, cluster)))];
    }),
  );
}

function oneOffUsageOf(resource: Resource, services: Iterable<string>, catalog: Catalog): number {
  const specs = [...services].flatMap((name) =>
    catalog
      .oneOffsOf(name)
      .flatMap(({ requirements }) => catalog.version(name, requirements.replica!.version)?.spec ?? []),
  );
  return sum(specs.map((spec) => amountOf(resource, spec)));
}

function sum(amounts: Iterable<number>): number {
  return [...amounts].reduce((total, each) => total + each, 0);
}

function overBudget(field: keyof Budget, grant: Grant, figures: string, advice: string): ServiceError {
  const budget = amountTexts[field](grant.budget![field]!);
  return new ServiceError(
    "services.conflict",
    `the budget of these credentials is ${budget} for ${grant.projects.join(", ")}, and ${figures}; ${advice}, or ask for a larger budget`,
  );
}

function assertFits(resource: Resource, used: number, added: number, grant: Grant): void {
  if (added <= 0 || used + added <= grant.budget![resource]!) return;
  const text = amountTexts[resource];
  const figures = `this would add ${text(added)} to the ${text(used)} in use`;
  throw overBudget(resource, grant, figures, "remove or scale down some services");
}

function assertLimited(spec: ServiceSpec, { budget }: Grant): void {
  const missing = limited.filter((each) => budget?.[each] && !spec[each]);
  if (missing.length === 0) return;
  throw invalid(
    spec,
    missing[0]!,
    `${spec.name} needs a limit, because these credentials have a budget; set ${missing.map((each) => limitKeys[each]).join(" and ")}`,
  );
}

/** `goals` are the versions that a command wants, each with its number of replicas. */
export function assertWithinBudget(goals: readonly Version[], grant: Grant, cluster: Cluster): void {
  const { catalog } = cluster;
  for (const resource of resources.filter((each) => grant.budget?.[each])) {
    const usage = usageOf(resource, grant, cluster);
    let added = 0;
    for (const goal of goals) {
      const { name, replicas } = goal.spec;
      const stable = catalog.state(name)?.stable;
      const keepsSpec = stable?.version === goal.version || goal.cause === "restart";
      const addsNothing = stable && keepsSpec && replicas <= stable.replicas;
      if (replicas !== 0 && !addsNothing) assertLimited(goal.spec, grant);
      added += Math.max(0, totalOf(resource, goal, cluster) - (usage.get(name) ?? 0));
    }
    assertFits(resource, sum(usage.values()) + oneOffUsageOf(resource, usage.keys(), catalog), added, grant);
  }
}

/** Call it before a one-off replica of the service starts. */
export function assertOneOffWithinBudget(state: ServiceState, grant: Grant, cluster: Cluster): void {
  const { catalog } = cluster;
  const { spec } = catalog.goalVersion(state) ?? catalog.version(state.name, state.target.version)!;
  for (const resource of resources.filter((each) => grant.budget?.[each])) {
    assertLimited(spec, grant);
    const usage = usageOf(resource, grant, cluster);
    const used = sum(usage.values()) + oneOffUsageOf(resource, usage.keys(), catalog);
    assertFits(resource, used, amountOf(resource, spec), grant);
  }
}

function imageBytesOf(isCounted: (project: string) => boolean, registry: Registry): number {
  const tags = [...pushedTags(registry)].filter(([name]) => isCounted(projectOfRepository(name)));
  return sum(new Map(tags.map(([, { digest, size }]) => [digest, size])).values());
}

/** For a deploy of `project`. The sizes are those of the last measurement. The images of projects that do not exist expire by themselves. */
export function assertDiskWithinBudget(project: string, grant: Grant, catalog: Catalog): void {
  if (!grant.budget?.diskBytes) return;
  const volumes = catalog.allVolumes().filter(({ owner }) => hasProject(grant, projectOf(owner)));
  const volumeBytes = sum(
    volumes.flatMap((each) => [each, ...each.copies]).map((each) => each.sizeBytes ?? 0),
  );
  const counted = projectsIn(catalog).add(project);
  const imageBytes = imageBytesOf((each) => hasProject(grant, each) && counted.has(each), catalog.registry);
  if (volumeBytes + imageBytes <= grant.budget.diskBytes) return;
  const figures = `their volumes use ${binarySizeText(volumeBytes)} and their images ${binarySizeText(imageBytes)}`;
  throw overBudget("diskBytes", grant, figures, "delete files, images or projects");
}

/** Before a new tag: the images that `assertDiskWithinBudget` leaves out have a budget of the same size. */
export function assertUnusedImagesWithinBudget(grant: Grant, catalog: Catalog): void {
  if (!grant.budget?.diskBytes) return;
  const existing = projectsIn(catalog);
  const bytes = imageBytesOf((each) => hasProject(grant, each) && !existing.has(each), catalog.registry);
  if (bytes <= grant.budget.diskBytes) return;
  const figures = `the images of projects that do not exist use ${binarySizeText(bytes)}`;
  throw overBudget("diskBytes", grant, figures, "remove some with agent image remove NAME");
}
