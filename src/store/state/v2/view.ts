/**
 * The tree as v2 sees it at one revision: files are keys that are paths, directories are what has something below it or was made
 * (directories.ts). A key that is also a parent is a directory. Later changes do not show, so a large subtree is read in
 * steps.
 */

import { bisect } from "../../../base/bisect.ts";
import type { LeaseId } from "../../../base/ids.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Interval } from "../interval.ts";
import type { Keyspace } from "../mvcc/keyspace.ts";
import type { Change } from "../mvcc/record.ts";
import type { Position } from "../tables.ts";
import type { Directories, Directory } from "./directories.ts";
import { type FoundKey, KeyCursor } from "./key-cursor.ts";
import { behindFault, below, isBeyond, isHidden, isPath, parentOf, pathOf } from "./paths.ts";
import type { V2Node } from "./v2-client.ts";

/** Nodes made, and bytes read, between two yields: less than a millisecond. */
const nodesPerStep = 32;
const bytesPerStep = 256 * 1024;
/** Keys in a row that are no paths and have nothing in common: looking for what is behind them would hold the loop. */
const passedMax = 1000;

/** Where a name is, or what is in its way. */
export type Found =
  | { readonly kind: "file"; readonly change: Change }
  | { readonly kind: "directory" }
  /** `at` is the first element of the path that is missing. */
  | { readonly kind: "missing"; readonly at: string }
  /** The path leads through the file `at`. */
  | { readonly kind: "blocked"; readonly at: string };

/** A directory whose children are being read. */
interface Open {
  readonly name: string;
  readonly nodes: V2Node[];
  readonly high: string;
  low: string;
}

/** What is read, and with what. */
interface Reading {
  readonly keys: KeyCursor;
  readonly open: Open[];
  readonly recursive: boolean;
}

export class TreeView {
  readonly #keyspace: Keyspace;
  readonly #directories: Directories;
  readonly #revision: number;

  constructor(keyspace: Keyspace, directories: Directories, revision: number) {
    this.#keyspace = keyspace;
    this.#directories = directories;
    this.#revision = revision;
  }

  find(name: string): Found {
    const file = this.#evidentFile(name);
    if (file === null && this.isDirectory(name)) return { kind: "directory" };
    const at = file ?? this.#keyspace.index.at(name, this.#revision);
    return at === null
      ? this.#obstacle(name)
      : { kind: "file", change: this.#keyspace.read(at.main, at.sub, name) };
  }

  /** A key whose neighbours show that nothing is below it, as those of nearly all do: one search instead of three. */
  #evidentFile(name: string): Position | null {
    const key = this.#keyspace.index.withNext(name, this.#revision);
    if (key === null || !isBeyond(name, key.next)) return null;
    const made = this.#directories.from(name);
    return made === null || isBeyond(name, made.name) ? key.at : null;
  }

  isDirectory(name: string): boolean {
    return name === "" || this.#directories.get(name) !== null || this.first(below(name)) !== null;
  }

  /** The first path in the interval, of a key or a directory that was made. Behind very many keys that are no paths it is not found. */
  first(interval: Interval): string | null {
    let { low } = interval;
    for (let passed = 0; passed < passedMax; passed++) {
      const name = this.#next({ low, high: interval.high });
      if (name === null || isPath(name)) return name;
      low = behindFault(name);
    }
    return null;
  }

