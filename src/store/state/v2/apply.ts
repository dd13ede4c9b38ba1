/**
 * What a v2 operation does to keys, made directories and leases, and which event comes of it. Each is applied whole or refused whole,
 * with etcd's words (etcd.md 14.4).
 */

import { equalBytes, fromLatin1, utf8 } from "../../../base/bytes.ts";
import type { LeaseId } from "../../../base/ids.ts";
import { finish, type Steps } from "../../../base/steps.ts";
import type { AlarmTable } from "../alarms.ts";
import type { CommandHeader } from "../command.ts";
import { KvError } from "../errors.ts";
import type { LeaseTable } from "../lease/lease-table.ts";
import { latest } from "../mvcc/key-index.ts";
import type { Keyspace } from "../mvcc/keyspace.ts";
import type { Change, V2Mark } from "../mvcc/record.ts";
import { Revision } from "../mvcc/revision.ts";
import type { StoreWrite } from "../storage.ts";
import { Action, actionName } from "./actions.ts";
import type { V2Outcome } from "./change-request.ts";
import { changeOf, type V2ChangeRequest } from "./change-request.ts";
import { V2Error, type V2ErrorCode } from "./errors.ts";
import { eventOfDeletion } from "./event-of-change.ts";
import { below, isPath, nameOf, parentOf, pathOf } from "./paths.ts";
import type { V2Tree } from "./tree.ts";
import type { V2Change, V2Event, V2Node } from "./v2-client.ts";
import { createdIndexOf, directoryNode, fileNode, type TreeView } from "./view.ts";

/** The longest lease that v3 grants, too. */
const ttlSecondsMax = 9_000_000_000;

export interface V2ApplierModules {
  readonly tree: V2Tree;
  readonly keyspace: Keyspace;
  readonly leases: LeaseTable;
  readonly alarms: AlarmTable;
}

/** What stands in the log, and what it is applied with. */
interface Applying {
  readonly change: V2Change;
  readonly name: string;
  readonly header: CommandHeader;
  readonly writes: StoreWrite[];
}

export class V2Applier {
  readonly #modules: V2ApplierModules;

  constructor(modules: V2ApplierModules) {
    this.#modules = modules;
  }

  /** Throws KvError for what concerns the whole store. A change of a whole subtree is for `changeSteps`. */
  change(request: V2ChangeRequest, header: CommandHeader, writes: StoreWrite[]): V2Outcome {
    const { keyspace, alarms } = this.#modules;
    alarms.checkWhole();
    const change = changeOf(request);
    try {
      const event = this.#change({ change, name: nameOf(change.path), header, writes });
      return { event, index: keyspace.newestEventIndex, refusal: null };
    } catch (error) {
      return this.#refused(error);
    }
  }

  /** The same for the deletion of a subtree. */
  *changeSteps(request: V2ChangeRequest, header: CommandHeader, writes: StoreWrite[]): Steps<V2Outcome> {
    const { keyspace, alarms } = this.#modules;
    alarms.checkWhole();
    const change = changeOf(request);
    const applying = { change, name: nameOf(change.path), header, writes };
    try {
      const event = yield* this.#deleteSteps(applying);
      return { event, index: keyspace.newestEventIndex, refusal: null };
    } catch (error) {
      return this.#refused(error);
    }
  }

  #refused(refusal: unknown): V2Outcome {
    if (!(refusal instanceof V2Error)) throw refusal;
    return { event: null, index: this.#modules.keyspace.newestEventIndex, refusal };
  }

  /** The time of a directory is over, or its lease was revoked: it goes with all that is below it. */
  *removeSteps(name: string, action: number, writes: StoreWrite[]): Steps<V2Event> {
    const { keyspace, tree } = this.#modules;
    const directory = tree.now().directory(name);
    const index = keyspace.nextEventIndex();
    const revision = new Revision(this.#modules);
    // Its own name first: a key that was also a parent.
    if (keyspace.index.live(name) !== null) revision.deleteSilently([name]);
    yield* this.#deleteKeys(name, revision);
    revision.close(writes);
    yield* tree.removeSteps(name, writes);
    const previous = directoryNode(directory, null);
    const node = { ...previous, expiresMs: null, modifiedIndex: index };
    return tree.tell(name, { action: actionName(action), node, previous }, writes);
  }

  #change(applying: Applying): V2Event {
    const { change, name } = applying;
    if (name === "" && change.operation !== "create-in-order") this.#refuse(107, "");
    switch (change.operation) {
      case "set":
        return this.#set(applying);
      case "create":
        return this.#create(applying);
      case "create-in-order": {
        const number = `${this.#modules.keyspace.newestEventIndex + 1}`.padStart(20, "0");
        return this.#create({ ...applying, name: `${name}/${number}` });
      }
      case "update":
        return this.#update(applying);
      case "compare-and-swap":
        return this.#compareAndSwap(applying);
      case "delete":
        return this.#delete(applying, Action.delete);
      case "compare-and-delete":
        this.#compared(applying);
        return this.#delete(applying, Action.compareAndDelete);
    }
  }

