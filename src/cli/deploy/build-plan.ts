/** Decides which builds a deploy runs, for which platforms and in which order. */
import type { Build } from "../../apps/formats/draft.ts";
import type { ServiceFiles } from "../../apps/formats/read.ts";
import { familiarName } from "../../apps/spec/image.ts";
import { failure } from "../errors.ts";
import { allows, platformsFor } from "../image/platform.ts";

export interface BuildStep {
  /** The image, or a service that is built only as a context. */
  readonly name: string;
  readonly build: Build;
  readonly platform: string | undefined;
  /** The earlier step for each service: context. */
  readonly bases: ReadonlyMap<string, BuildStep>;
}

export interface BuildPlan {
  readonly steps: readonly BuildStep[];
  /** `needed` are the architectures of the hosts that its services may use. */
  readonly images: readonly { image: string; steps: readonly BuildStep[]; needed: readonly string[] }[];
}

/** `builds` is by image. Throws CliError. */
export function planBuilds(
  { specs, sources }: Pick<ServiceFiles, "specs" | "sources">,
  builds: ReadonlyMap<string, Build>,
  { cluster, own }: { cluster: readonly string[]; own: string },
): BuildPlan {
  const steps: BuildStep[] = [];
  const stepFor = (
    name: string,
    build: Build,
    platform: string | undefined,
    chain: readonly string[],
  ): BuildStep => {
    const planned = steps.find((step) => step.build === build && step.platform === platform);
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
    return {
      image,
      steps: platforms.map((platform) => stepFor(name, build, platform, [])),
      needed: cluster.filter((each) => services.some((constraints) => allows(constraints, each))),
    };
  });
  return { steps, images };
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
