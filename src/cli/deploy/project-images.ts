/** A deployer pushes only below its project's name, so the images that its files build are renamed. */
import type { ServiceFiles } from "../../apps/formats/read.ts";
import { deployProject, imageInProject } from "../../apps/spec/grant.ts";
import type { ApiClient } from "../client.ts";
import { CliError } from "../errors.ts";

export async function withProjectImages(
  files: ServiceFiles,
  client: ApiClient,
): Promise<ServiceFiles["specs"]> {
  const built = files.specs.flatMap(({ name, container }) =>
    container && files.sources.get(name)?.build ? container.image : [],
  );
  if (built.length === 0) return files.specs;
  const caller = await client.call("GET /argosy/v1/whoami").catch((error: unknown) => {
    // The first releases lack the route. The deploy reports any other problem.
    if (!(error instanceof CliError)) throw error;
  });
  if (!caller?.projects) return files.specs;
  const project = deployProject({ projects: caller.projects }, files.application.project);
  return files.specs.map((spec) =>
    spec.container && built.includes(spec.container.image)
      ? { ...spec, container: { ...spec.container, image: imageInProject(spec.container.image, project) } }
      : spec,
  );
}
