/** The projects that have not been deployed since every named project became isolated. */

import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import { openServices } from "../../../rollout/controller/core/projects/isolation.ts";
import { projectOf } from "../../../spec/model/names.ts";
import { deployCommand, remedy } from "../../../spec/model/remedy.ts";
import type { Finding } from "./findings.ts";

const namedServicesMax = 5;

export function isolationFindings({ catalog }: Cluster): Finding[] {
  return Array.from(openServices(catalog), ([name, states]): Finding => {
    const project = projectOf(states[0]!.name);
    const named = states.slice(0, namedServicesMax).map((state) => state.name);
    const rest = states.length > named.length ? ` and ${states.length - named.length} more` : "";
    return {
      id: `isolation:${name}`,
      kind: "project-open",
      severity: "warning",
      subject: name,
      project,
      message: `${name} is not isolated: other projects can connect to ${named.join(", ")}${rest} until you deploy its files again`,
      ...remedy(deployCommand(project)),
      holdMs: 0,
    };
  });
}