  #set(applying: Applying): V2Event {
    const { change, name } = applying;
    const found = this.#now.find(name);
    if (found.kind === "directory") this.#refuse(102, name);
    if (found.kind === "blocked") this.#refuse(104, found.at);
    if (found.kind === "missing" && change.refresh) this.#refuse(100, found.at);
    const previous = found.kind === "file" ? found.change : null;
    if (change.isDirectory) return this.#makeDirectory(applying, Action.set, previous);
    return this.#put(applying, Action.set, { previous, createdIndex: 0 });
  }

  #create(applying: Applying): V2Event {
    const { change, name } = applying;
    const found = this.#now.find(name);
    if (found.kind === "blocked") this.#refuse(104, found.at);
    if (found.kind !== "missing") this.#refuse(105, name);
    if (change.isDirectory) return this.#makeDirectory(applying, Action.create, null);
    return this.#put(applying, Action.create, { previous: null, createdIndex: 0 });
  }

  #update(applying: Applying): V2Event {
    const { change, name } = applying;
    const previous = this.#existing(name);
    if (previous !== null) {
      return this.#put(applying, Action.update, { previous, createdIndex: createdIndexOf(previous) });
    }
    if (change.value.length > 0) this.#refuse(102, name);
    return this.#updateDirectory(applying);
  }

  #compareAndSwap(applying: Applying): V2Event {
    const previous = this.#compared(applying);
    return this.#put(applying, Action.compareAndSwap, { previous, createdIndex: createdIndexOf(previous) });
  }

  /** The file, which is as the request says it is. */
  #compared({ change, name }: Applying): Change {
    const present = this.#existing(name);
    if (present === null) return this.#refuse(102, name);
    const { previousValue, previousIndex } = change;
    const { value } = present.kv;
    const causes: string[] = [];
    if (previousValue !== null && !equalBytes(previousValue, value))
      causes.push(`[${utf8.decode(previousValue)} != ${utf8.decode(value)}]`);
    if (previousIndex !== 0 && previousIndex !== present.index)
      causes.push(`[${previousIndex} != ${present.index}]`);
    if (causes.length > 0) throw new V2Error(101, causes.join(" "), this.#modules.keyspace.newestEventIndex);
    return present;
  }

  /** A file, or a directory that holds nothing. */
  #delete({ change, name, writes }: Applying, action: number): V2Event {
    const { keyspace } = this.#modules;
    const file = this.#existing(name);
    if (file !== null) {
      const revision = new Revision(this.#modules);
      const mark = action === Action.delete ? null : { action, createdIndex: 0, expiresMs: 0 };
      revision.delete([name], mark);
      revision.close(writes);
      return eventOfDeletion(action, keyspace.newestEventIndex, file);
    }
    if (!change.isDirectory) this.#refuse(102, name);
    // A key of v3 with the directory's own name does not show, but is there.
    const isEmpty = this.#now.first(below(name)) === null && keyspace.index.live(name) === null;
    if (!isEmpty) this.#refuse(108, name);
    return finish(this.removeSteps(name, action, writes));
  }

  *#deleteSteps(applying: Applying): Steps<V2Event> {
    const { name, writes } = applying;
    if (name === "") this.#refuse(107, "");
    if (this.#existing(name) !== null) return this.#delete(applying, Action.delete);
    return yield* this.removeSteps(name, Action.delete, writes);
  }

  *#deleteKeys(name: string, revision: Revision): Steps<void> {
    const { index, keysPerStep } = this.#modules.keyspace;
    const { low, high } = below(name);
    for (let from: string | null = low; from !== null; ) {
      const names: string[] = [];
      from = index.walkSome({ low: from, high }, latest, keysPerStep, (_, key) => {
        if (isPath(key)) names.push(key);
        return true;
      });
      revision.deleteSilently(names);
      yield;
    }
  }

  /** Puts a file. `createdIndex` 0: the node is a new one. */
  #put(
    applying: Applying,
    action: number,
    { previous, createdIndex }: { previous: Change | null; createdIndex: number },
  ): V2Event {
    const { change, name, writes } = applying;
    const { keyspace, alarms } = this.#modules;
    alarms.checkSpace();
    if (previous === null) this.#makeParents(name, writes);
    const refreshed = change.refresh ? previous : null;
    const value = refreshed?.kv.value ?? change.value;
    const { lease, expiresMs } = this.#timeOf(applying);
    // What a put of v3 would have said needs no mark.
    const isPlain = action === Action.set && expiresMs === 0;
    const stored = refreshed ? Action.refresh : action;
    const mark: V2Mark | null = isPlain ? null : { action: stored, createdIndex, expiresMs };
    const revision = new Revision(this.#modules);
    const key = fromLatin1(name);
    revision.put({ key, value, lease, prev_kv: false, ignore_value: false, ignore_lease: false }, mark, name);
    revision.close(writes);
    const before = previous && fileNode(previous);
    // As it would be read again, which takes as long as the put itself.
    const index = keyspace.newestEventIndex;
    const node: V2Node = {
      path: before?.path ?? pathOf(name),
      isDirectory: false,
      value,
      expiresMs: expiresMs || null,
      createdIndex: createdIndex || index,
      modifiedIndex: index,
      nodes: null,
    };
    return { action: actionName(action), node, previous: before };
  }

  #makeDirectory(applying: Applying, action: number, file: Change | null): V2Event {
    const { name, writes } = applying;
    const { keyspace, tree, alarms } = this.#modules;
    alarms.checkSpace();
    this.#makeParents(name, writes);
    const index = keyspace.nextEventIndex();
    if (file !== null) {
      const revision = new Revision(this.#modules);
      revision.deleteSilently([name]);
      revision.close(writes);
    }
    const directory = { name, index, ...this.#timeOf(applying) };
    tree.keep(directory, writes);
    const node = directoryNode(directory, null);
    const event = { action: actionName(action), node, previous: file && fileNode(file) };
    return tree.tell(name, event, writes);
  }

  /** Only its TTL can change. */
  #updateDirectory(applying: Applying): V2Event {
    const { change, name, writes } = applying;
    const { keyspace, tree, leases, alarms } = this.#modules;
    alarms.checkSpace();
    const before = tree.now().directory(name);
    if (before.lease !== 0n) leases.detachDirectory(before.lease);
    const directory = { ...before, ...this.#timeOf(applying) };
    tree.keep(directory, writes);
    const node = { ...directoryNode(directory, null), modifiedIndex: keyspace.nextEventIndex() };
    const event: V2Event = { action: "update", node, previous: directoryNode(before, null) };
    return tree.tell(name, event, writes, change.refresh);
  }

  /**
   * Directories on the way to a new node are made with its index; what exists by its children stays as it is. Throws KvError if the
   * node would be too deep to be seen again.
   */
  #makeParents(name: string, writes: StoreWrite[]): void {
    if (!isPath(name)) throw new KvError("kv.request-too-large");
    const { keyspace, tree } = this.#modules;
    const index = keyspace.newestEventIndex + 1;
    const view = tree.now();
    for (let parent = parentOf(name); !view.isDirectory(parent); parent = parentOf(parent)) {
      tree.keep({ name: parent, index, lease: 0n, expiresMs: 0 }, writes);
    }
  }

  /** A TTL is a lease that nobody else knows; it goes when its node does. */
  #timeOf({ change, header, writes }: Applying): { lease: LeaseId | 0n; expiresMs: number } {
    const { leases } = this.#modules;
    if (change.ttlSeconds === null) return { lease: 0n, expiresMs: 0 };
    const ttlSeconds = Math.min(change.ttlSeconds, ttlSecondsMax);
    const lease = leases.freeId(header.requestId);
    const expiresMs = header.wallMs + ttlSeconds * 1000;
    leases.grant(lease, ttlSeconds, writes, { isOfNode: true, expiresMs });
    return { lease, expiresMs };
  }

  /** The file of that name, or null for a directory; refuses if there is nothing. */
  #existing(name: string): Change | null {
    const found = this.#now.find(name);
    if (found.kind === "missing") this.#refuse(100, found.at);
    if (found.kind === "blocked") this.#refuse(104, found.at);
    return found.kind === "file" ? found.change : null;
  }

  /** The state that the entry has made so far. */
  get #now(): TreeView {
    return this.#modules.tree.now();
  }

  #refuse(code: V2ErrorCode, name: string): never {
    throw new V2Error(code, pathOf(name), this.#modules.keyspace.newestEventIndex);
  }
}
