/** The store and the registry's watch in one, without the encoding and the history that would take most of a sequence's time. */
import assert from "node:assert/strict";
import { utf8 } from "../../../src/base/bytes.ts";
import { Registry, type RegistryChange, type RegistryDelta } from "../../../src/units/core/registry.ts";

export class Store {
  readonly registry = new Registry();
  readonly #pairs = new Map<string, RegistryChange>();
  readonly #changed: (delta: RegistryDelta) => void;

  constructor(changed: (delta: RegistryDelta) => void) {
    this.#changed = changed;
    this.registry.apply([], 1);
  }

  /** Starts from the keys of another store, with their revisions. */
  load(pairs: readonly RegistryChange[], revision: number): void {
    for (const pair of pairs) this.#pairs.set(pair.key, pair);
    this.registry.apply(pairs, revision);
  }

  /** A registry that receives no further changes. */
  snapshot(): Registry {
    const registry = new Registry();
    registry.apply([...this.#pairs.values()], this.registry.revision);
    return registry;
  }

  async reached(): Promise<void> {}

  /** It keeps no history. */
  async compact(): Promise<void> {}

  /** The engine only asks whether the store is in use. */
  async range() {
    return { kvs: [{}] };
  }

  async txn({ compare = [], success = [] }) {
    // Other writers decide on the same revision meanwhile.
    await null;
    const succeeded = compare.every((each) => this.#holds(each));
    const revision = this.registry.revision + 1;
    const changes = succeeded ? this.#changesOf(success, revision) : [];
    assert.equal(
      new Set(changes.map(({ key }) => key)).size,
      changes.length,
      "duplicate key in a transaction",
    );
    for (const change of changes) {
      if (change.value === null) this.#pairs.delete(change.key);
      else this.#pairs.set(change.key, change);
    }
    if (changes.length > 0) this.#changed(this.registry.apply(changes, revision));
    return { succeeded, header: { revision: this.registry.revision } };
  }

  #holds({ key, value, mod_revision, create_revision, result, range_end }): boolean {
    if (create_revision === 0 && result === 1) return this.#pairs.has(utf8.decode(key));
    if (range_end && result === 2) {
      const [from, to] = [utf8.decode(key), utf8.decode(range_end)];
      return this.#pairs
        .values()
        .every((pair) => pair.key < from || pair.key >= to || pair.revision < mod_revision);
    }
    assert(
      !range_end && (value ?? mod_revision) !== undefined,
      `unsupported comparison of ${utf8.decode(key)}`,
    );
    const pair = this.#pairs.get(utf8.decode(key));
    return value ? pair?.value === utf8.decode(value) : (pair?.revision ?? 0) === mod_revision;
  }

  #changesOf(operations, revision: number): RegistryChange[] {
    return operations.flatMap(({ request_put: put, request_delete_range: remove, request_txn: nested }) => {
      if (nested) return this.#changesOf(nested.success, revision);
      const key = utf8.decode((put ?? remove).key);
      return put || this.#pairs.has(key) ? { key, value: put ? utf8.decode(put.value) : null, revision } : [];
    });
  }
}
