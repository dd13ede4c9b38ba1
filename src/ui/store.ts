/** The store, through etcd's JSON gateway. Keys and values are byte strings (model/keys.ts), and 64-bit numbers are text. */
import { ApiError, json, records } from "./api.ts";
import { type Entry, entryOf, isSecret, prefixEnd, secretPrefix } from "./model/keys.ts";

export interface KeyValue {
  readonly key: string;
  readonly value: string;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: string | null;
}

type WireKeyValue = Partial<Record<"key" | "value" | "mod_revision" | "version" | "lease", string>>;

function decode({ key = "", value = "", mod_revision, version, lease }: WireKeyValue): KeyValue {
  return {
    key: atob(key),
    value: atob(value),
    modRevision: Number(mod_revision),
    version: Number(version),
    lease: lease ?? null,
  };
}

function interval(prefix: string, from = prefix): { key: string; range_end: string } {
  return { key: btoa(from || "\0"), range_end: btoa(prefixEnd(prefix)) };
}

/** Serializable, so that the keys stay readable without a leader. */
async function range(request: object, signal: AbortSignal): Promise<{ kvs: WireKeyValue[]; more: boolean }> {
  const { kvs = [], more = false } = await json<{ kvs?: WireKeyValue[]; more?: boolean }>("/v3/kv/range", {
    body: { ...request, serializable: true },
    signal,
  });
  return { kvs, more };
}

/** Up to `limit` keys with the prefix, starting at `from`. */
export async function listKeys(
  prefix: string,
  from: string,
  limit: number,
  signal: AbortSignal,
): Promise<{ keys: string[]; more: boolean }> {
  const { kvs, more } = await range({ ...interval(prefix, from), keys_only: true, limit }, signal);
  return { keys: kvs.map(({ key }) => atob(key!)), more };
}

/** Up to `limit` keys and folders directly in a folder, from `from`. It skips over the contents of each folder. `next` continues the list. */
export async function listFolder(
  prefix: string,
  from: string,
  limit: number,
  signal: AbortSignal,
): Promise<{ entries: Entry[]; next: string | null }> {
  const entries: Entry[] = [];
  for (let next = from; ; ) {
    const { keys, more } = await listKeys(prefix, next, limit + 1, signal);
    for (const key of keys) {
      if (key < next) continue;
      if (entries.length === limit) return { entries, next };
      const entry = entryOf(prefix, key);
      entries.push(entry);
      next = entry.isFolder ? prefixEnd(entry.key) : `${key}\0`;
    }
    if (!more) return { entries, next: null };
  }
}

/** The key as of a revision; 0 is now. Never fetches a secret's value. */
export async function getKey(key: string, revision: number, signal: AbortSignal): Promise<KeyValue | null> {
  const [found] = (await range({ key: btoa(key), revision, keys_only: isSecret(key) }, signal)).kvs;
  return found ? decode(found) : null;
}

/** `latest` and the versions before it, newest first, as far as compaction has left them. */
export async function historyOf(latest: KeyValue, limit: number, signal: AbortSignal): Promise<KeyValue[]> {
  const versions = [latest];
  while (versions.length < limit && versions.at(-1)!.version > 1) {
    const previous = await getKey(latest.key, versions.at(-1)!.modRevision - 1, signal).catch((error) => {
      if (error instanceof ApiError && error.message.includes("compacted")) return null;
      throw error;
    });
    if (previous === null) break;
    versions.push(previous);
  }
  return versions;
}

/** Writes `value`, or deletes the key if it is null, unless the key has changed since `seen` was read. */
export async function changeKey(key: string, seen: KeyValue | null, value: string | null): Promise<void> {
  if (isSecret(key))
    throw new ApiError(`Keys below ${secretPrefix} belong to the cluster. Choose another name.`, 400);
  const target = { key: btoa(key) };
  const operation =
    value === null
      ? { request_delete_range: target }
      : { request_put: { ...target, value: btoa(value), ignore_lease: Boolean(seen?.lease) } };
  const compare = [{ ...target, target: "MOD", result: "EQUAL", mod_revision: seen?.modRevision ?? 0 }];
  const { succeeded } = await json<{ succeeded?: boolean }>("/v3/kv/txn", {
    body: { compare, success: [operation] },
  });
  if (!succeeded)
    throw new ApiError(
      seen
        ? "Another client changed this key in the meantime. Nothing was written. Cancel to see its change."
        : "This key already exists.",
      409,
    );
}

export async function leaseOf(
  id: string,
  signal: AbortSignal,
): Promise<{ endsAt: number; grantedMs: number }> {
  const { TTL = 0, grantedTTL = 0 } = await json<{ TTL?: string; grantedTTL?: string }>(
    "/v3/lease/timetolive",
    { body: { ID: id }, signal },
  );
  return { endsAt: Date.now() + 1000 * Number(TTL), grantedMs: 1000 * Number(grantedTTL) };
}

export interface Change {
  readonly key: string;
  readonly revision: number;
  readonly kind: "created" | "changed" | "deleted";
}

interface WatchMessage {
  readonly result?: {
    header?: { revision?: string };
    watch_id?: string;
    created?: boolean;
    events?: { type?: string; kv: WireKeyValue }[];
    canceled?: boolean;
    cancel_reason?: string;
    compact_revision?: string;
  };
  readonly error?: { message: string };
}

/** Follows the changes below some prefixes. Each connection continues where the previous one ended. */
export class KeyWatch {
  /** For each interval, the next revision. Undefined stands for the time of the connection. */
  readonly #watched: { readonly interval: object; next: number | undefined }[];

  constructor(prefixes: readonly string[], afterRevision: number) {
    // Events carry values, so the secrets are left out.
    const allButSecrets = [
      { ...interval(""), range_end: btoa(secretPrefix) },
      interval("", prefixEnd(secretPrefix)),
    ];
    this.#watched = prefixes
      .flatMap((prefix) => (prefix === "" ? allButSecrets : [interval(prefix)]))
      .map((each) => ({ interval: each, next: afterRevision + 1 }));
  }

  /** Gives up the changes until the next connection. */
  skipToPresent(): void {
    for (const each of this.#watched) each.next = undefined;
  }

  /** Yields the changes in the groups in which they arrive, or `compacted` as its last value if the store no longer has them. */
  async *connect(signal: AbortSignal): AsyncGenerator<Change[] | "compacted"> {
    const body = this.#watched
      .map(({ interval, next }) => JSON.stringify({ create_request: { ...interval, start_revision: next } }))
      .join("\n");
    for await (const messages of records<WatchMessage>("/v3/watch", { body, signal })) {
      const changes: Change[] = [];
      for (const { result = {}, error } of messages) {
        if (Number(result.compact_revision) > 0) return yield "compacted";
        if (error || result.canceled)
          throw new ApiError(error?.message ?? result.cancel_reason ?? "The watch was cancelled.", 503);
        changes.push(...(result.events ?? []).map(changeOf));
      }
      // Only now, because a failure above discards the group.
      for (const { result = {} } of messages) {
        const watched = this.#watched[Number(result.watch_id ?? 0)]!;
        const last = result.events?.at(-1);
        if (last) watched.next = Number(last.kv.mod_revision) + 1;
        else if (result.created) watched.next ??= Number(result.header?.revision) + 1;
      }
      yield changes;
    }
  }
}

function changeOf({ type, kv }: { type?: string; kv: WireKeyValue }): Change {
  const change = { key: atob(kv.key!), revision: Number(kv.mod_revision) };
  if (type === "DELETE") return { ...change, kind: "deleted" };
  return { ...change, kind: kv.version === "1" ? "created" : "changed" };
}
