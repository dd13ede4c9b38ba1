/**
 * A deployer pushes only below its project's name, so an image of `build:` has one name for deployers and another for operators. A service
 * changes between the two only with a new build, because the other name may hold an older one. Without a build, an operator keeps the
 * deployer's name. A deployer cannot use the operator's.
 */

import type { ServiceSummary } from "../../apps/rollout/controller/core/views/views.ts";
import type { ServiceFiles } from "../../apps/spec/formats/read.ts";
import { likelyProject, withDependencies } from "../../apps/spec/model/application.ts";
import { deployProject, imageInProject } from "../../apps/spec/model/grant.ts";
import { fullName } from "../../apps/spec/model/names.ts";
import { ownGrant } from "../access/own-grant.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments } from "../command.ts";
import { failure } from "../errors.ts";

/** The services with `build:`, and those that share an image with them. */
export function builtServices({ specs, sources }: ServiceFiles): string[] {
  const images = specs.flatMap(({ name, container }) => (sources.get(name)?.build && container?.image) || []);
  return specs.filter(({ container }) => images.includes(container?.image ?? "")).map(({ name }) => name);
}

export async function withProjectImages(
  { specs, sources, application }: ServiceFiles,
  client: ApiClient,
  given: Arguments,
): Promise<ServiceFiles["specs"]> {
  const builders = specs.filter(({ name }) => sources.get(name)?.build);
  if (builders.length === 0) return specs;
  const grant = await ownGrant(client);
  const project = grant ? deployProject(grant, application.project) : likelyProject(application);
  if (!project) return specs;
  const { services } = await client.call("GET /argosy/v1/services");
  const deployedAs = (name: string): ServiceSummary | undefined =>
    services.find((each) => each.name === fullName(name, project));
  const isRunning = (name: string): boolean =>
    Boolean(deployedAs(name)?.version) && deployedAs(name)?.status !== "stopped";
  const named = application.only ?? specs.map(({ name }) => name);
  const images = new Set(builders.map(({ container }) => container?.image));
  const builtNow = withDependencies(named, specs)
    .filter(
      (spec) => builders.includes(spec) && (given.flag("build") || sources.get(spec.name)?.alwaysBuilds),
    )
    .map(({ container }) => container?.image);

  const ofDeployer = new Set(grant ? images : []);
  for (const { name, container } of application.imagesFrom ? [] : withDependencies(named, specs, isRunning)) {
    const image = container?.image;
    if (!image || !images.has(image) || builtNow.includes(image) || imageInProject(image, project) === image)
      continue;
    const ofOtherRole = grant ? image : imageInProject(image, project);
    // A new service must get the same build as those with its image.
    const users = deployedAs(name) ? [{ name }] : specs.filter((each) => each.container?.image === image);
    if (!users.some((each) => deployedAs(each.name)?.image === ofOtherRole)) continue;
    if (grant)
      throw failure(
        `an operator built the current image of ${fullName(name, project)}, and yours may be older; add --build, or name other services with --service`,
      );
    ofDeployer.add(image);
  }
  return specs.map((spec) =>
    spec.container && ofDeployer.has(spec.container.image)
      ? { ...spec, container: { ...spec.container, image: imageInProject(spec.container.image, project) } }
      : spec,
  );
}
