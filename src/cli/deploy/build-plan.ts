/** Decides which builds a deploy runs, for which platforms and in which order. */
import { join } from "node:path";
import type { Build } from "../../apps/spec/formats/draft.ts";
import type { ServiceFiles } from "../../apps/spec/formats/read.ts";
import { familiarName } from "../../apps/spec/model/image.ts";
import { failure } from "../errors.ts";
import { imageReferences } from "../image/dockerfile.ts";
import { allows, platformsFor } from "../image/platform.ts";

export interface BuildStep {
  /** The first of its images, or a service that is built only as a context. */
  readonly name: string;
  readonly build: Build;
  readonly platform: string | undefined;
  /** The earlier step for each service: context. */
  readonly bases: ReadonlyMap<string, BuildStep>;
}

interface Circumstances {
  /** The architectures of the hosts, and of this computer. */
  readonly cluster: readonly string[];
  readonly own: string;
  readonly dockerfiles: ReadonlyMap<Build, string>;
}

export interface BuildPlan {
  readonly steps: readonly BuildStep[];
  /** `needed` are the architectures of the hosts that its services may use. */
  readonly images: readonly { image: string; steps: readonly BuildStep[]; needed: readonly string[] }[];
}

/**
 * Equal for two builds exactly if they have the same inputs. Caches and tags do not change the image, a problem names its own line, and the
 * order of a mapping's keys means nothing. Nor does naming the default Dockerfile.
 */
export function recipeOf({ cacheFrom: _from, cacheTo: _to, tags: _tags, problem, ...recipe }: Build): string {
  const dockerfile =
    recipe.dockerfile ??
    (recipe.dockerfileText === undefined ? join(recipe.context, "Dockerfile") : undefined);
  return JSON.stringify([{ ...recipe, dockerfile }, problem === undefined], (_key, value: unknown) =>
    typeof value === "object" && value !== null && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
      : value,
  );
}

/** Equal for builds that one run of the engine can serve. That run reads and writes only one set of caches. */
export function runKeyOf(build: Build): string {
  return JSON.stringify([recipeOf(build), build.cacheFrom, build.cacheTo]);
}

/** `builds` is by image. Equal builds for one platform share a step. Throws CliError. */
export function planBuilds(
  { specs, sources }: Pick<ServiceFiles, "specs" | "sources">,
  builds: ReadonlyMap<string, Build>,
  { cluster, own, dockerfiles }: Circumstances,
): BuildPlan {
  const steps: BuildStep[] = [];
  /** The local names that each step gives to its result. */
  const names = new Map<BuildStep, string[]>();
  const isOutdatedFor = (step: BuildStep, build: Build): boolean => {
    const namedSince = steps.slice(steps.indexOf(step)).flatMap((each) => names.get(each) ?? []);
    return readsAnyOf(namedSince, build, dockerfiles.get(build) ?? "");
  };
  const stepFor = (
    name: string,
    build: Build,
    platform: string | undefined,
    chain: readonly string[],
  ): BuildStep => {
    const key = runKeyOf(build);
    const equal = steps.filter((step) => step.platform === platform && runKeyOf(step.build) === key);
    const planned = equal.find((step) => step.build === build || !isOutdatedFor(step, build));
    if (planned) return planned;
    if (build.problem) throw failure(build.problem);
    const bases = new Map<string, BuildStep>();
    for (const [context, source] of Object.entries(build.contexts ?? {})) {
      const service = /^service:(.*)/.exec(source)?.[1];
      if (service === undefined) continue;
      const base = sources.get(service)?.build;
      if (!base)
        throw failure(
          `cannot build ${name}: its context ${source} is not an active service with build; add it, or pass --profile`,
        );
      if (chain.includes(service))
        throw failure(`the additional_contexts of ${chain.join(", ")} form a cycle; remove one`);
      bases.set(context, stepFor(service, base, platform, [...chain, service]));
    }
    const step = { name, build, platform, bases };
    steps.push(step);
    return step;
  };
  const images = dependenciesFirst(specs).flatMap((image) => {
    const build = builds.get(image);
    if (!build) return [];
    const name = familiarName(image);
    const services = specs
      .filter(({ container }) => container?.image === image)
      .map(({ constraints = [] }) => constraints);
    const platforms = platformsFor({ image: name, listed: build.platforms, services }, cluster, own);
    const ownSteps = platforms.map((platform) => stepFor(name, build, platform, []));
    for (const step of ownSteps) names.set(step, [...(names.get(step) ?? []), image, ...(build.tags ?? [])]);
    return {
      image,
      steps: ownSteps,
      needed: cluster.filter((each) => services.some((constraints) => allows(constraints, each))),
    };
  });
  return { steps, images };
}

/** A base image that the deploy builds is an input too. Registries and tags are ignored, because a needless build does no harm. */
function readsAnyOf(images: readonly string[], build: Build, dockerfile: string): boolean {
  const shortName = (image: string): string => image.replace(/^.*\//, "").replace(/[:@].*/, "");
  const read = [...imageReferences(dockerfile, build.args).values(), ...Object.values(build.contexts ?? {})];
  return read.some((each) => images.some((image) => shortName(image) === shortName(each)));
}

/** The images of the services. Older files use depends_on to build a base image first. */
function dependenciesFirst(specs: ServiceFiles["specs"]): string[] {
  const remaining = new Map(specs.map((spec) => [spec.name, spec]));
  const visit = (name: string): string[] => {
    const spec = remaining.get(name);
    remaining.delete(name);
    return [...(spec?.dependsOn.flatMap(visit) ?? []), ...(spec?.container ? [spec.container.image] : [])];
  };
  return [...new Set(specs.flatMap(({ name }) => visit(name)))];
}
