/** The containers that were started with their variables as arguments, which every user of their hosts can list. */

import { showsVariables } from "../../../../units/core/replica.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { remedy } from "../../../spec/model/remedy.ts";
import type { Finding } from "./findings.ts";

export function visibleVariableFindings({ catalog }: Cluster): Finding[] {
  const isAffected = (name: string): boolean =>
    catalog
      .replicasOf(name)
      .some(({ desired, content }) => desired === "launched" && showsVariables(content.options));
  return [...catalog.names].filter(isAffected).map((name) => ({
    id: `variables-visible:${name}`,
    kind: "variables-visible",
    severity: "warning",
    subject: name,
    project: projectOf(name),
    message: `${name} has run since before the upgrade, so every user of its hosts can see its variables with ps`,
    ...remedy(`agent service restart ${name}`),
    holdMs: 0,
  }));
}
