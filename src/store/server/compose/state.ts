import { ExtensionPoint } from "../../../base/extension-point.ts";
import { repeat } from "../../../base/repeat.ts";
import type { Configuration } from "../../raft/entry.ts";
import type { StoreWrite } from "../../state/storage.ts";
import { Store } from "../../state/store.ts";
import { applyBacklog } from "../disk/apply-backlog.ts";
import {
  assertMember,
  bootstrap,
  initialConfiguration,
  joinLogAndState,
  loadStore,
} from "../disk/server-storage.ts";
import { StorageSlot } from "../disk/storage-slot.ts";
import { WatchPump } from "../kv/watch-pump.ts";
import { memberAsker } from "../membership/ask-member.ts";
import { forceNewCluster } from "../membership/force-new-cluster.ts";
import { receiveSlackBytes } from "../options.ts";
import type { RecoveredLog } from "../server-parts.ts";
import type { ServerContext } from "./context.ts";

/** Rows and responses in one time slice of watch delivery and compaction. */
const pumpBudget = 500;

export interface State {
  readonly storage: StorageSlot;
  readonly store: Store;
  readonly pump: WatchPump;
}

/** What raft starts from. */
export interface Recovery extends RecoveredLog {
  readonly configuration: Configuration;
}

/** Throws ServerError, and what the parts throw. */
export async function recoverState(
  context: ServerContext,
  read: RecoveredLog,
): Promise<{ state: State; recovery: Recovery }> {
  const { options, parts, identity, scope, clock, logger } = context;
  const storage = new StorageSlot(parts.database);
  scope.defer(() => storage.current.close());
  // A database that is behind the log joins it only after the backlog is applied.
  const early = read.backlog ? null : await joinLogAndState({ ...parts, recovered: read });
  const state = createStore(context, storage);
  const { store } = state;
  await loadStore(store, storage);
  assertMember(store, identity.memberId, parts.paths.data);
  bootstrap(store, storage, identity);
  if (read.backlog) await applyBacklog(read.backlog(), { ...state, clock });
  const joined = early ?? (await joinLogAndState({ ...parts, recovered: read }));
  const first = initialConfiguration(joined.snapshot, identity);
  const recovered =
    options.membership.forceNewCluster && parts.forced
      ? await forceNewCluster({ self: identity.memberId, clusterId: identity.clusterId, first }, joined, {
          ...{ log: parts.log, store, marker: parts.forced, clock, logger },
          ask: memberAsker(options.peerTls, context),
        })
      : joined;
  return { state, recovery: { ...recovered, configuration: first } };
}

function createStore(context: ServerContext, storage: StorageSlot): State {
  const { options, parts, authBase, scope, clock, turn, logger, fatal, meters, memory } = context;
  const { requestBytesMax, txnOperationsMax } = options.limits;
  const watches = new ExtensionPoint<WatchPump>();
  const leaseMinTtlSeconds = Math.ceil((1.5 * options.electionMs) / 1000);
  const store = new Store(
    {
      leaseMinTtlSeconds,
      txnOperationsMax,
      watchFragmentBytes: requestBytesMax + receiveSlackBytes,
      ...(memory && { listCacheBytesMax: memory.shares.listCacheBytes }),
      ...(parts.steps && {
        keysPerStep: parts.steps.keysPerStep,
        watchResponseMs: parts.steps.watchResponseMs,
      }),
    },
    { records: storage, wake: () => watches.get().wake(), tokens: authBase.table },
  );
  const slice = (): boolean => {
    const { reopening } = storage.current;
    if (reopening) {
      void reopening.then(() => watches.get().wake());
      return false;
    }
    const writes: StoreWrite[] = [];
    const compacted = store.compactionFinished;
    const more = meters.compaction.slice(store, clock, writes, () =>
      store.pump(pumpBudget, writes, clock.now()),
    );
    if (writes.length > 0) storage.write(writes, store.appliedIndex);
    if (store.compactionFinished !== compacted)
      logger.info({ revision: store.compactionFinished }, "finished scheduled compaction");
    return more;
  };
  const pump = watches.provide(
    new WatchPump({
      slice,
      nextAt: () => (storage.current.reopening ? null : store.pumpAt),
      clock,
      turn,
      fatal,
    }),
  );
  scope.defer(() => {
    pump.close();
    store.treeWatches.end();
  });
  const notifyProgress = (): void => {
    store.notifyProgress();
    pump.wake();
  };
  scope.defer(repeat(clock, options.watchProgressMs, notifyProgress));
  return { storage, store, pump };
}
