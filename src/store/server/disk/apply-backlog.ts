/** Brings a rebuilt or outdated database up to the log's snapshot before Raft starts, without holding those entries in memory. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { Instant } from "../../../base/ids.ts";
import type { Clock } from "../../../base/ports.ts";
import type { Entries } from "../../raft/entries.ts";
import type { Store } from "../../state/store.ts";
import type { WatchPump } from "../kv/watch-pump.ts";
import { StateMachine } from "../replication/state-machine.ts";
import type { StorageSlot } from "./storage-slot.ts";

const sliceMs = 10;

/** `backlog` holds committed entries in order, in batches that are not empty; those that the store has already applied are skipped. */
export async function applyBacklog(
  backlog: Iterable<Entries>,
  { store, storage, pump, clock }: { store: Store; storage: StorageSlot; pump: WatchPump; clock: Clock },
): Promise<void> {
  const machine = new StateMachine({ store, storage, clock, settle() {}, isAwaited: () => false });
  for (const entries of backlog) {
    let rest = entries.slice(Math.max(0, store.appliedIndex + 1 - entries.firstIndex));
    while (rest.length > 0) {
      rest = rest.slice(machine.apply(rest, Instant(clock.now() + sliceMs)));
      // Deletes compacted history in the next event-loop iteration.
      pump.wake();
      await storage.current.drained();
      await nextTurn();
    }
  }
  await storage.current.flush();
}
