/** Reads and writes the records of images through this agent's copy of the registry. */
import { utf8 } from "../../../../base/bytes.ts";
import type { Clock } from "../../../../base/ports.ts";
import { assertKnownFormat, type RecordKey, recordIn } from "../../../../cluster/records/core/record.ts";
import { type RecordWriter, updateRecords, writerTo } from "../../../../cluster/records/update.ts";
import type { KvClient } from "../../../../store/state/kv.ts";
import type { Registry } from "../../../../units/core/registry.ts";
import type { RegistryView } from "../../../../units/shell/registry-view.ts";
import { Catalog } from "../../../rollout/controller/core/catalog.ts";
import { storeKey } from "../../../rollout/controller/core/records.ts";

/** Methods reject with KvError. */
export class ImageRecords {
  readonly #kv: KvClient;
  readonly #view: RegistryView;
  readonly catalog: Catalog;
  readonly #writer: RecordWriter;

  constructor({
    kv,
    view,
    clock,
  }: { readonly clock: Clock; readonly kv: KvClient; readonly view: RegistryView }) {
    this.#kv = kv;
    this.#view = view;
    this.catalog = new Catalog(view.registry);
    view.onChange((delta) => this.catalog.update(delta));
    this.#writer = {
      ...writerTo(kv, clock),
      async commit({ transaction }) {
        const { succeeded, header } = await kv.txn(transaction);
        if (succeeded) await view.reached(header!.revision);
        return succeeded;
      },
    };
  }

  onChange(listener: () => void): void {
    this.#view.onChange(listener);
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
  update<Value>(
    key: RecordKey<Value>,
    value: () => Promise<NoInfer<Value>> | NoInfer<Value> | null,
  ): Promise<void> {
    return updateRecords(this.#writer, async (write) => {
      await this.sync();
      const record = recordIn(this.registry.records, key);
      assertKnownFormat(record);
      const next = await value();
      if (next !== null || record.revision > 0) write.set(record, next);
    });
  }
}
