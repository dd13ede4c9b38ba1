/**
 * Maintenance.Defragment (etcd.md 8.5): level merges its files in a thread of its own, so reads and writes go on. One at a time;
 * who asks meanwhile gets the answer of the one under way. The merge writes new files before it removes the old ones, so it is
 * rejected while the disk is almost full.
 */

import type { Logger } from "../../../base/ports.ts";
import type { AdminHandlers } from "../../state/admin.ts";
import { KvError } from "../../state/errors.ts";
import type { Store } from "../../state/store.ts";
import { DefragmentResponse } from "../../state/wire/admin-messages.ts";
import { isNoSpace } from "../../storage/no-space.ts";
import type { StorageSlot } from "../disk/storage-slot.ts";
import type { WatchPump } from "../kv/watch-pump.ts";

export interface DefragmentModules {
  readonly compactFiles: () => Promise<void>;
  /** The disk is almost full: refused with `kv.no-space`. */
  readonly diskIsLow?: () => boolean;
  readonly logger: Logger;
}

export function defragmentHandler(modules: DefragmentModules): Pick<AdminHandlers, "Defragment"> {
  let running: Promise<void> | null = null;
  const run = async (): Promise<void> => {
    try {
      await modules.compactFiles();
      modules.logger.info({}, "finished defragmenting");
    } catch (cause) {
      throw isNoSpace(cause) ? new KvError("kv.no-space", undefined, { cause }) : cause;
    } finally {
      running = null;
    }
  };
  return {
    Defragment: async () => {
      if (running === null && modules.diskIsLow?.()) throw new KvError("kv.no-space");
      running ??= run();
      await running;
      return DefragmentResponse.create();
    },
  };
}

/** Defragment: what compaction has freed, and is about to, goes back to the file system. */
export async function reclaimSpace(store: Store, pump: WatchPump, storage: StorageSlot): Promise<void> {
  await pump.until(() => store.compactionFinished >= store.compactRevision);
  await storage.current.compactFiles();
  store.reclaimed();
}
