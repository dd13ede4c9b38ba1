/**
 * Which unnamed images in a host's podman are left over from `agent deploy --build`. podman remembers the former names of an image, and
 * each build has had one in `buildRepository`. The steps of the latest build stay, because they are its parents and the next one's cache.
 */
import { buildRepository } from "../../../spec/model/image.ts";

export interface ListedImage {
  readonly id: string;
  readonly parent: string | undefined;
  readonly names: readonly string[];
  readonly formerNames: readonly string[];
}

/** podman commits each step under a random name, and then removes that. */
function isStep({ formerNames }: ListedImage): boolean {
  return formerNames.length > 0 && formerNames.every((name) => /\/[0-9a-f]{64}-tmp:latest$/.test(name));
}

function wasBuiltByDeploy({ formerNames }: ListedImage): boolean {
  return formerNames.some((name) => name.startsWith(`${buildRepository}:`));
}

/** The IDs to remove, each before its parent. `kept` has the IDs that versions run. */
export function oldBuilds(images: readonly ListedImage[], kept: ReadonlySet<string>): string[] {
  const remaining = new Map(images.map((image) => [image.id, image]));
  const hasChild = (id: string): boolean =>
    images.some((each) => each.parent === id && remaining.has(each.id));
  const isUnused = ({ id, names }: ListedImage): boolean =>
    names.length === 0 && !kept.has(id) && !hasChild(id);
  // A base image whose tag has moved on is neither.
  const isOwn = (image: ListedImage): boolean => isStep(image) || wasBuiltByDeploy(image);
  const removed: string[] = [];
  for (const build of images.filter(wasBuiltByDeploy)) {
    let image = remaining.get(build.id);
    while (image && isOwn(image) && isUnused(image)) {
      removed.push(image.id);
      remaining.delete(image.id);
      image = remaining.get(image.parent ?? "");
    }
  }
  return removed;
}
