/** The notes of a deploy are printed when they first apply. The cluster remembers them by an ID, because a pipeline keeps no state. */
import { utf8 } from "../../../base/bytes.ts";
import { crc32c } from "../../../base/crc32c.ts";

/** Further notes of one deploy are printed every time. */
export const noteIdsMax = 200;

/** An edit elsewhere in the file, or another checkout, does not make a note new. */
export function noteId(note: string): number {
  return crc32c(0, utf8.encode(note.replace(/^(note|warning): (.*?, line \d+: )?/, ""))) >>> 0;
}

export function orphansNote(orphans: readonly string[]): string {
  return `the files no longer define ${orphans.join(", ")}, which --prune removes`;
}

/** The warnings of an unchanged service describe no effect of the deploy, so they count as notes. */
export function standingWarning(service: string, warning: string): string {
  return `${service}: ${warning}`;
}
