/** The notes that earlier deploys of a project have shown (docs/internals/format-services.md). */
import { type RecordKey, type RecordWrite, recordIn } from "../../../../../cluster/records/core/record.ts";
import { defaultProject } from "../../../../../cluster/trust/core/project-patterns.ts";
import type { Application } from "../../../../spec/model/application.ts";
import { noteId, noteIdsMax, orphansNote, standingWarning } from "../../../../spec/model/notes.ts";
import type { Catalog } from "../catalog.ts";
import type { ServiceChange } from "../views/views.ts";

/** The notes of one user's last deploy. An operator's differ from a pipeline's, and neither may make the other's new again. */
interface Shown {
  readonly by: string;
  readonly ids: readonly number[];
}

const entriesMax = 8;

function notesKey(project: string): RecordKey<readonly Shown[]> {
  return `notes/${project}`;
}

function shownIn(project: string, { registry }: Catalog): readonly Shown[] {
  const { value } = recordIn(registry.records, notesKey(project));
  return Array.isArray(value) ? value.filter((each) => Array.isArray(each?.ids)) : [];
}

/** What a deploy has to say, apart from the warnings of its services. */
export interface DeployNotes {
  readonly project: string;
  readonly application: Application;
  readonly notes: readonly string[];
  readonly orphans: readonly string[];
  readonly user: string | undefined;
}

/** Returns the IDs of those that an earlier deploy has shown. Without `write`, as in a dry run, none is remembered. */
export function repeatedNotes(
  { project, application, notes, orphans, user = "" }: DeployNotes,
  changes: readonly ServiceChange[],
  write: RecordWrite | undefined,
  catalog: Catalog,
): number[] {
  const texts = [
    ...notes,
    ...(orphans.length > 0 && !application.prune ? [orphansNote(orphans)] : []),
    ...changes.flatMap(({ name, warnings = [] }) => warnings.map((text) => standingWarning(name, text))),
  ];
  const ids = [...new Set([...(application.noteIds ?? []), ...texts.map(noteId)])].slice(0, noteIdsMax);
  // The default project holds several applications, and a part of the files has fewer notes than the whole.
  const scope = [project === defaultProject ? application.directory : "", application.only ? "part" : ""];
  if (write) remember(write, project, { by: [user, ...scope].join(" ").trim(), ids }, catalog);
  const known = new Set(shownIn(project, catalog).flatMap((each) => each.ids));
  return ids.filter((id) => known.has(id));
}

/** A note that no longer applies is forgotten, so that it is printed if it applies again. */
function remember(write: RecordWrite, project: string, shown: Shown, catalog: Catalog): void {
  const before = shownIn(project, catalog);
  const own = before.find(({ by }) => by === shown.by)?.ids ?? [];
  if (own.join() === shown.ids.join()) return;
  const others = before.filter(({ by }) => by !== shown.by);
  const next = [...(shown.ids.length > 0 ? [shown] : []), ...others].slice(0, entriesMax);
  write.set(recordIn(catalog.registry.records, notesKey(project)), next.length > 0 ? next : null);
}

export function forgetNotes(write: RecordWrite, project: string, { registry }: Catalog): void {
  const record = recordIn(registry.records, notesKey(project));
  if (record.revision > 0) write.set(record, null);
}
