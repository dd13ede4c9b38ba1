/**
 * The alert record in the store. Every change compares its revision, so two leaders cannot both announce a problem. The leadership is not
 * compared: a deposed leader still records a delivery, which its successor would otherwise repeat.
 */
import type { Clock } from "../../../../base/ports.ts";
import { SerialQueue } from "../../../../base/serial-queue.ts";
import type { RecordWrite } from "../../../../cluster/records/core/record.ts";
import { readRecord, updateRecords, writerTo } from "../../../../cluster/records/update.ts";
import { type KvClient, KvError } from "../../../../store/state/kv.ts";
import { type AlertState, alertsKey, emptyState, stateOf } from "../core/state.ts";

/** Methods reject with KvError or ServiceError. */
export class AlertStore {
  readonly #kv: KvClient;
  #state = emptyState;
  #revision = 0;
  /** `#state` has changes that a full store rejected. */
  #isUnsaved = false;
  readonly #clock: Clock;
  readonly #queue = new SerialQueue();

  constructor(kv: KvClient, clock: Clock) {
    this.#kv = kv;
    this.#clock = clock;
  }

  /** As it was last read or written. */
  get state(): AlertState {
    return this.#state;
  }

  /** A linearizable read, so it fails without a quorum. */
  async refresh(): Promise<AlertState> {
    await this.update((state) => state, { survivesFullStore: true });
    return this.#state;
  }

  /**
   * `change` runs again if another write came first. With `survivesFullStore`, a change that the store has no space for is kept in memory
   * and saved later, because that alarm must be announced too.
   */
  update(
    change: (state: AlertState, write: RecordWrite) => AlertState,
    { survivesFullStore = false } = {},
  ): Promise<void> {
    let next: AlertState;
    const commit = (write: RecordWrite): Promise<boolean> => this.#commit(write, next, survivesFullStore);
    return this.#queue.run(() =>
      updateRecords({ ...writerTo(this.#kv, this.#clock), commit }, async (write) => {
        const record = await readRecord(this.#kv, alertsKey);
        if (record.revision !== this.#revision)
          [this.#state, this.#revision, this.#isUnsaved] = [stateOf(record), record.revision, false];
        next = change(this.#state, write);
        if (next !== this.#state || this.#isUnsaved) write.set(record, next);
      }),
    );
  }

  async #commit(write: RecordWrite, state: AlertState, survivesFullStore: boolean): Promise<boolean> {
    try {
      const { succeeded, header } = await this.#kv.txn(write.transaction);
      if (succeeded) [this.#state, this.#revision, this.#isUnsaved] = [state, header!.revision, false];
      return succeeded;
    } catch (error) {
      if (!(survivesFullStore && error instanceof KvError && error.code === "kv.no-space")) throw error;
      [this.#state, this.#isUnsaved] = [state, true];
      return true;
    }
  }
}
