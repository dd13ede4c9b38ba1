import { utf8 } from "../../../base/bytes.ts";
import type { ExtensionPoint } from "../../../base/extension-point.ts";
import { hex, type MemberId, type Term } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";
import { featuresCall } from "../../../base/previous-release/names.ts";
import type { Role } from "../../raft/event.ts";
import { answerPeer, peerPortAnswer, readable } from "../forward/peer-answers.ts";
import { encodeResult } from "../forward/peer-calls.ts";
import { answerKnownFormat } from "../maintenance/known-format.ts";
import { dropped } from "../replication/dropped.ts";
import type { ReplicatedMachine } from "../replication/raft-shell.ts";
import type { PeerNetworkHandlers } from "../server-parts.ts";
import type { ServerContext } from "./context.ts";
import type { Replication } from "./replication.ts";
import { leasesChanged, type Services } from "./services.ts";
import type { State } from "./state.ts";

export type Components = State & Replication & Services;

export function replicatedMachine(
  context: ServerContext,
  server: ExtensionPoint<Components>,
): ReplicatedMachine {
  return {
    apply(entries, deadline) {
      const components = server.get();
      if (components.snapshots.installing) return 0;
      const taken = components.stateMachine.apply(entries, deadline);
      if (taken > 0) applied(components);
      return taken;
    },
    drained: () => server.get().snapshots.installing ?? server.get().storage.current.drained(),
    roleChanged: (role, term, leader) => roleChanged(context, server.get(), { role, term, leader }),
    dropped: (proposals, reason) => dropped(server.get().pending, proposals, reason),
    termApplied: (term) => server.get().pending.retryBefore(term),
    snapshotInstalled: ({ term }) => server.get().pending.forgetAttemptsUpTo(term),
    sendSnapshot: (to, term) => void server.get().snapshots.send(to, term),
  };
}

function applied(components: Components): void {
  components.pump.wake();
  components.compaction.consider();
  leasesChanged(components);
  components.membership.tableChanged();
}

function roleChanged(
  { clock, logger }: ServerContext,
  components: Components,
  { role, term, leader }: { role: Role; term: Term; leader: MemberId | null },
): void {
  const { store, expiry, checkpoints, pending, timeouts } = components;
  logger.info({ role, term, leader: leader === null ? null : hex(leader) }, "raft role changed");
  if (role === "leader") void startLeasesOnceConfirmed(components, clock);
  else {
    store.leases.demote();
    expiry.lead(false);
    checkpoints.lead(false);
  }
  if (leader !== null) pending.retryHeld();
  else timeouts.leaderLost();
}

async function startLeasesOnceConfirmed(
  { store, shell, kv, expiry, checkpoints }: Components,
  clock: Clock,
): Promise<void> {
  const term = shell.term;
  await kv.barrier().catch(() => {});
  if (shell.role !== "leader" || shell.term !== term) return;
  if (!store.leases.primary) store.leases.promote(clock.now(), clock.wallMs());
  expiry.lead(true);
  checkpoints.lead(true);
}

export function peerHandlers(
  { identity, etcdVersion, clock }: ServerContext,
  server: ExtensionPoint<Components>,
): PeerNetworkHandlers {
  return {
    message(message) {
      const { appends, shell, pending } = server.get();
      appends.receiving(message);
      shell.receive(readable(message));
      // Proposals may be waiting for the connection to this leader.
      if (message.type === "heartbeat") pending.retryHeld();
    },
    call(_from, method, payload) {
      if (method === featuresCall.method)
        return Promise.resolve(encodeResult(utf8.encode(featuresCall.response)));
      const { maintenance, membership, diskMonitor, survey, kv } = server.get();
      return (
        answerKnownFormat(method) ??
        diskMonitor.answerPeer(method) ??
        survey.answerPeer(method) ??
        maintenance.answerPeer(method, payload) ??
        membership.answerPeer(method, payload) ??
        answerPeer(kv.leaderAnswers, method, payload)
      );
    },
    async snapshot(from, offer, delivery) {
      await server.get().snapshots.receive(from, offer, delivery);
      server.get().membership.tableChanged();
    },
    isRemoved: (member) => server.get().store.members.isRemoved(member),
    removed: () => server.get().membership.calledRemoved(),
    http(path) {
      const { store, kv } = server.get();
      return peerPortAnswer(path, { store, kv, clusterId: identity.clusterId, etcdVersion });
    },
    unreachable: (peer) => server.get().shell.post({ type: "unreachable", now: clock.now(), peer }),
    gone: (peer) => server.get().shell.post({ type: "gone", now: clock.now(), peer }),
  };
}
