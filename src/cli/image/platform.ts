/** Chooses the platforms of a build, and describes those of a pushed image. */

import { type Descriptor, mediaTypes, runsOn } from "../../apps/replicas/images/core/manifest.ts";
import { architectureOf } from "../../apps/spec/formats/container-options.ts";
import { failure } from "../errors.ts";

export interface PlatformNeeds {
  readonly image: string;
  /** The platform in the file's `build`. */
  readonly platform: string | undefined;
  /** Of the services that run the image. */
  readonly constraints: readonly string[];
}

/**
 * Among the architectures that can run the image, this machine's is preferred, because it needs no emulation. `cluster` is empty if the
 * servers do not report theirs. Throws CliError if no host could run the result.
 */
export function platformFor(
  { image, platform, constraints }: PlatformNeeds,
  cluster: readonly string[],
  own: string,
): string | undefined {
  const rules = constraints.filter((constraint) => /^arch!?=/.test(constraint));
  if (cluster.length === 0 && (platform || rules.length === 0)) return platform;
  const able = (cluster.length > 0 ? cluster : ["amd64", "arm64"]).filter(
    (each) => runsOn(architecturesIn(platform), each) && allows(constraints, each),
  );
  if (able.length > 0) return platform ?? `linux/${able.includes(own) ? own : able[0]}`;
  const wanted = [...new Set([platform, ...rules])].filter(Boolean).join(" and ");
  const hosts = cluster.length > 0 ? ` (the cluster has ${cluster.join(" and ")})` : "";
  throw failure(`cannot build ${image}: no host matches ${wanted}${hosts}; change or remove the platform`);
}

/** Empty for a platform that names no architecture. */
export function architecturesIn(platform = ""): string[] {
  return [architectureOf(platform.replace(/^linux\/?/, "").split("/")[0]!)].filter(Boolean);
}

export function allows(constraints: readonly string[], architecture: string): boolean {
  return constraints.every((rule) =>
    rule.startsWith("arch=") ? rule === `arch=${architecture}` : rule !== `arch!=${architecture}`,
  );
}

/**
 * Each listed platform that a service can use, or without a list as few as the services need. `services` has the constraints of each
 * service that runs the image. Undefined stands for the engine's default. Throws CliError if a service could run on no host.
 */
export function platformsFor(
  {
    image,
    listed,
    services,
  }: { image: string; listed: readonly string[]; services: readonly (readonly string[])[] },
  cluster: readonly string[],
  own: string,
): (string | undefined)[] {
  const restricted = services.filter((constraints) => constraints.some((rule) => /^arch!?=/.test(rule)));
  const deciding = listed.length === 0 && restricted.length > 0 ? restricted : services;
  const platforms = deciding.flatMap((constraints) => {
    const usable = listed.filter(
      (platform) =>
        cluster.length === 0 ||
        cluster.some((each) => architecturesIn(platform).includes(each) && allows(constraints, each)),
    );
    return usable.length > 0
      ? usable
      : [platformFor({ image, platform: listed[0], constraints }, cluster, own)];
  });
  return [...new Set(platforms)];
}

/** `needed` are the architectures of the hosts that may have to run the image. */
export function missingPlatformWarning(
  image: string,
  built: readonly string[],
  needed: readonly string[],
): string | undefined {
  const missing = needed.filter((each) => !runsOn(built, each));
  if (missing.length === 0) return undefined;
  const platforms = needed.map((each) => `linux/${each}`).join(",");
  return `warning: ${image} now has only ${built.join(" and ")}, so the cluster's ${missing.join(" and ")} hosts cannot run it; build it for ${platforms}, with --platform or build.platforms`;
}

export interface PlatformImage extends Descriptor {
  readonly mediaType: string;
  readonly architecture: string;
  readonly variant?: string | undefined;
}

export function indexOf(images: readonly PlatformImage[]): Buffer {
  const manifests = images.map(({ mediaType, digest, size, architecture, variant }) => ({
    mediaType,
    digest,
    size,
    platform: { architecture, os: "linux", variant: variant || undefined },
  }));
  return Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType: mediaTypes.index, manifests }));
}
