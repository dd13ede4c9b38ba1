/** Describes a command about volumes for the timeline. */
import type { ChangeNote } from "../../../../host/routes/core/access.ts";
import { projectOfVolume } from "../../../spec/model/grant.ts";

/** `ids` are full IDs of one project, if the response has them. */
export function volumeNote(action: string, ids: readonly string[]): ChangeNote {
  return { project: projectOfVolume(ids[0] ?? ""), message: `${action} of ${ids.join(", ")} started` };
}
