import { ExtensionPoint } from "../../../base/extension-point.ts";
import type { Store } from "../../state/store.ts";
import { AlarmType } from "../../state/wire/admin-messages.ts";
import { IndexLimit, indexBytes } from "../kv/index-limit.ts";
import { Member } from "../kv/member.ts";
import { Quota } from "../kv/quota.ts";
import { Slices } from "../kv/slices.ts";
import { V2Member } from "../kv/v2-member.ts";
import { LeaseCheckpoints } from "../lease/lease-checkpoints.ts";
import { LeaseExpiry } from "../lease/lease-expiry.ts";
import { hashKvOf } from "../maintenance/hash-kv.ts";
import { Maintenance } from "../maintenance/maintenance.ts";
import { CatchUp, type CatchUpFacts } from "../membership/catch-up.ts";
import { Membership } from "../membership/membership.ts";
import { ServerSurvey } from "../membership/survey.ts";
import { StateMachine } from "../replication/state-machine.ts";
import type { ServerContext } from "./context.ts";
import type { Replication } from "./replication.ts";
import type { State } from "./state.ts";

export interface Services {
  readonly kv: Member;
  readonly v2: V2Member;
  readonly catchUp: CatchUp;
  readonly expiry: LeaseExpiry;
  readonly checkpoints: LeaseCheckpoints;
  readonly maintenance: Maintenance;
  readonly membership: Membership;
  readonly survey: ServerSurvey;
  readonly stateMachine: StateMachine;
}

export function createServices(context: ServerContext, below: State & Replication): Services {
  const { parts, clock, meters } = context;
  const { store, storage, pending, raft, shell, transport, diskMonitor } = below;
  const services = new ExtensionPoint<Services>();
  const catchUp = createCatchUp(context, below);
  const keys = createKv(context, { ...below, catchUp }, services);
  const leases = createLeaseTimers(context, store, keys.kv);
  const { maintenance, membership } = createClusterServices(context, below, keys.kv);
  const stateMachine = new StateMachine({
    store,
    storage,
    clock,
    settle(requestId, outcome) {
      if (outcome.response) keys.kv.completeHeader(outcome.response);
      pending.settle(requestId, outcome);
    },
    isAwaited: (requestId) => pending.has(requestId),
    observer: meters.apply,
    compacted: (revision, previous) => maintenance.compactionHashes.compacted(revision, previous),
    pauses: parts.steps?.pauses,
  });
  const isStalled = (): boolean => shell.isStalled || diskMonitor.isBehind || diskMonitor.isFull;
  const survey = new ServerSurvey({ raft, store, transport, isStalled, clock });
  return services.provide({ ...keys, ...leases, catchUp, maintenance, membership, survey, stateMachine });
}

/** Reschedules the leader's lease timers. */
export function leasesChanged({ expiry, checkpoints }: Services): void {
  expiry.leasesChanged();
  checkpoints.leasesChanged();
}

function createCatchUp(
  { identity, scope, clock, timeoutMs }: ServerContext,
  { store, shell, diskMonitor }: State & Replication,
): CatchUp {
  const recovered = { commit: shell.commit, lastIndex: shell.lastIndex };
  const facts = (): CatchUpFacts => ({
    joined: identity.joined,
    isPublished: Boolean(store.members.get(identity.memberId)?.name),
    hasLeader: shell.leader !== null,
    hasDiskFault: diskMonitor.isBehind || diskMonitor.isFull,
    applied: store.appliedIndex,
    recovered,
  });
  return new CatchUp({ timeoutMs }, { facts, clock, signal: scope.signal });
}

/** The other services propose through `kv`, and `kv` consults them through `later` while it serves a request. */
function createKv(
  { options, identity, clock, turn, logger, etcdVersion, timeoutMs, memory }: ServerContext,
  {
    store,
    pump,
    shell,
    transport,
    pending,
    timeouts,
    snapshots,
    diskMonitor,
    catchUp,
  }: State & Replication & Pick<Services, "catchUp">,
  later: ExtensionPoint<Services>,
): Pick<Services, "kv" | "v2"> {
  const { requestBytesMax, txnOperationsMax, quotaBytes } = options.limits;
  const slices = new Slices({ now: () => clock.now(), turn });
  const quota = new Quota(
    { bytesMax: quotaBytes, memberId: identity.memberId },
    {
      databaseBytes: () => store.bytesTotal,
      isRaised: () => store.alarms.has(identity.memberId, AlarmType.NOSPACE),
      isRefusing: () => diskMonitor.blocksWrites || store.alarms.isActive(AlarmType.NOSPACE),
      propose: (request) => later.get().kv.proposals.propose("alarm", request),
      logger,
    },
  );
  if (memory) memory.indexBytes = () => indexBytes(store);
  const indexLimit =
    memory &&
    new IndexLimit(
      { bytesMax: memory.shares.indexBytes },
      { store, rejected: (bytes) => memory.rejected("index", bytes) },
    );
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
      leasesChanged: () => leasesChanged(later.get()),
      beforeRenewal: (ids) => later.get().checkpoints.beforeRenewal(ids),
      timeoutError: timeouts.error,
      installing: () => snapshots.installing,
      isJoining: () => later.get().membership.isJoining,
      isLearner: () => later.get().membership.isLearner,
      isDiskFull: () => diskMonitor.isFull,
      quota,
      indexLimit,
      clock,
    },
  );
  diskMonitor.onFull = () => kv.failWaiting();
  return { kv, v2: new V2Member({ kv, store, shell, slices, pump, quota, indexLimit, catchUp }) };
}

function createLeaseTimers(
  { scope, clock, logger }: ServerContext,
  store: Store,
  kv: Member,
): Pick<Services, "expiry" | "checkpoints"> {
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
  return { expiry, checkpoints };
}

function createClusterServices(
  { options, identity, clock, logger, meters, removed, timeoutMs }: ServerContext,
  { storage, store, raft, shell, transport, pending }: State & Replication,
  kv: Member,
): Pick<Services, "maintenance" | "membership"> {
  const { requestBytesMax } = options.limits;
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
      admitsLearners: options.admitsLearners ?? false,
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
      removed: removed ?? (() => {}),
      promoted: meters.promoted,
    },
  );
  return { maintenance, membership };
}
