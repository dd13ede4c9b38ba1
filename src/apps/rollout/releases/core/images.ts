/** An image that `--build` made belongs to the releases of its project, whatever its tag means later. */
import type { ImagePin } from "../../../spec/model/image.ts";
import { qualifiedImage, type ServiceSpec } from "../../../spec/model/spec.ts";

/** The image of one service, as of its project's last successful release. */
export interface ReleasedImage {
  readonly service: string;
  readonly name: string;
  readonly pin: ImagePin;
}

export function hasName({ name }: ReleasedImage, { container }: ServiceSpec): boolean {
  return container !== null && qualifiedImage(name) === qualifiedImage(container.image);
}

/** What the image's name means in the service's own project. A new service gets what the others run under that name. */
export function releasedPin(spec: ServiceSpec, images: readonly ReleasedImage[]): ImagePin | undefined {
  const named = images.filter((each) => hasName(each, spec));
  return (named.find(({ service }) => service === spec.name) ?? named[0])?.pin;
}
