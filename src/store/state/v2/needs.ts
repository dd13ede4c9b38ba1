/**
 * What a v2 request needs to be permitted: what v3 would ask for the same, so that neither door is the wider one. What a request
 * compares, or shows to exist, it reads.
 */
import type { Interval } from "../interval.ts";
import { below, nameOf, only } from "./paths.ts";
import type { V2Change, V2WatchRequest } from "./v2-client.ts";

export interface Need {
  readonly kind: "read" | "write";
  readonly interval: Interval;
}

/** What the tree knows, at the moment at which it is asked. */
export interface Directories {
  isDirectory(name: string): boolean;
}

const comparing: readonly V2Change["operation"][] = [
  "create",
  "update",
  "compare-and-swap",
  "compare-and-delete",
];

export function needsOfChange(change: V2Change, directories: Directories): readonly Need[] {
  const { operation, isDirectory, recursive, refresh, ttlSeconds } = change;
  const name = nameOf(change.path);
  if (operation === "create-in-order") return [{ kind: "write", interval: below(name) }];
  // Refused in any case.
  if (name === "") return [];
  const needs: Need[] = [{ kind: "write", interval: only(name) }];
  // The answer to a refresh has the value.
  if (refresh || comparing.includes(operation)) needs.push({ kind: "read", interval: only(name) });
  // The end of a directory is the end of all that is in it.
  const takesAll = recursive || (ttlSeconds !== null && (isDirectory || directories.isDirectory(name)));
  if (takesAll) needs.push({ kind: "write", interval: below(name) });
  return needs;
}

/** What an answer shows: a file, or everything below a directory. */
export function needOfNode(name: string, directories: Directories): Need {
  return { kind: "read", interval: directories.isDirectory(name) ? below(name) : only(name) };
}

export function needsOfWatch({ path, recursive }: V2WatchRequest): readonly Need[] {
  const name = nameOf(path);
  const needs: Need[] = name === "" ? [] : [{ kind: "read", interval: only(name) }];
  if (recursive) needs.push({ kind: "read", interval: below(name) });
  return needs;
}
