/** An image that `--build` made belongs to the releases of its project, whatever its tag means later. */
import { conflict } from "../../spec/errors.ts";
import type { ImagePin } from "../../spec/image.ts";
import { keepsData } from "../../spec/mounts.ts";
import { localName } from "../../spec/names.ts";
import { qualifiedImage, type ServiceSpec } from "../../spec/spec.ts";

/** The image of one service, as of its project's last successful release. */
export interface ReleasedImage {
  readonly service: string;
  readonly name: string;
  readonly pin: ImagePin;
}

function hasName({ name }: ReleasedImage, { container }: ServiceSpec): boolean {
  return container !== null && qualifiedImage(name) === qualifiedImage(container.image);
}

/** What the image's name means in the service's own project. A new service gets what the others run under that name. */
export function releasedPin(spec: ServiceSpec, images: readonly ReleasedImage[]): ImagePin | undefined {
  const named = images.filter((each) => hasName(each, spec));
  return (named.find(({ service }) => service === spec.name) ?? named[0])?.pin;
}

/**
 * For `--images-from`: by service, the image of its namesake in `source`. The names of two projects' builds may differ, but a registry's
 * image is taken only under the same name. A service with data keeps its own, because another build of a database may convert its
 * files beyond a rollback. Throws ServiceError.
 */
export function promotedPins(
  specs: readonly ServiceSpec[],
  source: string,
  images: readonly ReleasedImage[],
): Map<string, ImagePin> {
  const isLocal = ({ container }: ServiceSpec): boolean => container?.image.startsWith("localhost/") === true;
  const ofNamesake = (spec: ServiceSpec): ImagePin | undefined =>
    images.find(
      (each) =>
        localName(each.service) === localName(spec.name) &&
        (hasName(each, spec) || (each.pin.source === "pushed" && isLocal(spec))),
    )?.pin;
  const pins = new Map<string, ImagePin>();
  for (const spec of specs) {
    const sameImage = specs.filter(({ container }) => container && container.image === spec.container?.image);
    const pin = [spec, ...sameImage].map(ofNamesake).find(Boolean) ?? releasedPin(spec, images);
    if (pin && (pin.source === "pushed" || !keepsData(spec))) pins.set(spec.name, pin);
  }
  if (pins.size === 0)
    throw conflict(
      `${source} has deployed none of these services' images; see agent project status ${source}`,
    );
  return pins;
}
