/** Describes the responses of commands for the timeline. */
import type { ChangeNote } from "../../../../host/routes/core/access.ts";
import type { DeployResponse, ServiceChange } from "../../../rollout/controller/core/views/views.ts";

/** One note for each service that has changed. */
export function serviceNotes(
  { changes }: DeployResponse,
  textOf: (change: ServiceChange) => string,
): ChangeNote[] {
  return changes
    .filter(({ action }) => action !== "none")
    .map((change) => ({
      service: change.name,
      message: change.action === "cancel" ? `rollout of version ${change.version} cancelled` : textOf(change),
    }));
}
