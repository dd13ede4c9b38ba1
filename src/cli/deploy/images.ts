/** Builds and pushes the images of a deploy, and says which tags it should follow. */
import type { ServiceFiles } from "../../apps/formats/read.ts";
import type { DeployRequest } from "../../apps/services/core/views.ts";
import { familiarName, type PullPolicy } from "../../apps/spec/image.ts";
import { escaping } from "../../base/printable.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments } from "../command.ts";
import { failure } from "../errors.ts";
import { forSteps } from "../output.ts";
import type { Terminal } from "../terminal.ts";

export async function withImages(
  files: ServiceFiles,
  client: ApiClient,
  given: Arguments,
  terminal: Terminal,
): Promise<DeployRequest> {
  const dryRun = given.flag("dry-run");
  const steps = forSteps(given, terminal);
  const containers = files.specs.flatMap(({ name, container }) =>
    container ? { name, image: container.image, ...files.sources.get(name) } : [],
  );
  const building = containers.filter(
    ({ build, alwaysBuilds }) => build && (alwaysBuilds || given.flag("build")),
  );
  const builds = new Map(building.map(({ image, build }) => [image, build!]));
  const clash = building.find(
    ({ image, build }) => JSON.stringify(builds.get(image)) !== JSON.stringify(build),
  );
  if (clash)
    throw failure(`several services build ${clash.image} in different ways; give each its own image`);
  if (dryRun)
    for (const image of builds.keys())
      steps.out(escaping`Would build ${familiarName(image)}, and roll it out if it has changed\n`);
  else if (builds.size > 0) {
    const [
      { buildImage, installedEngines, ownArchitecture },
      { pushedText, pushImage },
      { assertCanPush },
      { platformFor },
    ] = await Promise.all([
      import("../image/engine.ts"),
      import("../image/push.ts"),
      import("../image/upload.ts"),
      import("../image/platform.ts"),
    ]);
    const [engine] = installedEngines(given.maybe("engine"));
    const architectures = await assertCanPush(client);
    for (const [image, build] of builds) {
      const constraints = files.specs.flatMap((spec) =>
        spec.container?.image === image ? (spec.constraints ?? []) : [],
      );
      const needs = { image: familiarName(image), platform: build.platform, constraints };
      builds.set(image, { ...build, platform: platformFor(needs, architectures, ownArchitecture) });
    }
    // No tag moves unless every build has succeeded.
    for (const [image, build] of builds) {
      steps.out(escaping`Building ${familiarName(image)} with ${engine}\n`);
      await steps.flushed();
      await buildImage(engine, image, build);
    }
    for (const image of builds.keys())
      steps.out(pushedText(await pushImage({ image, engine }, client, steps)));
  }
  const policies = containers.flatMap(({ name, image, pull }): [string, PullPolicy][] => {
    if (builds.has(image)) return [[name, dryRun ? "never" : "always"]];
    const policy = pull ?? (given.flag("pull") ? "always" : undefined);
    return policy ? [[name, policy]] : [];
  });
  // Earlier releases reject the field.
  return {
    services: files.specs,
    dryRun,
    ...(policies.length > 0 && { pull: Object.fromEntries(policies) }),
  };
}
