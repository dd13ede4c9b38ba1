import type { Grant } from "../../../../host/routes/core/access.ts";
import type { Cluster } from "../../../rollout/controller/core/observe.ts";
import type { Write } from "../../../rollout/controller/core/writes.ts";
import type { Controller, WriteOptions } from "../../../rollout/controller/shell/controller.ts";
import { assertEditsAllowed } from "../core/confinement.ts";
import { assertNoneOf } from "../core/project-operations.ts";
import type { Outcome } from "../core/project-plan.ts";
import type { StoreWrites } from "./deploy-contents.ts";

/** Writes what a command decides. With a grant, it rejects any edit outside of it. */
export function writeOutcome<Result extends Pick<Outcome, "edits" | "volumes" | "secretWrites">>(
  controller: Controller,
  grant: Grant | undefined,
  decide: (cluster: Cluster, write: Write) => Result,
  { storeSecrets, ...options }: WriteOptions & { readonly storeSecrets?: StoreWrites } = {},
): Promise<Result> {
  return controller.change(async (cluster, write) => {
    const result = decide(cluster, write);
    if (grant) assertEditsAllowed(result.edits, grant, cluster);
    const retargeted = result.edits.filter(
      ({ state }) => state.target !== cluster.catalog.state(state.name)?.target,
    );
    assertNoneOf(controller.operations.holding(retargeted.map(({ state }) => state.name)));
    for (const edit of result.edits) write.edit(edit);
    if (result.volumes?.changed.size) write.volumesOfDeploy(result.volumes);
    if (result.secretWrites?.length) await storeSecrets!(result.secretWrites, write);
    return result;
  }, options);
}
