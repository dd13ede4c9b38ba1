/** Builds and pushes the images of a deploy, and says which tags it should follow. */

import type { DeployRequest } from "../../apps/rollout/controller/core/views/views.ts";
import type { ServiceFiles } from "../../apps/spec/formats/read.ts";
import { familiarName, type PullPolicy } from "../../apps/spec/model/image.ts";
import { escaping } from "../../base/printable.ts";
import { failure } from "../errors.ts";
import type { CommandContext } from "../operation/follow.ts";
import { forSteps } from "../output.ts";
import { recipeOf, runKeyOf } from "./build-plan.ts";

export async function withImages(
  files: ServiceFiles,
  { client, given, terminal }: CommandContext,
): Promise<DeployRequest> {
  const dryRun = given.flag("dry-run");
  const steps = forSteps(given, terminal);
  const containers = files.specs.flatMap(({ name, container }) =>
    container ? { name, image: container.image, ...files.sources.get(name) } : [],
  );
  const building = containers.filter(
    ({ build, alwaysBuilds }) =>
      build && (alwaysBuilds || given.flag("build")) && !files.application.imagesFrom,
  );
  const builds = new Map(building.map(({ image, build }) => [image, build!]));
  const clash = building.find(({ image, build }) => recipeOf(builds.get(image)!) !== recipeOf(build!));
  if (clash)
    throw failure(`several services build ${clash.image} in different ways; give each its own image`);
  let digests = new Map<string, string>();
  if (dryRun)
    for (const equal of Map.groupBy(builds, ([, build]) => runKeyOf(build)).values()) {
      const names = equal.map(([image]) => familiarName(image)).join(", ");
      const subject = equal.length > 1 ? `one image for ${names}` : names;
      steps.out(escaping`Would build ${subject}, and roll it out if it has changed\n`);
    }
  else if (builds.size > 0) {
    const { buildAndPush } = await import("./builds.ts");
    digests = await buildAndPush({ files, builds, engine: given.maybe("engine") }, client, steps);
  }
  const policies = containers.flatMap(({ name, image, pull }): [string, PullPolicy][] => {
    if (builds.has(image)) return [[name, dryRun ? "never" : "always"]];
    const policy = pull ?? (given.flag("pull") ? "always" : undefined);
    return policy ? [[name, policy]] : [];
  });
  return {
    services: files.specs,
    dryRun,
    ...(policies.length > 0 && { pull: Object.fromEntries(policies) }),
    ...(digests.size > 0 && { digests: Object.fromEntries(digests) }),
  };
}
