/**
 * What a server is built of and does not make itself: its log, its state databases, and the network of its peers.
 * `openServer` opens the real ones; the simulation gives its own, and everything above them is the same code
 * (store/server/compose-server.ts).
 */

import type { CancelSignal } from "../../base/cancel.ts";
import type { Index, Instant, MemberId } from "../../base/ids.ts";
import type { HttpAnswers } from "../peer/http-answer.ts";
import type { SnapshotDelivery, SnapshotOffer, SnapshotSource } from "../peer/snapshot-offer.ts";
import type { PeerTrafficNow } from "../peer/traffic.ts";
import type { Entries } from "../raft/entries.ts";
import type { HardState, SnapshotMeta } from "../raft/entry.ts";
import type { Message } from "../raft/message.ts";
import type { StoreRecords } from "../state/storage.ts";
import type { SnapshotFiles } from "../storage/snapshot/snapshot-files.ts";
import type { DiskWatch } from "./disk/disk-space.ts";
import type { LogWriter } from "./replication/raft-shell.ts";
import type { StateStorage } from "./replication/state-machine.ts";

/** The write-ahead log (storage/wal). */
export interface ServerLog extends LogWriter, SnapshotRecorder {
  /** Writes what is still in memory. Idempotent. */
  close(): Promise<void>;
}

/** What the log holds at the start. */
export interface RecoveredLog {
  readonly hardState: HardState;
  readonly snapshot: SnapshotMeta;
  readonly entries: Entries;
  /** For a database that is behind `snapshot`: reads the committed entries up to it, in batches. */
  readonly backlog?: () => Iterable<Entries>;
}

type Row = readonly [Uint8Array, Uint8Array];

/** All rows as of one applied index, to be read again and again, and to be closed. */
export interface StateView {
  readonly appliedIndex: Index;
  /** The rows of one table (the first byte of their keys) in key order, in slices. */
  table(table: number): AsyncGenerator<Row[], void, undefined>;
  close(): Promise<void>;
}

/** The rows of the applied state (store/storage/level/level-storage.ts says what each promises). */
export interface StateDatabase extends StoreRecords, StateStorage {
  /** Of the last batch handed over; after opening, of the last that is durable. */
  readonly appliedIndex: Index;
  /** With what these rows were received from another member, if they were. */
  readonly received: SnapshotMeta | null;
  /** The queued rows wait for disk space. */
  readonly needsSpace?: boolean;
  /** No row can be read until this resolves. */
  readonly reopening?: Promise<void> | null;
  /** Resolves when the queued rows are few enough to go on. */
  drained(): Promise<void>;
  /** Makes durable all that was written so far; its applied index. */
  flush(): Promise<Index>;
  rows(): AsyncGenerator<Row[]>;
  /** The same without the values of changes, if they are at hand; else null. */
  takeBriefRows?(): Iterable<Row[]> | null;
  /** The rows as a stream, as of one applied index. */
  snapshotChunks(): Promise<{ appliedIndex: Index; chunks: AsyncGenerator<Uint8Array> }>;
  view(): Promise<StateView>;
  compactFiles(): Promise<void>;
  close(): Promise<void>;
}

/** Where state databases come from: one is in use, another may be received beside it and then takes its place. */
export interface StateDatabases {
  /** Writes a received stream into a new database, durably, beside the one in use. What was there before is removed. */
  receive(
    meta: SnapshotMeta,
    chunks: AsyncIterable<Uint8Array>,
  ): Promise<{ readonly rows: number; readonly bytes: number }>;
  /** The received one becomes the one in use, atomically, and is opened. The former must be closed; it is removed. */
  install(): Promise<StateDatabase>;
  /** Nobody wants the received one: gives back what it takes. */
  discard(): Promise<void>;
}

/** What peers make a server do. */
export interface PeerNetworkHandlers {
  message(message: Message): void;
  call(from: MemberId, method: string, payload: Uint8Array): Promise<Uint8Array>;
  /** Resolves when the snapshot is installed. */
  snapshot(from: MemberId, offer: SnapshotOffer, delivery: SnapshotDelivery): Promise<void>;
  isRemoved(member: MemberId): boolean;
  /** A peer says that this member was removed from the cluster. */
  removed(): void;
  /** What the peer port answers to HTTP. */
  readonly http: HttpAnswers;
  /** A peer cannot be reached at the moment. */
  unreachable(peer: MemberId): void;
  /** The process of a peer has ended, most likely; said once. A network that cannot tell says nothing. */
  gone(peer: MemberId): void;
}

/** How a server reaches its peers (store/peer/transport.ts says what each promises). */
export interface PeerNetwork {
  listen(): Promise<void>;
  setPeers(peers: ReadonlyMap<MemberId, readonly string[]>): void;
  disconnect(isUnwanted: (peer: MemberId) => boolean): void;
  isReady(peer: MemberId): boolean;
  send(message: Message): void;
  call(to: MemberId, method: string, payload: Uint8Array, signal?: CancelSignal): Promise<Uint8Array>;
  /** Resolves when the peer has installed it. */
  sendSnapshot(to: MemberId, source: SnapshotSource): Promise<void>;
  active(): Map<MemberId, { readonly connectedSince: Instant }>;
  traffic(): PeerTrafficNow[];
  close(): Promise<void>;
}

/** One server's parts, opened. The server closes the database in use and the network; the log, whoever opened it. */
export interface ServerParts {
  readonly log: ServerLog;
  readonly recovered: RecoveredLog;
  readonly database: StateDatabase;
  readonly databases: StateDatabases;
  /** DATA/member/snap. */
  readonly snapshots: SnapshotFiles;
  /** Paths of the data directory and of the state in it, for messages. */
  readonly paths: { readonly data: string; readonly state: string };
  /** The room on its disks; without it they are taken to have no end. */
  readonly disk?: DiskWatch;
  /** For the simulation, in which no turn takes time: how fine entries are cut that change much, and whether a turn ends after a step. */
  readonly steps?: {
    readonly keysPerStep: number;
    /** Longer than usual, so that a few watchers make deliveries wait. */
    readonly watchResponseMs: number;
    readonly pauses: () => boolean;
  };
  /** For `--force-new-cluster`, which has no meaning without it. */
  readonly forced?: ForceMarker;
  /** Makes the network; `listen` opens it. */
  readonly peers: (handlers: PeerNetworkHandlers) => PeerNetwork;
}

/** Remembers, beside the data, that it was done. */
export interface ForceMarker {
  readonly path: string;
  exists(): Promise<boolean>;
  make(): Promise<void>;
}

/** What it needs of the write-ahead log. */
export interface SnapshotRecorder {
  readonly bytesSinceSnapshot: number;
  /** Bytes of entries appended since it was opened. */
  readonly bytesWritten: number;
  /** The first index of the oldest segment. */
  readonly firstIndexKept: Index;
  /** About what it holds, at the start, beside the segment that is written to. */
  readonly bytesKept?: number;
  /** Keeps what is behind `keepBehind`, or behind the snapshot itself. */
  recordSnapshot(meta: SnapshotMeta, keepBehind?: Index): Promise<void>;
}
