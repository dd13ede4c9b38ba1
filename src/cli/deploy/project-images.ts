/**
 * A deployer pushes only below its project's name, so an image of `build:` has one name for deployers and another for operators. A service
 * changes between the two only with a new build, because the other name may hold an older one.
 */
import type { ServiceFiles } from "../../apps/formats/read.ts";
import { withDependencies } from "../../apps/spec/application.ts";
import { deployProject, imageInProject } from "../../apps/spec/grant.ts";
import { fullName } from "../../apps/spec/names.ts";
import { ownGrant } from "../access/own-grant.ts";
import type { ApiClient } from "../client.ts";
import type { Arguments } from "../command.ts";
import { failure } from "../errors.ts";
import type { Terminal } from "../terminal.ts";

export async function withProjectImages(
  { specs, sources, application }: ServiceFiles,
  client: ApiClient,
  given: Arguments,
  terminal: Terminal,
): Promise<ServiceFiles["specs"]> {
  const builders = specs.filter(({ name }) => sources.get(name)?.build);
  if (builders.length === 0) return specs;
  const grant = await ownGrant(client);
  const project = grant ? deployProject(grant, application.project) : application.project;
  if (!project) return specs;
  const { services } = await client.call("GET /argosy/v1/services");
  const selected = application.only ? withDependencies(application.only, specs) : specs;
  return specs.map((spec) => {
    const { container } = spec;
    const own = builders.filter((each) => each.container?.image === container?.image);
    if (!container || own.length === 0) return spec;
    const [name, image] = [fullName(spec.name, project), imageInProject(container.image, project)];
    const renamed = { ...spec, container: { ...container, image } };
    const isBuiltNow = own.some(
      (each) => selected.includes(each) && (given.flag("build") || sources.get(each.name)?.alwaysBuilds),
    );
    const deployed = services.find((each) => each.name === name);
    const isOfOtherRole = image !== container.image && deployed?.image === (grant ? container.image : image);
    if (isBuiltNow || !isOfOtherRole) return grant ? renamed : spec;
    const isDeployedNow =
      (application.only?.includes(spec.name) ?? true) ||
      (selected.includes(spec) && deployed.status === "stopped");
    if (isDeployedNow && grant)
      throw failure(
        `${name} has an image that an operator built; add --build, or leave it out with --service`,
      );
    if (isDeployedNow)
      terminal.complain(`agent: note: ${name} keeps the image that a deployer built; --build replaces it`);
    return renamed;
  });
}
