import type { Index } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";
import type { Raft } from "../../raft/raft.ts";
import { createRaft } from "../../raft/raft.ts";
import { KvError } from "../../state/errors.ts";
import { DiskMonitor } from "../disk/disk-monitor.ts";
import { uncommittedBytesMax } from "../options.ts";
import { AppendStatistics } from "../replication/append-statistics.ts";
import { LogCompaction, snapshotMetaAt } from "../replication/log-compaction.ts";
import { PendingProposals } from "../replication/pending.ts";
import { RaftShell, type ReplicatedMachine } from "../replication/raft-shell.ts";
import type { PeerNetwork, PeerNetworkHandlers } from "../server-parts.ts";
import { SnapshotMaker } from "../snapshot/snapshot-maker.ts";
import { SnapshotTransfer } from "../snapshot/snapshot-transfer.ts";
import type { ServerContext } from "./context.ts";
import type { Recovery, State } from "./state.ts";

/** Proposals that one member may have pending; more are rejected with "too many requests". */
const proposalsPendingMax = 20_000;

export interface Replication {
  readonly raft: Raft;
  readonly transport: PeerNetwork;
  readonly appends: AppendStatistics;
  readonly shell: RaftShell;
  readonly diskMonitor: DiskMonitor;
  readonly timeouts: Timeouts;
  readonly pending: PendingProposals;
  readonly compaction: LogCompaction;
  readonly snapshots: SnapshotTransfer;
}

/** How raft and the peers call back into the later stages (callbacks.ts). */
export interface ReplicationCallbacks {
  readonly machine: ReplicatedMachine;
  readonly peers: PeerNetworkHandlers;
}

export function createReplication(
  context: ServerContext,
  state: State,
  recovered: Recovery,
  { machine, peers }: ReplicationCallbacks,
): Replication {
  const { options, parts, identity, scope, clock, turn, random, logger, fatal, meters, timeoutMs } = context;
  const raft = createRaft({
    id: identity.memberId,
    configuration: recovered.configuration,
    hardState: recovered.hardState,
    snapshot: recovered.snapshot,
    entries: recovered.entries,
    applied: state.store.appliedIndex,
    seed: random.uint32(),
    heartbeatMs: options.heartbeatMs,
    idleHeartbeatMs: options.idleHeartbeatMs,
    electionMs: options.electionMs,
    uncommittedBytesMax: uncommittedBytesMax(options.limits),
    trace: options.trace,
  });
  const transport = parts.peers(peers);
  const appends = new AppendStatistics({ now: () => clock.now() });
  const shell = new RaftShell(
    { raft },
    {
      log: parts.log,
      machine,
      send: (message) => {
        appends.sending(message);
        if (message.type === "propose" && !transport.isReady(message.to))
          machine.dropped(message.entries, "no-leader");
        else transport.send(message);
      },
      clock,
      turn,
      logger: logger.child({ module: "raft" }),
      fatal,
      metrics: { syncSeconds: (seconds) => meters.walSyncSeconds.observe(seconds) },
    },
  );
  const call = transport.call.bind(transport);
  const diskMonitor = new DiskMonitor(options, {
    raft,
    shell,
    disk: parts.disk,
    storage: state.storage,
    call,
    clock,
    logger,
  });
  scope.defer(() => diskMonitor.close());
  const timeouts = new Timeouts({ timeoutMs }, { hasLeader: () => shell.leader !== null, clock });
  const pending = new PendingProposals(
    {
      memberId: identity.memberId,
      proposalsPendingMax,
      bytesMax: uncommittedBytesMax(options.limits),
      timeoutMs,
    },
    { clock, propose: (bytes) => shell.propose(bytes), timeoutError: timeouts.error },
  );
  scope.defer(() => pending.close());
  const snapshotting = createSnapshotting(
    context,
    state,
    { raft, shell, transport },
    recovered.snapshot.index,
  );
  return { raft, transport, appends, shell, diskMonitor, timeouts, pending, ...snapshotting };
}

function createSnapshotting(
  { options, parts, clock, logger, fatal, meters, memory }: ServerContext,
  { storage, store }: State,
  { raft, shell, transport }: Pick<Replication, "raft" | "shell" | "transport">,
  lastSnapshot: Index,
): Pick<Replication, "compaction" | "snapshots"> {
  const { log, databases } = parts;
  const maker = new SnapshotMaker({
    files: parts.snapshots,
    storage,
    metaAt: (index) => snapshotMetaAt(raft, index),
    databaseBytes: () => store.bytesTotal,
    clock,
    logger,
  });
  const compaction = new LogCompaction(
    {
      entries: options.snapshotCount,
      bytes: options.snapshotBytes,
      last: lastSnapshot,
      catchUpEntries: options.catchUpEntries,
    },
    {
      ...{ raft, shell, storage, log, clock, logger, fatal, meters },
      ...{ files: parts.snapshots, maker },
      facts: {
        memoryLimitBytes: memory?.limit.bytes,
        databaseBytes: () => store.bytesInUse,
        freeBytes: () => parts.disk?.freeBytes ?? Number.POSITIVE_INFINITY,
        isConnected: (member) => transport.isReady(member),
      },
    },
  );
  const snapshots = new SnapshotTransfer({
    raft,
    shell,
    store,
    storage,
    databases,
    log,
    compaction,
    files: parts.snapshots,
    maker,
    announce: (message) => transport.send(message),
    send: (to, source) => transport.sendSnapshot(to, source),
    clock,
    logger,
    fatal,
    meters,
  });
  return { compaction, snapshots };
}

/** Chooses the error for a request that timed out. */
class Timeouts {
  readonly #timeoutMs: number;
  readonly #modules: { hasLeader: () => boolean; clock: Clock };
  #leaderLostAt: number = Number.NEGATIVE_INFINITY;

  constructor({ timeoutMs }: { timeoutMs: number }, modules: { hasLeader: () => boolean; clock: Clock }) {
    this.#timeoutMs = timeoutMs;
    this.#modules = modules;
  }

  leaderLost(): void {
    this.#leaderLostAt = this.#modules.clock.now();
  }

  /** A request that was waiting when the leader was lost may be lost too, even if there is a new leader by now (etcd.md 11). */
  readonly error = (): KvError => {
    const { hasLeader, clock } = this.#modules;
    const lost = !hasLeader() || clock.now() - this.#leaderLostAt <= this.#timeoutMs;
    return new KvError(lost ? "kv.timeout-leader-lost" : "kv.timeout");
  };
}
