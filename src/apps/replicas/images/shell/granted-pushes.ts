/**
 * The registry as a deployer sees it. All images share one content store and digests are no secret, so a deployer can read or refer
 * to only the content that it has uploaded itself.
 */
import type { Grant } from "../../../../host/routes/core/access.ts";
import { assertUnusedImagesWithinBudget } from "../../../deploy/services/core/budget.ts";
import { assertRepositoryUnprotected } from "../../../deploy/services/core/confinement.ts";
import { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { pushedTags } from "../../../rollout/controller/core/projects/pushed-tags.ts";
import {
  forbidden,
  grantKey,
  hasProject,
  isWithinShare,
  projectOfRepository,
} from "../../../spec/model/grant.ts";
import { isDigest, shortDigest } from "../../../spec/model/image.ts";
import { ImageError } from "../core/errors.ts";
import { imageLimits, parseDocument, partsOf } from "../core/manifest.ts";
import { tools } from "../core/tools.ts";
import { digestOf } from "./content-store.ts";
import type { Destination } from "./distribution.ts";
import type { ImageRecords } from "./image-records.ts";
import type { ChosenImages } from "./tool-pins.ts";

/** Beyond it, the oldest upload is forgotten, and the next push sends it again. */
const uploadsMax = 20_000;

export function grantedPushes(
  pushes: Destination,
  records: ImageRecords,
  chosenImages: ChosenImages,
): (grant: Grant) => Destination {
  const uploaded = new Set<string>();
  return (grant) => {
    const keyOf = (digest: string): string => `${grantKey(grant)} ${digest}`;
    const has = (digest: string): boolean => uploaded.has(keyOf(digest));
    const add = (digest: string): void => {
      uploaded.add(keyOf(digest));
      if (uploaded.size > uploadsMax) uploaded.delete(uploaded.values().next().value!);
    };
    return {
      authorize(repository) {
        if (!hasProject(grant, projectOfRepository(repository)))
          throw forbidden(
            `name the image localhost/PROJECT.project/NAME, where PROJECT is ${grant.projects.join(" or ")}`,
          );
      },
      sizeOf: async (digest) => (has(digest) ? pushes.sizeOf(digest) : null),
      blobAdded: async (digest) => add(digest),
      architectures: async () => (await pushes.architectures?.()) ?? [],
      tagsOf: (repository) => pushes.tagsOf(repository),
      findManifest: async (repository, reference) =>
        isDigest(reference) && !has(reference) ? null : pushes.findManifest(repository, reference),
      async putManifest(repository, reference, bytes, isBuild) {
        const missing = partsOf(parseDocument(bytes)).find(({ digest }) => !has(digest));
        if (missing)
          throw new ImageError(
            "images.invalid",
            `the manifest refers to ${shortDigest(missing.digest)}, which was not uploaded; push again`,
          );
        await records.sync();
        assertRepositoryUnprotected(repository, tools.flatMap(chosenImages), records.catalog);
        if (!isDigest(reference)) assertTagWithinShare(`${repository}:${reference}`, grant, records);
        await pushes.putManifest(repository, reference, bytes, isBuild);
        add(digestOf(bytes));
      },
    };
  };
}

function assertTagWithinShare(name: string, grant: Grant, { registry }: ImageRecords): void {
  const names = [...pushedTags(registry).keys()];
  if (!names.includes(name)) assertUnusedImagesWithinBudget(grant, new Catalog(registry));
  const own = names.filter((each) => hasProject(grant, projectOfRepository(each))).length;
  if (names.includes(name) || isWithinShare({ own, all: names.length, limit: imageLimits.pushedTags }))
    return;
  throw new ImageError(
    "images.invalid",
    `these credentials have ${own} pushed tags, which is their share of the cluster's limit; remove some with agent image remove NAME`,
  );
}
