/**
 * Finds backups by project and volume. A snapshot is tagged with a volume's ID, which has the name of the service that first mounted
 * it. A volume that is removed and created again may therefore get another ID.
 */

import { defaultProject } from "../../../../cluster/trust/core/project-patterns.ts";
import { localName, projectOf } from "../../../spec/model/names.ts";
import { type Volume, volumeId } from "../../../spec/model/volumes.ts";
import { withoutDefaultProject } from "../../volumes/core/groups.ts";
import type { Backup } from "./snapshots.ts";

type Existing = Pick<Volume, "owner" | "name" | "instance" | "services" | "createdAt">;

export interface FoundBackup extends Backup {
  /** The ID in the snapshot's tag. */
  readonly savedAs: string;
}

function ownerOf(id: string): string {
  return id.split("/")[0]!;
}

/** `db.shop/data@2` becomes `shop/data@2`. */
export function projectAndName(id: string): string {
  return id.replace(/^[^/]+(?=\/)/, projectOf);
}

/** Lists the backups of each removed volume under the volume that has taken its place, if exactly one has. */
export function underPresentIds(backups: readonly Backup[], volumes: readonly Existing[]): FoundBackup[] {
  const namesakes = Map.groupBy(volumes, (volume) => projectAndName(volumeId(volume)));
  const related = Map.groupBy(backups, ({ volume }) => projectAndName(volume));
  const successors = new Map<string, string>();
  for (const [id, own] of Map.groupBy(backups, ({ volume }) => volume)) {
    const key = projectAndName(id);
    const successor = successorOf(own, related.get(key)!, namesakes.get(key) ?? []);
    if (successor) successors.set(id, volumeId(successor));
  }
  return backups.map((backup) => ({
    ...backup,
    volume: successors.get(backup.volume) ?? backup.volume,
    savedAs: backup.volume,
  }));
}

/**
 * The name alone is not enough in the default project, which holds unrelated applications, nor in a project that had two volumes of
 * that name at once. There the successor must have a service that wrote to the removed volume.
 */
function successorOf(
  own: readonly Backup[],
  related: readonly Backup[],
  namesakes: readonly Existing[],
): Existing | undefined {
  const { volume: id, time, createdAt } = own[0]!;
  if (namesakes.some((volume) => volumeId(volume) === id)) return undefined;
  const hadTwin = related.some(
    (each) => each.volume !== id && each.createdAt < time && createdAt < each.time,
  );
  const isUnique = projectOf(ownerOf(id)) !== defaultProject && namesakes.length === 1 && !hadTwin;
  const writers = new Set(own.flatMap((backup) => backup.writers));
  const [successor, other] = namesakes.filter(
    (volume) => volume.createdAt >= time && (isUnique || volume.services.some((name) => writers.has(name))),
  );
  return other ? undefined : successor;
}

/** The ID under which backups are listed, for a `text` that names no existing volume. Undefined unless there is exactly one. */
export function listedId(text: string, backups: readonly FoundBackup[]): string | undefined {
  const id = withoutDefaultProject(text).replace(/@1$/, "");
  const namesOf = ({ savedAs, writers }: FoundBackup): string[] => [
    savedAs,
    ...writers.map((service) => savedAs.replace(/^[^/]+/, service)),
  ];
  const matches = [
    backups.filter(({ savedAs }) => savedAs === id),
    backups.filter((backup) => namesOf(backup).includes(id)),
    backups.filter((backup) => namesOf(backup).some((name) => name.replace(/^[^/]+/, localName) === text)),
  ].find(({ length }) => length > 0);
  const [found, other] = new Set(matches?.map(({ volume }) => volume));
  return other ? undefined : found;
}
