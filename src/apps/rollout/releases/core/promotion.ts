/** `--images-from`: a promotion ships every build that the other project runs, or nothing. */
import { conflict } from "../../../../cluster/records/core/service-error.ts";
import type { ImagePin } from "../../../spec/model/image.ts";
import { keepsData } from "../../../spec/model/mounts.ts";
import { localName } from "../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import { hasName, type ReleasedImage, releasedPin } from "./images.ts";

export interface Promotion {
  readonly source: string;
  readonly sourceImages: readonly ReleasedImage[];
  /** Of the project that is deployed. */
  readonly ownImages: readonly ReleasedImage[];
  /** The services whose images the files build. The names of such images differ between projects, and between builders. */
  readonly built: readonly string[];
}

/**
 * By service, the image of its namesake in the source. A registry's image is taken only under the same name, and not for a service with
 * data, because another release of a database may convert its files beyond a rollback. Throws ServiceError.
 */
export function promotedPins(specs: readonly ServiceSpec[], promotion: Promotion): Map<string, ImagePin> {
  const { source, sourceImages } = promotion;
  const pins = new Map<string, ImagePin>();
  for (const spec of specs) {
    const sameImage = specs.filter(({ container }) => container && container.image === spec.container?.image);
    const pin =
      [spec, ...sameImage].map((each) => pinOfNamesake(each, promotion)).find(Boolean) ??
      releasedPin(spec, sourceImages);
    if (pin && (pin.source === "pushed" || !keepsData(spec))) pins.set(spec.name, pin);
  }
  if (pins.size === 0)
    throw conflict(
      `${source} has deployed none of these services' images; see agent project status ${source}`,
    );
  return pins;
}

function pinOfNamesake(spec: ServiceSpec, { sourceImages, built }: Promotion): ImagePin | undefined {
  const namesake = sourceImages.find(({ service }) => localName(service) === localName(spec.name));
  if (!namesake) return undefined;
  const isBuilt = built.includes(spec.name) || spec.container?.image.startsWith("localhost/") === true;
  return hasName(namesake, spec) || (isBuilt && namesake.pin.source === "pushed") ? namesake.pin : undefined;
}

/**
 * A built service that gets no image from the source may keep the build of its own project. It may not if the source also runs a build that
 * no service takes, because the two are then probably one service under two names. Throws ServiceError.
 */
export function assertNoBuildMissing(
  selected: readonly ServiceSpec[],
  pins: ReadonlyMap<string, ImagePin>,
  { source, sourceImages, ownImages, built }: Promotion,
): void {
  const taken = new Set([...pins.values()].map(({ digest }) => digest));
  const untaken = sourceImages.find(({ pin }) => pin.source === "pushed" && !taken.has(pin.digest));
  for (const spec of selected) {
    if (!built.includes(spec.name) || pins.has(spec.name)) continue;
    if (!untaken && releasedPin(spec, ownImages)) continue;
    const instead = untaken ? `, and no service would get the build of ${untaken.service}` : "";
    throw conflict(
      `${source} runs no build for ${spec.name}${instead}; deploy ${spec.name} to ${source} first, or promote only some services with --service`,
    );
  }
}
