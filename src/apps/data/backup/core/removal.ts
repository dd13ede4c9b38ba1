/** `agent backup remove`: the backups of volumes that no longer exist. */
import { hasProject, projectOfVolume } from "../../../spec/model/grant.ts";
import type { Backup } from "./snapshots.ts";

/** Snapshots in one request. */
export const removalMax = 1000;

/** `subject` is a volume's ID, a project, or a pattern such as `pr-*`. `existing` are the IDs of the present volumes. */
export function removableBackups<Entry extends Pick<Backup, "volume" | "kind" | "snapshot">>(
  subject: string,
  backups: readonly Entry[],
  existing: readonly string[],
): Entry[] {
  const isRemovable = ({ volume, kind }: Entry): boolean =>
    (kind === "files" || kind === "dump") &&
    !existing.includes(volume) &&
    (volume === subject || hasProject({ projects: [subject] }, projectOfVolume(volume)));
  // The dump of a primary is one snapshot for several volumes.
  const bySnapshot = Map.groupBy(backups, ({ snapshot }) => snapshot);
  return [...bySnapshot.values()].filter((group) => group.every(isRemovable)).flat();
}
