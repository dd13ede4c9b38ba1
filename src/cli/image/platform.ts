/** Chooses the platform of a build. */

import { architectureOf } from "../../apps/formats/container-options.ts";
import { runsOn } from "../../apps/images/core/manifest.ts";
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
  const built = platform
    ? [architectureOf(platform.replace(/^linux\/?/, "").split("/")[0]!)].filter(Boolean)
    : [];
  const able = (cluster.length > 0 ? cluster : ["amd64", "arm64"]).filter(
    (each) =>
      runsOn(built, each) &&
      rules.every((rule) => (rule.startsWith("arch=") ? rule === `arch=${each}` : rule !== `arch!=${each}`)),
  );
  if (able.length > 0) return platform ?? `linux/${able.includes(own) ? own : able[0]}`;
  const wanted = [...new Set([platform, ...rules])].filter(Boolean).join(" and ");
  const hosts = cluster.length > 0 ? ` (the cluster has ${cluster.join(" and ")})` : "";
  throw failure(`cannot build ${image}: no host matches ${wanted}${hosts}; change or remove the platform`);
}
