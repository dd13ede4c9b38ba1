/** A variable that is not set, as with a missing .env file, must not blank a value that is live. Setting it to nothing does. */

import type { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { invalid } from "../../../rollout/controller/core/guards.ts";
import type { Application } from "../../../spec/model/application.ts";
import { fullName } from "../../../spec/model/names.ts";
import type { ServiceSpec } from "../../../spec/model/spec.ts";
import type { ProjectDeploy } from "./projects.ts";

type UnsetValue = NonNullable<Application["unsetValues"]>[number];

/** Throws ServiceError. */
export function assertNothingBlanked(deploy: ProjectDeploy, catalog: Catalog): void {
  for (const unset of deploy.application.unsetValues ?? []) {
    const name = fullName(unset.service, deploy.project);
    const spec = deploy.specs.find((each) => each.name === name);
    const live = catalog.stableVersion(name)?.spec;
    if (!spec || !live || deploy.selection?.has(name) === false) continue;
    const present = valueIn(live, unset);
    const next = valueIn(spec, unset);
    // A file that expects the variable to be unset may change the rest of the value.
    if (present === "" || present === next || (unset.isOptional && !isPartOf(next, present))) continue;
    throw invalid(
      spec,
      "container",
      `the variable ${unset.variable} is not set, which would blank a part of the live ${unset.name ?? unset.field} of ${name}; set it, or write ${unset.variable}= in .env if it should be empty`,
    );
  }
}

/** True if deleting characters of `whole` gives `part`. */
function isPartOf(part: string, whole: string): boolean {
  let matched = 0;
  for (let index = 0; index < whole.length; index++) if (whole[index] === part[matched]) matched++;
  return matched === part.length;
}

function valueIn({ container }: ServiceSpec, { field, name }: UnsetValue): string {
  if (field === "environment") return container?.environment.find((each) => each.name === name)?.value ?? "";
  return container?.[field]?.join("\0") ?? "";
}
