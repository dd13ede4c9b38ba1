/**
 * The JSON records that subsystems keep in the store. A record without a `format` field has format 1. One with a later format is not
 * interpreted, overwritten or deleted, because only the release that wrote it knows what would be lost.
 */

import { jsonOrNull } from "../../../base/json.ts";
import type { Compare, Init, RequestOp } from "../../../store/state/kv.ts";
import { recordsPrefix, type StoredRecord } from "../../../units/core/registry.ts";
import { put, remove, unchanged } from "../../../units/core/registry-writes.ts";
import { ServiceError } from "./service-error.ts";

/** A key, with the type of the record under it. */
export type RecordKey<Value> = string & { readonly valueType?: Value };

export interface Versioned<Value> {
  /** The whole key in the store. */
  readonly key: string;
  /** 0 if the key is absent. */
  readonly revision: number;
  /** Undefined if the record is absent, is not JSON or has a later format. Its owner validates the fields. */
  readonly value: Value | undefined;
  readonly isNewer: boolean;
}

export function decodeRecord<Value>(
  key: RecordKey<Value>,
  stored: StoredRecord | undefined,
): Versioned<Value> {
  const json = stored && parseRecord(stored);
  const isNewer = hasLaterFormat(json);
  return {
    key,
    revision: stored?.revision ?? 0,
    value: isNewer ? undefined : (json as Value | undefined),
    isNewer,
  };
}

/** Every host reads thousands of records whenever one changes. A StoredRecord is immutable, so this cache changes no result. */
const decoded = new WeakMap<StoredRecord, Versioned<unknown>>();

/** Reads from an agent's copy of the registry. `key` has no prefix. */
export function recordIn<Value>(
  records: ReadonlyMap<string, StoredRecord>,
  key: RecordKey<Value>,
): Versioned<Value> {
  const stored = records.get(key);
  const record = (stored && decoded.get(stored)) ?? decodeRecord(recordsPrefix + key, stored);
  if (stored) decoded.set(stored, record);
  return record as Versioned<Value>;
}

export function parseRecord({ value }: StoredRecord): unknown {
  return jsonOrNull(value) ?? undefined;
}

function hasLaterFormat(json: unknown): boolean {
  const format = (json as { format?: unknown } | undefined)?.format;
  return typeof format === "number" && format > 1;
}

export function assertKnownFormat({ key, isNewer }: Versioned<unknown>): void {
  if (isNewer)
    throw new ServiceError(
      "services.conflict",
      `the record ${key} is from a later release; upgrade all servers`,
    );
}

/** A transaction that takes effect only if the records that it was decided on are unchanged. */
export class RecordWrite {
  protected readonly compare: Init<Compare>[] = [];
  protected readonly success: Init<RequestOp>[] = [];

  /** Null deletes the record. Throws ServiceError for a later format. */
  set<Value>(record: Versioned<Value>, value: NoInfer<Value> | null): this {
    return this.guard(record, [value === null ? remove(record.key) : put(record.key, JSON.stringify(value))]);
  }

  /** For keys that are not JSON records, or whose changes all go through `record`. */
  guard(record: Versioned<unknown>, operations: readonly Init<RequestOp>[]): this {
    assertKnownFormat(record);
    this.compare.push(unchanged(record.key, record.revision));
    this.success.push(...operations);
    return this;
  }

  /** For changes that hold whatever the keys have now. */
  add(operations: readonly Init<RequestOp>[]): this {
    this.success.push(...operations);
    return this;
  }

  get isEmpty(): boolean {
    return this.success.length === 0;
  }

  get transaction(): { readonly compare: Init<Compare>[]; readonly success: Init<RequestOp>[] } {
    return { compare: this.compare, success: this.success };
  }
}
