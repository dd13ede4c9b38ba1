/** A deployer pushes only below its project's name, so the images that its files build are renamed. */
import type { ServiceFiles } from "../../apps/formats/read.ts";
import { deployProject, imageInProject } from "../../apps/spec/grant.ts";
import { ownGrant } from "../access/own-grant.ts";
import type { ApiClient } from "../client.ts";

export async function withProjectImages(
  files: ServiceFiles,
  client: ApiClient,
): Promise<ServiceFiles["specs"]> {
  const built = files.specs.flatMap(({ name, container }) =>
    container && files.sources.get(name)?.build ? container.image : [],
  );
  if (built.length === 0) return files.specs;
  const grant = await ownGrant(client);
  if (!grant) return files.specs;
  const project = deployProject(grant, files.application.project);
  return files.specs.map((spec) =>
    spec.container && built.includes(spec.container.image)
      ? { ...spec, container: { ...spec.container, image: imageInProject(spec.container.image, project) } }
      : spec,
  );
}
