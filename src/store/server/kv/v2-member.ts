/**
 * The v2 tree as this server offers it: V2Client over the same member, log and store as v3 (docs/reference/keyspace.md). Changes are proposed and
 * answered when they are applied here; reads are of local state, after a read round if the client wants a quorum.
 */

import { promised } from "../../../base/reply.ts";
import { KvError } from "../../state/errors.ts";
import type { Caller, CallOptions } from "../../state/kv.ts";
import { directorySizeSteps } from "../../state/mvcc/range-size.ts";
import type { Store } from "../../state/store.ts";
import type { V2Outcome } from "../../state/v2/change-request.ts";
import { requestOf, V2ChangeRequest } from "../../state/v2/change-request.ts";
import { type Need, needOfNode, needsOfWatch } from "../../state/v2/needs.ts";
import { nameOf } from "../../state/v2/paths.ts";
import type {
  V2Answer,
  V2Change,
  V2Client,
  V2Event,
  V2Get,
  V2Node,
  V2Position,
  V2Watcher,
  V2WatchRequest,
  V2WatchSink,
} from "../../state/v2/v2-client.ts";
import type { V2Permit } from "../../state/v2/watches.ts";
import type { CatchUp } from "../membership/catch-up.ts";
import type { RaftShell } from "../replication/raft-shell.ts";
import type { IndexLimit } from "./index-limit.ts";
import type { Member } from "./member.ts";
import type { Quota } from "./quota.ts";
import { reserve, reserveSteps } from "./response-memory.ts";
import type { Slices } from "./slices.ts";
import type { WatchPump } from "./watch-pump.ts";

export interface V2MemberModules {
  readonly kv: Member;
  readonly store: Store;
  readonly shell: RaftShell;
  readonly slices: Slices;
  readonly pump: WatchPump;
  readonly quota: Quota;
  readonly catchUp: Pick<CatchUp, "wait">;
  readonly indexLimit?: IndexLimit | undefined;
}

/** What a change costs the quota beside its path and value, as a put does (store/state/cost.ts). */
const changeOverheadBytes = 256;

export class V2Member implements V2Client {
  readonly #modules: V2MemberModules;

  constructor(modules: V2MemberModules) {
    this.#modules = modules;
  }

  get(request: V2Get, options: CallOptions = {}): V2Answer | Promise<V2Answer> {
    const catchingUp = this.#modules.catchUp.wait();
    if (catchingUp) return catchingUp.then(() => this.get(request, options));
    const later = this.#modules.kv.readable(!request.quorum, options);
    return later ? later.then(() => this.#read(request, options)) : this.#read(request, options);
  }

  #read(request: V2Get, options: CallOptions, isReserved = false): V2Answer | Promise<V2Answer> {
    const { path, recursive } = request;
    const { caller, signal, memory } = options;
    const { store, slices } = this.#modules;
    store.checkReadable();
    const name = nameOf(path);
    const { access } = store.auth;
    if (!access.isOpen(caller)) access.nodes([needOfNode(name, store.tree.view())], caller);
    const position = this.#position(store.keyspace.eventIndex);
    const read = store.tree.read(name, recursive);
    if (memory !== undefined && !isReserved) {
      const reserving =
        "path" in read
          ? reserve(memory, read.value?.length ?? 0)
          : reserveSteps(directorySizeSteps(store.keyspace.index, name, recursive), options, slices);
      if (reserving) return this.#readAfter(reserving, request, options);
    }
    if ("path" in read) return answerOfGet(read, position);
    // The v2 API has no signal. A directory must not be built on once its memory was given back.
    const abortable = {
      get aborted(): boolean {
        return signal?.aborted === true || memory?.isReleased === true;
      },
    };
    return slices.run(read, abortable).then((node) => answerOfGet(node, position));
  }

  /** A method of its own, so that the waiting closure does not hold the value that was read. */
  #readAfter(reserving: Promise<void>, request: V2Get, options: CallOptions): Promise<V2Answer> {
    return reserving.then(() => this.#read(request, options, true));
  }

  change(change: V2Change, options: CallOptions = {}): Promise<V2Answer> {
    const { kv, quota } = this.#modules;
    const isGrowth = change.operation !== "delete" && change.operation !== "compare-and-delete";
    const full = quota.check(isGrowth ? changeOverheadBytes + change.path.length + change.value.length : 0);
    if (full) return full;
    try {
      if (isGrowth) this.#modules.indexLimit?.checkPut(change.path, options.caller === undefined);
    } catch (error) {
      return Promise.reject(error);
    }
    const request = requestOf(change);
    const body = V2ChangeRequest.encode(request);
    return promised<V2Outcome>((reply) =>
      kv.proposals.proposeAs("v2-change", request, body, options, reply),
    ).then((outcome) => this.#answer(outcome, options.caller));
  }

  #answer(outcome: V2Outcome, caller: Caller | undefined): V2Answer {
    if (outcome.refusal !== null) throw outcome.refusal;
    const { etcdIndex, raftIndex, raftTerm } = this.#position(outcome.index);
    return { event: this.#shown(outcome.event, caller), etcdIndex, raftIndex, raftTerm };
  }

  async watch(request: V2WatchRequest, sink: V2WatchSink, options: CallOptions = {}): Promise<V2Watcher> {
    const { kv, store, pump, catchUp } = this.#modules;
    const catchingUp = catchUp.wait();
    if (catchingUp) await catchingUp;
    await kv.readable(true, options);
    store.checkReadable();
    const permit = this.#permit(needsOfWatch(request), options.caller);
    const refusal = permit?.() ?? null;
    if (refusal !== null) throw refusal;
    const close = store.treeWatches.watch(request, sink, permit);
    pump.wake();
    return { ...this.#position(store.keyspace.eventIndex), close };
  }

  #position(etcdIndex: number): V2Position {
    const { store, shell } = this.#modules;
    return { etcdIndex, raftIndex: store.appliedIndex, raftTerm: shell.term };
  }

  /** What was there before is for those who may read it. */
  #shown(event: V2Event, caller: Caller | undefined): V2Event {
    const { access } = this.#modules.store.auth;
    if (event.previous === null || access.isOpen(caller)) return event;
    const permit = this.#permit([needOfNode(nameOf(event.node.path), { isDirectory: () => false })], caller);
    return permit?.() ? { ...event, previous: null } : event;
  }

  /** The identity counts when it is first asked; from then on what the user may do, as for v3's watchers (auth/watch-permit.ts). */
  #permit(needs: readonly Need[], caller: Caller | undefined): V2Permit | null {
    if (caller === undefined) return null;
    const { auth } = this.#modules.store;
    let isKnown = false;
    return () => {
      try {
        auth.access.nodes(needs, isKnown ? { ...caller, authRevision: auth.table.revision } : caller);
        isKnown = true;
        return null;
      } catch (error) {
        if (error instanceof KvError) return error;
        throw error;
      }
    };
  }
}

function answerOfGet(node: V2Node, { etcdIndex, raftIndex, raftTerm }: V2Position): V2Answer {
  return { event: { action: "get", node, previous: null }, etcdIndex, raftIndex, raftTerm };
}
