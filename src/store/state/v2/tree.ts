/**
 * The v2 tree over the one keyspace (docs/reference/keyspace.md) as replicated state: what the keys do not tell of it, which is the directories that
 * v2 made, with their leases, and the index. Operations are in apply.ts, what there is to see in view.ts.
 *
 * The index. Every event has one of its own; it is at least the main revision of the change, so a store without a trace of v2, as
 * one restored from etcd's file, has indexes already: those of its revisions. An event that is no change of a key writes the
 * index down (Table.v2), since no row of history tells of it; after a restart v2's history begins behind the last of these.
 */

import { LeaseId } from "../../../base/ids.ts";
import type { Steps } from "../../../base/steps.ts";
import type { LeaseTable } from "../lease/lease-table.ts";
import { latest } from "../mvcc/key-index.ts";
import type { Keyspace } from "../mvcc/keyspace.ts";
import type { StoreWrite } from "../storage.ts";
import { Table } from "../tables.ts";
import { int64, message } from "../wire/protobuf.ts";
import { Directories, type Directory, DirectoryRecord, directoryKey, directoryRow } from "./directories.ts";
import { V2Error } from "./errors.ts";
import { below, only, pathOf } from "./paths.ts";
import type { V2Event, V2Node } from "./v2-client.ts";
import { fileNode, TreeView } from "./view.ts";

/** The one row of the v2 table: the index of the last event that no change of a key stands for. */
export const EventIndexRecord = message({ index: int64(1) });
const eventIndexKey: Uint8Array = Uint8Array.of(Table.v2);

export interface TreeModules {
  readonly keyspace: Keyspace;
  readonly leases: LeaseTable;
}

export class V2Tree {
  readonly #modules: TreeModules;
  #directories = Directories.none;
  /** While an entry is applied in steps: what everybody else sees. */
  #shown: Directories | null = null;
  /** Those whose rows have come so far. */
  #loaded: Directory[] = [];

  constructor(modules: TreeModules) {
    this.#modules = modules;
  }

  /** What the rows of made directories take. */
  get bytes(): number {
    return this.directories.bytes;
  }

  /** Directories that v2 made, as everybody sees them. */
  get directories(): Directories {
    return this.#shown ?? this.#directories;
  }

  /** The present, for whoever reads. */
  view(): TreeView {
    const { keyspace } = this.#modules;
    return new TreeView(keyspace, this.directories, keyspace.revision);
  }

  /** What the entry being applied has made so far. */
  now(): TreeView {
    return new TreeView(this.#modules.keyspace, this.#directories, latest);
  }

  hide(): void {
    this.#shown = this.#directories;
  }

  show(): void {
    this.#shown = null;
  }

  reset(): void {
    this.#directories = Directories.none;
    this.#loaded = [];
  }

  /** Takes a row of either table. Leases are there by then, changes of keys are not. */
  load(key: Uint8Array, row: Uint8Array): void {
    const { keyspace, leases } = this.#modules;
    if (key[0] === Table.v2) {
      const { index } = EventIndexRecord.decode(row);
      keyspace.eventIndex = Math.max(keyspace.eventIndex, index);
      keyspace.events.reset(index + 1);
      return;
    }
    const name = Buffer.from(key.subarray(1)).toString("latin1");
    const { index, lease, expires_ms } = DirectoryRecord.decode(row);
    this.#loaded.push({ name, index, lease: LeaseId(lease), expiresMs: expires_ms });
    leases.attachDirectory(name, LeaseId(lease));
  }

  /** All rows are in. */
  loaded(): void {
    this.#directories = Directories.of(this.#loaded);
    this.#loaded = [];
  }

  /** A file, or a directory in steps: as it is now, whatever is applied between them. Throws V2Error if there is neither. */
  read(name: string, recursive: boolean): V2Node | Steps<V2Node> {
    const view = this.view();
    const found = view.find(name);
    if (found.kind === "missing" || found.kind === "blocked") {
      const code = found.kind === "missing" ? 100 : 104;
      throw new V2Error(code, pathOf(found.at), this.#modules.keyspace.eventIndex);
    }
    return found.kind === "file" ? fileNode(found.change) : view.readSteps(name, recursive);
  }

  /** Rows of made directories as they are stored, for the hash of the state. */
  *rows(): Generator<readonly [Uint8Array, Uint8Array]> {
    for (const directory of this.directories) {
      const { key, value } = directoryRow(directory);
      yield [key, value];
    }
  }

  /** Makes a directory, or gives it another lease; the former one is the caller's to take away. */
  keep(directory: Directory, writes: StoreWrite[]): void {
    this.#directories = this.#directories.with(directory);
    writes.push(directoryRow(directory));
    if (directory.lease !== 0n) this.#modules.leases.attachDirectory(directory.name, directory.lease);
  }

  /** Forgets a directory and, in steps, all below it. */
  *removeSteps(name: string, writes: StoreWrite[]): Steps<void> {
    for (const interval of [only(name), below(name)]) {
      for (;;) {
        const { taken, rest } = this.#directories.cut(interval);
        if (taken.length === 0) break;
        this.#directories = rest;
        for (const { name, lease } of taken) {
          if (lease !== 0n) this.#modules.leases.detachDirectory(lease);
          writes.push({ type: "del", key: directoryKey(name) });
        }
        yield;
      }
    }
  }

  /** Ends an event that no change of a key stands for. */
  tell(name: string, event: V2Event, writes: StoreWrite[], isSilent: boolean = false): V2Event {
    const { keyspace } = this.#modules;
    const index = keyspace.newestEventIndex;
    writes.push({ type: "put", key: eventIndexKey, value: EventIndexRecord.encode({ index }) });
    if (!isSilent) keyspace.events.addEvent(event.node.modifiedIndex, keyspace.newest, name, event);
    return event;
  }
}