  /** The first key or made directory in the interval. */
  #next({ low, high }: Interval): string | null {
    return this.#orMade(this.#keyspace.index.first({ low, high }, this.#revision), low, high);
  }

  #orMade(key: string | null, low: string, high: string | null): string | null {
    const made = this.#directories.from(low)?.name;
    if (made === undefined || (high !== null && made >= high)) return key;
    return key === null || made < key ? made : key;
  }

  /**
   * Of a directory: what is known of it. One that only has children is as old as the first of them, which whoever has found it may
   * name.
   */
  directory(name: string, child: string | null = null): Directory {
    const made = this.#directories.get(name);
    if (made !== null) return made;
    const none = { name, index: 0, lease: 0n as LeaseId | 0n, expiresMs: 0 };
    if (name === "") return none;
    const first = child ?? this.first(below(name))!;
    const known = this.#directories.get(first);
    if (known !== null) return { ...none, index: known.index };
    const { main, sub } = this.#keyspace.index.at(first, this.#revision)!;
    return { ...none, index: createdIndexOf(this.#keyspace.read(main, sub)) };
  }

  /** A directory and its children, or all that is below it. Hidden ones show only if they are asked for by name. */
  *readSteps(name: string, recursive: boolean): Steps<V2Node> {
    const keys = new KeyCursor(this.#keyspace, this.#revision);
    const nodes: V2Node[] = [];
    const root = directoryNode(this.directory(name), nodes);
    const open = [begin(name, nodes)];
    const pin = this.#keyspace.pin(this.#revision);
    try {
      for (let [count, bytes] = [1, 0]; open.length > 0; count++) {
        const parent = open[open.length - 1]!;
        const key = keys.next(parent.low, parent.high);
        const found = this.#orMade(key?.name ?? null, parent.low, parent.high);
        if (found === null) open.pop();
        else if (!isPath(found)) parent.low = behindFault(found);
        else
          bytes += this.#readChild(found, found === key?.name ? key : null, parent, {
            keys,
            open,
            recursive,
          });
        if (count % nodesPerStep === 0 || bytes > bytesPerStep) {
          bytes = 0;
          yield;
        }
        pin.check();
      }
      return root;
    } finally {
      pin.end();
    }
  }

  /** Takes the child that was found, or what it is below of; if it is to be read as well, opens it. Returns the bytes read. */
  #readChild(found: string, key: FoundKey | null, parent: Open, { keys, open, recursive }: Reading): number {
    const end = found.indexOf("/", parent.name.length + 1);
    const child = end < 0 ? found : found.slice(0, end);
    const { low, high } = below(child);
    let isDirectory = true;
    if (end >= 0) parent.low = high!;
    else {
      const behind = `${found}\0`;
      const next = this.#orMade(keys.next(behind, parent.high)?.name ?? null, behind, parent.high);
      // What is below a child need not come next: "/a", "/a-b", "/a/c".
      const hasBetween = next !== null && next < low;
      parent.low = hasBetween ? behind : high!;
      const isMade = this.#directories.get(child) !== null;
      isDirectory = isMade || ((hasBetween || next?.startsWith(low) === true) && this.isDirectory(child));
    }
    if (isHidden(child, parent.name.length) || (end >= 0 && this.#isNamed(child))) return 0;
    if (!isDirectory) {
      const change = this.#keyspace.read(key!.main, key!.sub, found);
      insert(fileNode(change), parent.nodes);
      return change.kv.value.length;
    }
    const nodes: V2Node[] | null = recursive ? [] : null;
    insert(directoryNode(this.directory(child, end < 0 ? null : found), nodes), parent.nodes);
    if (nodes !== null) open.push(begin(child, nodes));
    return 0;
  }

  #isNamed(name: string): boolean {
    return this.#hasKey(name) || this.#directories.get(name) !== null;
  }

  #hasKey(name: string): boolean {
    return this.#keyspace.index.at(name, this.#revision) !== null;
  }

  /** Why there is nothing at a name. */
  #obstacle(name: string): Found {
    let at = name;
    for (let parent = parentOf(name); !this.isDirectory(parent); parent = parentOf(parent)) {
      if (this.#hasKey(parent)) return { kind: "blocked", at: parent };
      at = parent;
    }
    return { kind: "missing", at };
  }
}

function begin(name: string, nodes: V2Node[]): Open {
  const { low, high } = below(name);
  return { name, nodes, low, high: high! };
}

/** In order. A directory that is known by what is in it comes behind some that begin with its name: "/a", "/a-b", "/b" from "/a-b", "/a/c", "/b". */
function insert(node: V2Node, nodes: V2Node[]): void {
  const last = nodes[nodes.length - 1];
  if (last === undefined || !last.path.startsWith(node.path)) {
    nodes.push(node);
    return;
  }
  const position = bisect(nodes.length, (at) => nodes[at]!.path.startsWith(node.path));
  nodes.splice(position, 0, node);
}

/** `index` of a change of an older version, or of a real etcd's, is its revision. */
export function createdIndexOf({ index, mark }: Change): number {
  return mark?.createdIndex || index;
}

export function fileNode(change: Change): V2Node {
  return {
    path: pathOf(change.name),
    isDirectory: false,
    value: change.kv.value,
    expiresMs: change.mark?.expiresMs || null,
    createdIndex: createdIndexOf(change),
    modifiedIndex: change.index,
    nodes: null,
  };
}

export function directoryNode({ name, index, expiresMs }: Directory, nodes: V2Node[] | null): V2Node {
  return {
    path: pathOf(name),
    isDirectory: true,
    value: null,
    expiresMs: expiresMs || null,
    createdIndex: index,
    modifiedIndex: index,
    nodes,
  };
}
