/** Prints each note of a deploy when it first applies, and afterwards only with --verbose. */
import type { DeployResponse } from "../../apps/rollout/controller/core/views/views.ts";
import { noteId, orphansNote, standingWarning } from "../../apps/spec/model/notes.ts";
import type { CommandContext } from "../operation/follow.ts";
import { wantsJson } from "../output.ts";

/** `ofFiles` start with `note:` or `warning:`. Returns the response without the warnings that need not be printed again. */
export function showNotes(
  ofFiles: readonly string[],
  response: DeployResponse,
  { given, terminal }: CommandContext,
): DeployResponse {
  const { changes, orphans = [], notes = [], repeatedNotes = [] } = response;
  const isNew = (note: string): boolean => given.flag("verbose") || !repeatedNotes.includes(noteId(note));
  const leavesOrphans = orphans.length > 0 && (given.flag("dry-run") || !given.flag("prune"));
  const ofLeader = leavesOrphans ? [...notes, orphansNote(orphans)] : notes;
  for (const note of [...ofFiles, ...ofLeader.map((text) => `note: ${text}`)].filter(isNew))
    terminal.complain(`agent: ${note}`);
  if (wantsJson(given)) return response;
  return {
    ...response,
    changes: changes.map((change) => ({
      ...change,
      warnings: (change.warnings ?? []).filter(
        (text) => change.action !== "none" || isNew(standingWarning(change.name, text)),
      ),
    })),
  };
}
