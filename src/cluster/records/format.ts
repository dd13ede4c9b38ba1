/** Reads the cluster's format where there is no copy of the registry. */
import { utf8 } from "../../base/bytes.ts";
import type { KvClient } from "../../store/state/kv.ts";
import { formatIn, registryKeys } from "../../units/core/registry.ts";

/** A linearizable read. Rejects with KvError. */
export async function readFormat(kv: Pick<KvClient, "range">): Promise<number> {
  const { kvs } = await kv.range({ key: utf8.encode(registryKeys.format()) });
  return formatIn(kvs[0] ? utf8.decode(kvs[0].value) : null);
}
