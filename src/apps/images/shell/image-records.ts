/** Reads and writes the records of images through this agent's copy of the registry. */
import { setTimeout as sleep } from "node:timers/promises";
import { utf8 } from "../../../base/bytes.ts";
import type { KvClient } from "../../../store/kv.ts";
import type { Registry } from "../../../units/core/registry.ts";
import { put, remove, unchanged } from "../../../units/core/registry-writes.ts";
import type { RegistryView } from "../../../units/shell/registry-view.ts";
import { Catalog } from "../../services/core/catalog.ts";
import { storeKey } from "../../services/core/records.ts";
import { ServiceError } from "../../spec/errors.ts";

const attemptsMax = 20;
const retryMs = 50;

/** Methods reject with KvError. */
export class ImageRecords {
  readonly #kv: KvClient;
  readonly #view: RegistryView;
  readonly catalog: Catalog;
  readonly #waiters = new Set<() => void>();

  constructor({ kv, view }: { readonly kv: KvClient; readonly view: RegistryView }) {
    this.#kv = kv;
    this.#view = view;
    this.catalog = new Catalog(view.registry);
    view.onChange((delta) => {
      this.catalog.update(delta);
      for (const wake of this.#waiters) wake();
    });
  }

  /** Resolves when the registry is past `revision`, or after `ms`. Does not keep the process alive. */
  changedSince(revision: number, ms: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        clearTimeout(timer);
        this.#waiters.delete(wake);
        resolve();
      };
      const timer = setTimeout(wake, this.registry.revision === revision ? Math.max(0, ms) : 0).unref();
      this.#waiters.add(wake);
    });
  }

  get registry(): Registry {
    return this.#view.registry;
  }

  reached(revision: number): Promise<void> {
    return this.#view.reached(revision);
  }

  /** Waits until the copy has every record that was written before this call. A stale copy must never cause a deletion. */
  async sync(): Promise<void> {
    const range = { key: utf8.encode(storeKey("")), range_end: utf8.encode(storeKey("\x7f")) };
    const newest = { sort_order: 2 /* DESCEND */, sort_target: 3 /* MOD */, limit: 1, keys_only: true };
    const { kvs } = await this.#kv.range({ ...range, ...newest });
    await this.#view.reached(kvs[0]?.mod_revision ?? 1);
  }

  /** `value` runs again if another server wrote the record first. Null deletes it. */
  async update(key: string, value: () => Promise<object | null> | object | null): Promise<void> {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      await this.sync();
      const revision = this.registry.records.get(key)?.revision ?? 0;
      const next = await value();
      const { succeeded, header } = await this.#kv.txn({
        compare: [unchanged(storeKey(key), revision)],
        success: [next ? put(storeKey(key), JSON.stringify(next)) : remove(storeKey(key))],
      });
      if (succeeded) return next || revision > 0 ? this.#view.reached(header!.revision) : undefined;
      await sleep(retryMs);
    }
    throw new ServiceError("services.busy", "too many concurrent changes; try again");
  }
}
