/**
 * One number for the whole replicated state, equal on all members that applied the same entries, however far each has come
 * with reclaiming space. For tests and simulation; etcd's HashKV (etcd.md 4.7) is a call of its own.
 */
import { encodeChange } from "../../src/store/state/mvcc/record.ts";
import type { Store } from "../../src/store/state/store.ts";
import type { Position } from "../../src/store/state/tables.ts";
import { Member } from "../../src/store/state/wire/messages.ts";

/** FNV-1a, 32 bit, continued from `hash`. */
function fnv(hash: number, bytes: Uint8Array): number {
  let value = hash;
  for (const byte of bytes) value = Math.imul(value ^ byte, 0x01000193);
  return value >>> 0;
}

/** Hash of keys and their readable history, v2's directories and index, leases with attachments, members, users and roles. */
export function hashStore(store: Store): number {
  const { keyspace, leases, members, auth, tree } = store;
  const { revision, compactRevision, eventIndex } = keyspace;
  let hash = fnv(0x811c9dc5, Buffer.from(`${revision} ${compactRevision} ${eventIndex}`));
  const kept: Position[] = [];
  keyspace.index.forEachKept(keyspace.compactRevision, (_name, main, sub) => {
    // An entry that is being applied in steps is in the index already.
    if (main <= keyspace.revision) kept.push({ main, sub });
  });
  kept.sort((left, right) => left.main - right.main || left.sub - right.sub);
  for (const { main, sub } of kept) {
    hash = fnv(hash, Buffer.from(`${main}.${sub}`));
    hash = fnv(hash, encodeChange(keyspace.read(main, sub), false));
  }
  for (const lease of [...leases.table.values()].sort((left, right) => (left.id < right.id ? -1 : 1))) {
    const keys = [...leases.table.keysOf(lease.id)].sort().join("\n");
    const { id, ttlSeconds, remainingMs, isOfNode, expiresMs } = lease;
    hash = fnv(
      hash,
      Buffer.from(`${id} ${ttlSeconds} ${remainingMs} ${isOfNode} ${expiresMs} ${keys}`, "latin1"),
    );
  }
  for (const [key, row] of tree.rows()) hash = fnv(fnv(hash, key), row);
  for (const member of members.list()) hash = fnv(hash, Member.encode(member));
  for (const bytes of auth.table.encoded()) hash = fnv(hash, bytes);
  return hash;
}
