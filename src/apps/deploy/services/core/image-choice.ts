/** Decides which exact image a deployed version runs. */

import { invalid } from "../../../rollout/controller/core/guards.ts";
import type { Version } from "../../../rollout/controller/core/records.ts";
import {
  buildsKey,
  type HostBuild,
  type ImagePin,
  type PullPolicy,
  shortDigest,
} from "../../../spec/model/image.ts";
import { keepsData } from "../../../spec/model/mounts.ts";
import { qualifiedImage, type ServiceSpec } from "../../../spec/model/spec.ts";

/** What the name of an image means now. */
export type ImageLookup =
  /** `isBuild`: the tag was pushed by `agent deploy --build`, in any project. `volumes` are its VOLUME paths. */
  | {
      readonly type: "found";
      readonly pin: ImagePin;
      readonly isBuild?: boolean;
      readonly volumes?: readonly string[];
    }
  /** Each host looks the name up in its own podman. `problem` says why the cluster could not. */
  | { readonly type: "hosts"; readonly problem: string | null; readonly builds?: readonly HostBuild[] }
  | { readonly type: "failed"; readonly problem: string }
  /** The registry is down or rate-limited, and `pin` is what a kept version runs under this name. */
  | { readonly type: "known"; readonly problem: string; readonly pin: ImagePin };

/** For a deployer: the registry itself must serve the image, with or without the cluster's logins. */
export type RegistryAccess = "anonymous" | "login";

export interface ImageRequest {
  /** Absent if no image is looked up, as in a restart. */
  readonly lookup?: ImageLookup | undefined;
  readonly pull?: PullPolicy | undefined;
  /** The deploy makes a new version anyway. */
  readonly isChanged: boolean;
  /** A replica has data in a VOLUME of its image that is in no volume. */
  readonly hasImageData?: boolean;
  /** What the name means in the project's last successful release. */
  readonly released?: () => ImagePin | undefined;
}

export interface ImageChoice {
  readonly pin: ImagePin | undefined;
  /** The pin alone is a reason for a new version. */
  readonly hasMoved: boolean;
  readonly warnings: readonly string[];
}

/** Throws `services.invalid` if the image cannot be used. */
export function chooseImage(
  spec: ServiceSpec,
  running: Version | null | undefined,
  { lookup, pull, isChanged, hasImageData, released: findReleased }: ImageRequest,
): ImageChoice {
  const image = spec.container?.image;
  if (image === undefined) return { pin: undefined, hasMoved: false, warnings: [] };
  const isSameName = qualifiedImage(running?.spec.container?.image ?? "") === qualifiedImage(image);
  const current = isSameName ? running?.image : undefined;
  const keep = (...warnings: string[]): ImageChoice => ({ pin: current, hasMoved: false, warnings });
  if (!lookup) return keep();
  if (lookup.type !== "found") {
    const { type, problem } = lookup;
    if (pull === "never" && isChanged) return { pin: undefined, hasMoved: false, warnings: [] };
    // A promoted build has no tag in this project, and a new service must still get it.
    const promoted = !current && pull !== "always" && findReleased?.();
    if (promoted && promoted.source === "pushed") return { pin: promoted, hasMoved: false, warnings: [] };
    if (problem === null) return keep();
    const canKeep = current !== undefined || (isSameName && !isChanged);
    const hasRegistry = current ? current.source === "registry" : !image.startsWith("localhost/");
    if (canKeep && pull !== "always" && !hasRegistry) return keep();
    if (canKeep && pull !== "always") return keep(`did not check for a newer image: ${problem}`);
    if (type === "known" && pull !== "always" && !isSameName) {
      const warning = `${problem}; using ${shortDigest(lookup.pin.digest)}, which the cluster already has`;
      return { pin: lookup.pin, hasMoved: false, warnings: [warning] };
    }
    if (type === "failed" || current) throw invalid(spec, "container.image", `${spec.name}: ${problem}`);
    return keep(`${problem}; the version has no digest, so each host looks up the name itself`);
  }
  const { pin } = lookup;
  const released = lookup.isBuild && pull !== "always" && findReleased?.();
  if (released) {
    const isOther = pin.digest !== released.digest && pull !== "never";
    const warning = `it keeps the build of the live release; the last build of ${image} failed, was rolled back or is another project's, and only --pull would roll that out`;
    return {
      pin: isChanged ? released : (current ?? released),
      hasMoved: false,
      warnings: isOther ? [warning] : [],
    };
  }
  if (!isSameName) return { pin, hasMoved: false, warnings: [] };
  if (pin.digest === current?.digest) return { pin, hasMoved: false, warnings: [] };
  if (pull === "always") return { pin, hasMoved: true, warnings: [] };
  // A newer database may convert its files, which a rollback cannot undo. Changing a variable must not cause that.
  // Nor may the removal of a pushed tag, after which the name means whatever a stranger has published under it.
  const holdsBack =
    pin.source === "registry" && (keepsData(spec) || hasImageData || current?.source === "pushed");
  if (isChanged && !holdsBack) return { pin, hasMoved: false, warnings: [] };
  if (!current && pin.source === "registry")
    return isChanged
      ? keep(`each host keeps its own ${image}; deploy with --pull to use the registry's`)
      : keep();
  return keep(`${image} has moved to ${shortDigest(pin.digest)}; deploy with --pull to roll it out`);
}

/** Lines for the diff of two versions. */
export function imageChanges(before: Version | null | undefined, after: Version): string[] {
  const line = (sign: string, { image: pin, builds = [] }: Version): string[] =>
    pin
      ? [`${sign} image digest: ${shortDigest(pin.digest)}${pin.source === "pushed" ? " (pushed)" : ""}`]
      : builds.map(
          ({ digest, architecture }) => `${sign} image build: ${shortDigest(digest)} (${architecture})`,
        );
  const digestsOf = ({ image, builds }: Version): string | undefined => image?.digest ?? buildsKey(builds);
  if (!before || digestsOf(before) === digestsOf(after)) return [];
  return [...line("-", before), ...line("+", after)];
}
