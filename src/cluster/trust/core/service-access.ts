/** The keys, leases and limits of a service with StoreAccess=. See docs/reference/store-access.md. */
import { toLatin1, utf8 } from "../../../base/bytes.ts";
import { crc32c } from "../../../base/crc32c.ts";
import type { KeyValue, KvClient } from "../../../store/state/kv.ts";

type Put = Parameters<KvClient["put"]>[0];
type Txn = Parameters<KvClient["txn"]>[0];

export const serviceLimits = {
  keys: 1000,
  bytes: 2 ** 20,
  leases: 1000,
  leaseSeconds: 86_400,
  /** Bytes on each server. Overwritten values take space until the history is compacted. */
  writes: { max: 4 * 2 ** 20, perSecond: 16 * 2 ** 10 },
  /** What a put or a lease costs in addition to its key and value. */
  writeOverheadBytes: 256,
} as const;

export function servicePrefixOf(service: string): string {
  return `/_argosy/store/${service}/`;
}

/** The store records no owner of a lease, and lets any user revoke one without keys. The upper half of the ID therefore names the service. */
export function leaseTagOf(service: string): bigint {
  return BigInt(crc32c(0, utf8.encode(service)) >>> 1 || 1);
}

/** Of both branches, and of nested transactions. */
export function putsOf({ success = [], failure = [] }: Txn): Put[] {
  return [...success, ...failure].flatMap(({ request_put, request_txn }) => [
    ...(request_put ? [request_put] : []),
    ...(request_txn ? putsOf(request_txn) : []),
  ]);
}

/** Concurrent writes can exceed a limit, so puts that add nothing always fit. */
export function costOfPuts(
  stored: readonly Pick<KeyValue, "key" | "value">[],
  puts: readonly Put[],
): { readonly fits: boolean; readonly bytes: number } {
  const before = new Map(stored.map(({ key, value }) => [toLatin1(key), key.length + value.length]));
  const after = new Map(before);
  let bytes = 0;
  for (const { key, value, ignore_value } of puts) {
    const name = key ? toLatin1(key) : "";
    const size = ignore_value ? (before.get(name) ?? 0) : name.length + (value?.length ?? 0);
    // A put that shrinks a value may be in the branch that does not run.
    after.set(name, Math.max(size, after.get(name) ?? 0));
    bytes += size;
  }
  const total = (sizes: Map<string, number>): number =>
    [...sizes.values()].reduce((sum, size) => sum + size, 0);
  const fits =
    after.size <= Math.max(serviceLimits.keys, before.size) &&
    total(after) <= Math.max(serviceLimits.bytes, total(before));
  return { fits, bytes };
}
