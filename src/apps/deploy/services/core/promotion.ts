/** Applies apps/rollout/releases/core/promotion.ts to the stored services, and checks the result of a promotion's plan. */

import { conflict } from "../../../../cluster/records/core/service-error.ts";
import { defaultProject } from "../../../../cluster/trust/core/project-patterns.ts";
import type { Grant } from "../../../../host/routes/core/access.ts";
import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { isInProgress, type Version } from "../../../rollout/controller/core/records.ts";
import { assertNoBuildMissing, promotedPins } from "../../../rollout/releases/core/promotion.ts";
import { type Application, withDependencies } from "../../../spec/model/application.ts";
import { assertProject, projectOfImage } from "../../../spec/model/grant.ts";
import { buildsKey, familiarName, type ImagePin } from "../../../spec/model/image.ts";
import { fullName, localName, projectOf } from "../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import { releasedImages, releasedVersions } from "./releases.ts";

/** By the services' names in the files. Empty for a deploy that is no promotion. Throws ServiceError. */
export function pinsOfPromotion(
  specs: readonly ServiceSpec[],
  application: Application | undefined,
  grant: Grant | undefined,
  catalog: Catalog,
): Map<string, ImagePin> {
  if (application?.imagesFrom === undefined) return new Map();
  const { imagesFrom: source, project = defaultProject, only, builtServices = [] } = application;
  assertProject(grant, source, source);
  assertSettled(source, catalog);
  const promotion = {
    source,
    sourceImages: releasedImages(source, catalog),
    ownImages: releasedImages(project, catalog),
    built: builtServices,
  };
  // Any other name could be that of another project's repository, or need its login.
  const allowed = specs.filter(
    ({ container }) => !grant || projectOfImage(container?.image ?? "") === project,
  );
  const pins = promotedPins(allowed, promotion);
  assertNoBuildMissing(only ? withDependencies(only, specs) : specs, pins, promotion);
  return pins;
}

/** During a rollout, a project runs the builds of two releases. */
function assertSettled(source: string, catalog: Catalog): void {
  const changesImage = (name: string): boolean => {
    const { rollout, target } = catalog.state(name)!;
    return (
      isInProgress(rollout.phase) &&
      contentOf(catalog.version(name, target.version)) !== contentOf(catalog.stableVersion(name))
    );
  };
  const rolling = catalog.inProject(source).find((name) => catalog.state(name) && changesImage(name));
  if (rolling)
    throw conflict(
      `${rolling} is changing to another image; promote ${source} when agent project status ${source} shows the result`,
    );
}

/** Throws ServiceError unless each service of the files will run the build of its namesake. `versions` are those that the deploy wants. */
export function assertPromotionComplete(
  versions: readonly Version[],
  { imagesFrom: source, only, services }: Application,
  catalog: Catalog,
): void {
  if (source === undefined || versions.length === 0) return;
  const project = projectOf(versions[0]!.spec.name);
  for (const theirs of releasedVersions(source, catalog).filter(isBuild)) {
    const service = localName(theirs.spec.name);
    const name = fullName(service, project);
    const wanted = versions.find(({ spec }) => spec.name === name);
    const isLeftOut = !wanted && !only && services.includes(service);
    const ours = isLeftOut ? catalog.stableVersion(name) : wanted;
    if (!ours || contentOf(ours) === contentOf(theirs)) continue;
    throw conflict(
      `${name} would not run the build of ${theirs.spec.name}, because ${obstacle(wanted, theirs)}, or promote only some services with --service`,
    );
  }
}

function obstacle(wanted: Version | undefined, theirs: Version): string {
  if (!wanted) return "its profile is not active; add --profile";
  const image = familiarName(theirs.spec.container!.image);
  if (!theirs.image)
    return `only the hosts' own podman has that; run agent image push ${image} and deploy it there`;
  return `the files give it another image than ${image}, and do not build it; add its build: to the files`;
}

function isBuild({ spec, image, builds }: Version): boolean {
  if (image) return image.source === "pushed";
  return builds !== undefined && spec.container?.image.startsWith("localhost/") === true;
}

function contentOf(version: Version | undefined): string | undefined {
  return version?.image?.digest ?? buildsKey(version?.builds);
}
