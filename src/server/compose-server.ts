/**
 * A raft member put together from its parts: store -> raft -> shell -> member -> peers. The order is the list in
 * `composeServer`; closing runs it in reverse through the scope. This is the only place where these parts meet, and it runs
 * alike over real parts (server/server.ts) and simulated ones (test/simulation/cluster).
 */

import { clusterVersion, serverVersion } from "../api/ops/version.ts";
import { hex, type MemberId, type Term } from "../base/ids.ts";
import { repeat } from "../base/repeat.ts";
import { ownTurn } from "../base/turn-budget.ts";
import { receiveSlackBytes, uncommittedBytesMax } from "../config/limits.ts";
import type { Role } from "../raft/event.ts";
import { createRaft } from "../raft/raft.ts";
import { KvError } from "../store/errors.ts";
import type { StoreWrite } from "../store/storage.ts";
import { Store } from "../store/store.ts";
import { AlarmType } from "../store/wire/admin-messages.ts";
import { ServerAdmin } from "./admin.ts";
import { type AuthBase, openAuth } from "./auth/open.ts";
import { guardDisk } from "./disk/disk-alarm.ts";
import {
  assertMember,
  bootstrap,
  initialConfiguration,
  joinLogAndState,
  loadStore,
} from "./disk/server-storage.ts";
import { StorageSlot } from "./disk/storage-slot.ts";
import { admitLargeRequest, answerFeatures, Features } from "./features.ts";
import { answerPeer, peerPortAnswer, readable } from "./forward/peer-answers.ts";
import type { ClusterIdentity } from "./identity.ts";
import { LeaderLoss } from "./kv/leader-loss.ts";
import { Member } from "./kv/member.ts";
import { Quota } from "./kv/quota.ts";
import { ServerGate } from "./kv/server-gate.ts";
import { Slices } from "./kv/slices.ts";
import { V2Member } from "./kv/v2-member.ts";
import { WatchPump } from "./kv/watch-pump.ts";
import { LeaseCheckpoints } from "./lease/lease-checkpoints.ts";
import { LeaseExpiry } from "./lease/lease-expiry.ts";
import { hashKvOf } from "./maintenance/hash-kv.ts";
import { Maintenance } from "./maintenance/maintenance.ts";
import { raftStatus } from "./maintenance/raft-status.ts";
import { memberAsker } from "./membership/ask-member.ts";
import { forceNewCluster } from "./membership/force-new-cluster.ts";
import { Membership } from "./membership/membership.ts";
import { publish } from "./membership/publish.ts";
import { AppendStatistics } from "./replication/append-statistics.ts";
import { dropped } from "./replication/dropped.ts";
import { handOver } from "./replication/hand-over.ts";
import { LogCompaction, snapshotMetaAt } from "./replication/log-compaction.ts";
import { PendingProposals } from "./replication/pending.ts";
import { RaftShell, type ReplicatedMachine } from "./replication/raft-shell.ts";
import { StateMachine } from "./replication/state-machine.ts";
import type { ServerParts } from "./server-parts.ts";
import type { Server, ServerModules, ServerOptions } from "./server-types.ts";
import { defragmentHandler, reclaimSpace } from "./snapshot/defragment.ts";
import { EtcdSnapshots, raftAt } from "./snapshot/etcd-snapshot.ts";
import { SnapshotMaker } from "./snapshot/snapshot-maker.ts";
import { SnapshotTransfer } from "./snapshot/snapshot-transfer.ts";

export interface ComposeModules extends ServerModules {
  readonly identity: ClusterIdentity;
  readonly authBase: AuthBase;
}

/** Of this member; beyond it "too many requests". */
const proposalsPendingMax = 20_000;
/** Rows and responses of one slice of watch delivery and compaction. */
const pumpBudget = 500;

