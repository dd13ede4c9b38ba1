/** The alert record in the store. Every change compares its revision, so two leaders cannot both announce a problem. */
import { utf8 } from "../../../base/bytes.ts";
import { type KvClient, KvError } from "../../../store/kv.ts";
import { put, unchanged } from "../../../units/core/registry-writes.ts";
import { ServiceError } from "../../spec/errors.ts";
import { type AlertState, alertsKey, emptyState, parseState } from "../core/state.ts";

const attemptsMax = 10;

/** Methods reject with KvError or ServiceError. */
export class AlertStore {
  readonly #kv: KvClient;
  #state = emptyState;
  #revision = 0;
  /** `#state` has changes that a full store rejected. */
  #isUnsaved = false;
  #queue: Promise<unknown> = Promise.resolve();

  constructor(kv: KvClient) {
    this.#kv = kv;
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
  update(change: (state: AlertState) => AlertState, { survivesFullStore = false } = {}): Promise<void> {
    const done = this.#queue.then(async () => {
      for (let attempt = 0; attempt < attemptsMax; attempt++) {
        await this.#read();
        const next = change(this.#state);
        if ((next === this.#state && !this.#isUnsaved) || (await this.#write(next, survivesFullStore)))
          return;
      }
      throw new ServiceError("services.busy", "too many concurrent changes to alerts; try again");
    });
    this.#queue = done.catch(() => {});
    return done;
  }

  async #read(): Promise<void> {
    const [stored] = (await this.#kv.range({ key: utf8.encode(alertsKey) })).kvs;
    if ((stored?.mod_revision ?? 0) === this.#revision) return;
    this.#state = stored ? parseState(utf8.decode(stored.value)) : emptyState;
    [this.#revision, this.#isUnsaved] = [stored?.mod_revision ?? 0, false];
  }

  async #write(state: AlertState, survivesFullStore: boolean): Promise<boolean> {
    try {
      const { succeeded, header } = await this.#kv.txn({
        compare: [unchanged(alertsKey, this.#revision)],
        success: [put(alertsKey, JSON.stringify(state))],
      });
      if (succeeded) [this.#state, this.#revision, this.#isUnsaved] = [state, header!.revision, false];
      return succeeded;
    } catch (error) {
      if (!(survivesFullStore && error instanceof KvError && error.code === "kv.no-space")) throw error;
      [this.#state, this.#isUnsaved] = [state, true];
      return true;
    }
  }
}
