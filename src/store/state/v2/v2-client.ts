/**
 * The v2 view of the keyspace (etcd.md 14; docs/reference/keyspace.md) as its front sees it. `V2Client` is implemented by the member;
 * api/v2 translates HTTP to it and back. Paths are clean: they begin with "/", have no empty, "." or ".." element and no slash
 * at the end; the root is "/".
 */
import type { CallOptions } from "../kv.ts";

/** What happened, in v2's words (etcd.md 14.3). */
export type V2Action =
  | "get"
  | "set"
  | "create"
  | "update"
  | "delete"
  | "compareAndSwap"
  | "compareAndDelete"
  | "expire";

/** A file or a directory as v2 shows it. */
export interface V2Node {
  readonly path: string;
  readonly isDirectory: boolean;
  /** Of a file: the bytes that v3 sees, often as a view into more of them. Null for a directory, and in the node of a deletion. */
  readonly value: Uint8Array | null;
  /** Wall clock of the end of its TTL, milliseconds since 1970; null for what stays. */
  readonly expiresMs: number | null;
  readonly createdIndex: number;
  readonly modifiedIndex: number;
  /** Children, sorted by path, where they were asked for; null where they were not. */
  readonly nodes: readonly V2Node[] | null;
}

export interface V2Event {
  readonly action: V2Action;
  readonly node: V2Node;
  /** What was there before; null for nothing. */
  readonly previous: V2Node | null;
}

/** What the X- headers of an answer say. */
export interface V2Position {
  /** v2's own index: one for each v2-visible event. */
  readonly etcdIndex: number;
  readonly raftIndex: number;
  readonly raftTerm: number;
}

export interface V2Answer extends V2Position {
  readonly event: V2Event;
}

export interface V2Get {
  readonly path: string;
  readonly recursive: boolean;
  /** Wait until everything acknowledged before is here; otherwise from local state. */
  readonly quorum: boolean;
}

/** One change of the tree. Which operation a request asks for is the front's to find out (etcd.md 14.2). */
export interface V2Change {
  readonly operation:
    | "set"
    | "create"
    | "create-in-order"
    | "update"
    | "compare-and-swap"
    | "delete"
    | "compare-and-delete";
  readonly path: string;
  readonly value: Uint8Array;
  /** The node is a directory; of a deletion: an empty directory may go. */
  readonly isDirectory: boolean;
  /** Of a deletion: the whole subtree. */
  readonly recursive: boolean;
  /** Null: no end. 0: at once. */
  readonly ttlSeconds: number | null;
  /** Only the TTL changes, and no watcher hears of it. */
  readonly refresh: boolean;
  /** Null: not compared. */
  readonly previousValue: Uint8Array | null;
  /** 0: not compared. */
  readonly previousIndex: number;
}

export interface V2WatchRequest {
  readonly path: string;
  readonly recursive: boolean;
  /** Goes on after the first event. */
  readonly stream: boolean;
  /** The first event with this index or a later one; 0: from now on. */
  readonly waitIndex: number;
}

export interface V2WatchSink {
  /** Never called from within `watch`. False: the client has not taken it yet; after a hundred such in a row the watcher ends. */
  event(event: V2Event): boolean;
  /** No event comes any more: null after the one that was asked for, for a client that is too slow, or when the server begins anew or stops. */
  ended(error: Error | null): void;
}

export interface V2Watcher extends V2Position {
  close(): void;
}

/** Refusals of the tree are V2Error, everything else (no leader, time out, permission) is KvError. */
export interface V2Client {
  /** Answers, or throws, at once where nothing has to be waited for: for a file in local state. */
  get(request: V2Get, options?: CallOptions): V2Answer | Promise<V2Answer>;
  change(request: V2Change, options?: CallOptions): Promise<V2Answer>;
  /** Rejects with V2Error 401 when `waitIndex` is older than the history. */
  watch(request: V2WatchRequest, sink: V2WatchSink, options?: CallOptions): Promise<V2Watcher>;
}
