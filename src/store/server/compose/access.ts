/** The last stage: authentication, the admin RPCs, and the interceptor that every RPC passes. */

import { within } from "../../../base/within.ts";
import { clusterVersion } from "../../api/ops/version.ts";
import { ServerAdmin } from "../admin.ts";
import { openAuth } from "../auth/open.ts";
import { LeaderLoss } from "../kv/leader-loss.ts";
import { ServerGate } from "../kv/server-gate.ts";
import type { Server } from "../server-types.ts";
import { defragmentHandler, reclaimSpace } from "../snapshot/defragment.ts";
import { EtcdSnapshots, raftAt } from "../snapshot/etcd-snapshot.ts";
import type { Components } from "./callbacks.ts";
import type { ServerContext } from "./context.ts";

const compactionWaitMs = 60_000;

export function createAccess(
  context: ServerContext,
  components: Components,
): Pick<Server, "admin" | "gate" | "v2Callers" | "httpAuthority"> {
  const { options, authBase, scope, clock } = context;
  const { store, shell, kv, membership, diskMonitor, catchUp } = components;
  const auth = openAuth(authBase, { ...context, store, kv });
  const admin = createAdmin(context, components, auth);
  const leaderLoss = new LeaderLoss(options, { hasLeader: () => shell.leader !== null, clock });
  scope.defer(() => leaderLoss.close());
  shell.onLeaderChange(() => leaderLoss.leaderChanged());
  const gate = new ServerGate({
    hasLeader: () => shell.leader !== null,
    leaderLoss,
    diskMonitor,
    catchUp,
    isLearner: () => membership.isLearner,
    authEnabled: () => store.auth.table.enabled,
    authRevision: () => store.auth.table.revision,
    tokens: auth.tokens,
    barrier: () => kv.barrier(),
  });
  return { admin, gate, v2Callers: auth.v2, httpAuthority: auth.http };
}

function createAdmin(
  { parts, clock, logger, meters }: ServerContext,
  { storage, store, pump, raft, kv, maintenance, membership }: Components,
  auth: ReturnType<typeof openAuth>,
): ServerAdmin {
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
  return new ServerAdmin({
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
    async *snapshot() {
      // Compacted rows can hold secrets under a retired recovery key. A slow reader delays their deletion, but must not prevent a backup.
      const { compactRevision } = store;
      await within(clock, compactionWaitMs, (signal) =>
        pump.until(() => store.compactionFinished >= compactRevision, signal),
      );
      yield* etcdSnapshots.pieces();
    },
    header: (revision) => kv.header(revision),
  });
}
