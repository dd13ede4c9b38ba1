/**
 * The state database in use, behind one name: a received snapshot replaces the database, everybody else keeps the slot.
 */
import type { Index } from "../../../base/ids.ts";
import type { StoreRecords, StoreWrite } from "../../state/storage.ts";
import type { StateStorage } from "../replication/state-machine.ts";
import type { StateDatabase } from "../server-parts.ts";

export class StorageSlot implements StoreRecords, StateStorage {
  /** The code that replaces it must close the old one. */
  current: StateDatabase;

  constructor(first: StateDatabase) {
    this.current = first;
  }

  get pendingBytes(): number {
    return this.current.pendingBytes;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return this.current.get(key);
  }

  peek(key: Uint8Array): Uint8Array | undefined {
    return this.current.peek ? this.current.peek(key) : this.current.get(key);
  }

  write(batch: readonly StoreWrite[], appliedIndex: Index): void {
    this.current.write(batch, appliedIndex);
  }
}
