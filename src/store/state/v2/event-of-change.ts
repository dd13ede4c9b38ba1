/** What v2 tells of a change of a key, made from history when somebody asks. */
import type { Keyspace } from "../mvcc/keyspace.ts";
import type { Change } from "../mvcc/record.ts";
import { Action, actionName } from "./actions.ts";
import { Directories } from "./directories.ts";
import type { LoggedEvent } from "./event-log.ts";
import { below } from "./paths.ts";
import type { V2Event } from "./v2-client.ts";
import { createdIndexOf, fileNode, TreeView } from "./view.ts";

export interface EventModules {
  readonly keyspace: Keyspace;
  readonly tree: { readonly directories: Directories };
}

/** The event of the change at a place; its revision must be above the compacted one. Null where v2 saw nothing. */
export function eventOfChange(place: LoggedEvent, { keyspace, tree }: EventModules): V2Event | null {
  const change = keyspace.read(place.main, place.sub);
  const { name, mark } = change;
  if (mark === null && wasDirectory(place, keyspace, tree.directories)) return null;
  const previous = keyspace.before(name, place.main);
  if (change.deleted) return eventOfDeletion(mark?.action ?? Action.delete, change.index, previous ?? change);
  return {
    action: actionName(mark?.action ?? Action.set),
    node: fileNode(change),
    previous: previous && fileNode(previous),
  };
}

/** v3 changed a key that is also a parent. What v2 made is known as it is now: directories have no history. */
function wasDirectory({ name, index, main }: LoggedEvent, keyspace: Keyspace, made: Directories): boolean {
  const directory = made.get(name);
  if (directory !== null && directory.index <= index) return true;
  return new TreeView(keyspace, Directories.none, main).first(below(name)) !== null;
}

export function eventOfDeletion(action: number, index: number, file: Change): V2Event {
  const previous = fileNode(file);
  const node = {
    ...previous,
    value: null,
    expiresMs: null,
    createdIndex: createdIndexOf(file),
    modifiedIndex: index,
  };
  return { action: actionName(action), node, previous: file.deleted ? null : previous };
}