/** Opens the server over its parts. Throws what they throw, and ServerError; the scope closes what was opened by then. */
export async function composeServer(
  options: ServerOptions,
  // Apart from the others, which live as long as the server: what was read of the log belongs to raft, and goes when the log is cut.
  { recovered: read, ...parts }: ServerParts,
  modules: ComposeModules,
): Promise<Server> {
  const { scope, clock, random, logger, fatal, meters, identity, authBase } = modules;
  const { turn = ownTurn(() => clock.now()) } = modules;
  const { etcdVersion = serverVersion } = options;
  const { log, databases } = parts;
  const { requestBytesMax, txnOperationsMax, quotaBytes } = options.limits;
  const storage = new StorageSlot(parts.database);
  scope.defer(() => storage.current.close());
  const joined = await joinLogAndState({ ...parts, recovered: read });
  const leaseMinTtlSeconds = Math.ceil((1.5 * options.electionMs) / 1000);
  const store = new Store(
    {
      ...{ leaseMinTtlSeconds, txnOperationsMax, watchFragmentBytes: requestBytesMax + receiveSlackBytes },
      ...(parts.steps && { keysPerStep: parts.steps.keysPerStep }),
    },
    { records: storage, wake: () => pump.wake(), tokens: authBase.sink },
  );
  const slice = (): boolean => {
    const writes: StoreWrite[] = [];
    const compacted = store.compactionFinished;
    const more = meters.compaction.slice(store, clock, writes, () => store.pump(pumpBudget, writes));
    if (writes.length > 0) storage.write(writes, store.appliedIndex);
    if (store.compactionFinished !== compacted)
      logger.info({ revision: store.compactionFinished }, "finished scheduled compaction");
    return more;
  };
  const pump = new WatchPump({ slice, clock, turn, fatal });
  scope.defer(() => {
    pump.close();
    store.treeWatches.end();
  });
  const notifyProgress = (): void => {
    store.notifyProgress();
    pump.wake();
  };
  scope.defer(repeat(clock, options.watchProgressMs, notifyProgress));
  await loadStore(store, storage);
  assertMember(store, identity.memberId, parts.paths.data);
  bootstrap(store, storage, identity);
  const first = initialConfiguration(joined.snapshot, identity);
  const recovered =
    options.membership.forceNewCluster && parts.forced
      ? await forceNewCluster({ self: identity.memberId, clusterId: identity.clusterId, first }, joined, {
          ...{ log, store, marker: parts.forced, clock, logger },
          ask: memberAsker(options.peerTls, modules),
        })
      : joined;

  const raft = createRaft({
    id: identity.memberId,
    configuration: first,
    hardState: recovered.hardState,
    snapshot: recovered.snapshot,
    entries: recovered.entries,
    applied: store.appliedIndex,
    seed: random.uint32(),
    heartbeatMs: options.heartbeatMs,
    electionMs: options.electionMs,
    uncommittedBytesMax: uncommittedBytesMax(options.limits),
    trace: options.trace,
  });

  const timeoutMs = 5000 + 2 * options.electionMs;
  // A call that waited while the leader was lost may have been lost with it, even if there is another one by now (etcd.md 11).
  let leaderLostAt: number = Number.NEGATIVE_INFINITY;
  const timeoutError = (): KvError => {
    const lost = shell.leader === null || clock.now() - leaderLostAt <= timeoutMs;
    return new KvError(lost ? "kv.timeout-leader-lost" : "kv.timeout");
  };
  const pending = new PendingProposals(
    {
      memberId: identity.memberId,
      proposalsPendingMax,
      bytesMax: uncommittedBytesMax(options.limits),
      timeoutMs,
    },
    { clock, propose: (bytes) => shell.propose(bytes), timeoutError },
  );
  scope.defer(() => pending.close());
  const stateMachine = new StateMachine({
    store,
    storage,
    clock,
    settle: (requestId, outcome) => pending.settle(requestId, outcome),
    observer: meters.apply,
    compacted: (revision, previous) => maintenance.compactionHashes.compacted(revision, previous),
    pauses: parts.steps?.pauses,
  });

  const machine: ReplicatedMachine = {
    apply(entries, deadline) {
      if (snapshots.installing) return 0;
      const taken = stateMachine.apply(entries, deadline);
      if (taken > 0) {
        pump.wake();
        compaction.consider();
        expiry.leasesChanged();
        checkpoints.leasesChanged();
        membership.tableChanged();
      }
      return taken;
    },
    drained: () => snapshots.installing ?? storage.current.drained(),
    roleChanged(role, term, leader) {
      roleChanged(role, term, leader);
    },
    dropped: (proposals, reason) => dropped(pending, proposals, reason),
    termApplied: (term) => pending.retryBefore(term),
    snapshotInstalled: ({ term }) => pending.forgetAttemptsUpTo(term),
    sendSnapshot: (to, term) => void snapshots.send(to, term),
  };
  const appends = new AppendStatistics({ now: () => clock.now() });
  const shell = new RaftShell(
    { raft },
    {
      log,
      machine,
      send: (message) => {
        appends.sending(message);
        if (message.type === "propose" && !transport.isReady(message.to))
          dropped(pending, message.entries, "no-leader");
        else transport.send(message);
      },
      clock,
      turn,
      logger: logger.child({ module: "raft" }),
      fatal,
      metrics: { syncSeconds: (seconds) => meters.walSyncSeconds.observe(seconds) },
    },
  );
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
      last: recovered.snapshot.index,
      ...(options.catchUpEntries === undefined ? {} : { catchUpEntries: options.catchUpEntries }),
    },
    {
      ...{ raft, shell, storage, log, clock, logger, fatal, meters },
      ...{ files: parts.snapshots, maker },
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
  const slices = new Slices({ now: () => clock.now(), turn });
  const quota = new Quota(
    { bytesMax: quotaBytes, memberId: identity.memberId },
    {
      databaseBytes: () => store.bytesTotal,
      isRaised: () => store.alarms.has(identity.memberId, AlarmType.NOSPACE),
      isRefusing: () => parts.disk?.isLow === true || store.alarms.isActive(AlarmType.NOSPACE),
      propose: (request) => kv.proposals.propose("alarm", request),
      logger,
    },
  );
  const features = new Features({
    peers: () => store.members.list().flatMap(({ ID }) => (ID === identity.memberId ? [] : [ID as MemberId])),
    call: (to, method, payload, signal) => transport.call(to, method, payload, signal),
    clock,
  });
  const kv = new Member(
    {
      clusterId: identity.clusterId,
      memberId: identity.memberId,
      etcdVersion,
      txnOperationsMax,
      requestBytesMax,
      timeoutMs,
    },
    {
      store,
      shell,
      pending,
      watches: pump,
      slices,
      call: (to, method, payload, signal) => transport.call(to, method, payload, signal),
      leasesChanged: () => {
        expiry.leasesChanged();
        checkpoints.leasesChanged();
      },
      beforeRenewal: (ids) => checkpoints.beforeRenewal(ids),
      timeoutError,
      installing: () => snapshots.installing,
      isJoining: () => membership.isJoining,
      isLearner: () => membership.isLearner,
      admitLarge: () => admitLargeRequest(features, logger),
      quota,
      clock,
    },
  );
  const v2 = new V2Member({ kv, store, shell, slices, pump, quota });
  const expiry = new LeaseExpiry({
    leases: {
      due: (now, max) => store.leases.due(now, max),
      nextDeadline: () => store.leases.nextDeadline(clock.now()),
    },
    confirmLeadership: () => kv.barrier(),
    expire: (ids) => kv.proposals.expireLeases(ids),
    clock,
    logger,
  });
  scope.defer(() => expiry.close());
  const checkpoints = new LeaseCheckpoints({
    leases: store.leases,
    propose: (list) => kv.proposals.checkpointLeases(list),
    clock,
    logger,
  });
  scope.defer(() => checkpoints.close());

  const roleChanged = (role: Role, term: Term, leader: MemberId | null): void => {
    logger.info({ role, term, leader: leader === null ? null : hex(leader) }, "raft role changed");
    if (role === "leader") void startLeasesOnceConfirmed();
    else {
      store.leases.demote();
      expiry.lead(false);
      checkpoints.lead(false);
    }
    if (leader !== null) pending.retryHeld();
    else leaderLostAt = clock.now();
  };
  const startLeasesOnceConfirmed = async (): Promise<void> => {
    const term = shell.term;
    await kv.barrier().catch(() => {});
    if (shell.role !== "leader" || shell.term !== term) return;
    if (!store.leases.primary) store.leases.promote(clock.now(), clock.wallMs());
    expiry.lead(true);
    checkpoints.lead(true);
  };

  const transport = parts.peers({
    message: (message) => {
      appends.receiving(message);
      shell.receive(readable(message));
      // Proposals may be waiting for the connection to this leader.
      if (message.type === "heartbeat") pending.retryHeld();
    },
    call: (_from, method, payload) =>
      answerFeatures(method) ??
      maintenance.answerPeer(method, payload) ??
      membership.answerPeer(method, payload) ??
      answerPeer(kv.leaderAnswers, method, payload),
    snapshot: async (from, offer, delivery) => {
      await snapshots.receive(from, offer, delivery);
      membership.tableChanged();
    },
    isRemoved: (member) => store.members.isRemoved(member),
    removed: () => membership.calledRemoved(),
    http: (path) => peerPortAnswer(path, { store, kv, clusterId: identity.clusterId, etcdVersion }),
    unreachable: (peer) => shell.post({ type: "unreachable", now: clock.now(), peer }),
    gone: (peer) => shell.post({ type: "gone", now: clock.now(), peer }),
  });
  const maintenance = new Maintenance(
    { config: options.maintenance, self: identity.memberId, timeoutMs },
    {
      store,
      kv,
      shell,
      hashKv: hashKvOf(store, () => storage.current),
      meters,
      peers: () => [...transport.active().keys()],
      call: (to, method, payload, signal) => transport.call(to, method, payload, signal),
      clock,
      logger,
    },
  );
  const membership = new Membership(
    {
      ...options.membership,
      self: identity.memberId,
      joined: identity.joined,
      clusterToken: options.clusterToken,
      requestBytesMax,
      timeoutMs,
    },
    {
      raft,
      shell,
      store,
      pending,
      kv,
      transport,
      clock,
      logger,
      removed: modules.removed ?? (() => {}),
      promoted: meters.promoted,
    },
  );
  membership.start(scope);
  await transport.listen();
  scope.defer(() => transport.close());
  scope.defer(async () => {
    const mayLead = (id: MemberId): boolean => raft.configurations.inForce.voters.includes(id);
    await handOver({ limitMs: options.electionMs, mayLead }, { shell, transport, clock });
    kv.close();
    await shell.close();
    await compaction.idle();
  });
  if (parts.disk) guardDisk(parts.disk, { identity, store, kv, quotaBytes, scope, logger });
  await maintenance.checkBeforeServing();
  shell.start();
  maintenance.start(scope);
  const published = publish(options, { kv, identity, store, signal: scope.signal, logger });
  const etcdSnapshots = new EtcdSnapshots(
    { clusterVersion },
    {
      view: () => storage.current.view(),
      store,
      raftAt: (index) => raftAt(raft, index),
      seconds: (seconds) => meters.snapshotSeconds.observe(seconds),
      clock,
      logger,
    },
  );
  const auth = openAuth(authBase, { ...modules, store, kv, features });
  const admin = new ServerAdmin({
    authorize: auth.authorize,
    authorizeRoot: auth.authorizeRoot,
    handlers: {
      ...auth.handlers,
      ...maintenance.handlers,
      ...membership.handlers,
      ...maintenance.measured(
        defragmentHandler({
          compactFiles: () => reclaimSpace(store, pump, storage),
          diskIsLow: () => parts.disk?.isLow === true,
          logger,
        }),
      ),
    },
    snapshot: () => etcdSnapshots.pieces(),
    header: (revision) => kv.header(revision),
  });
  const leaderLoss = new LeaderLoss(options, { hasLeader: () => shell.leader !== null, clock });
  scope.defer(() => leaderLoss.close());
  shell.onLeaderChange(() => leaderLoss.leaderChanged());
  const gate = new ServerGate({
    hasLeader: () => shell.leader !== null,
    leaderLoss,
    isLearner: () => membership.isLearner,
    authEnabled: () => store.auth.table.enabled,
    authRevision: () => store.auth.table.revision,
    tokens: auth.tokens,
    barrier: () => kv.barrier(),
  });
  const httpAuthority = auth.http;
  return {
    identity,
    kv,
    v2,
    v2Callers: auth.v2,
    admin,
    gate,
    httpAuthority,
    store,
    shell,
    raft,
    transport,
    pending,
    published,
    quotaBytes,
    etcdVersion,
    raftStatus: () => raftStatus(raft),
    appends,
    leasesExpired: () => meters.apply.leasesExpired,
    voters: () => raft.configurations.inForce.voters,
    walBytes: () => log.bytesWritten,
    isLearner: () => membership.isLearner,
    isInstalling: () => snapshots.installing !== null,
    disk: parts.disk ?? null,
  };
}
