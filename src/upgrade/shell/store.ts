/** Reads and writes the record of the upgrade. */
import { utf8 } from "../../base/bytes.ts";
import { hex } from "../../base/ids.ts";
import type { Server } from "../../server/server-types.ts";
import { CompareResult, CompareTarget } from "../../store/wire/messages.ts";
import { type Upgrade, upgradeKey } from "../core/records.ts";

export interface Stored {
  readonly upgrade: Upgrade | null;
  readonly revision: number;
}

type Store = Pick<Server, "kv" | "identity">;

const key = utf8.encode(upgradeKey);

export async function readUpgrade(
  { kv, identity }: Store,
  consistency: "local" | "linearizable",
): Promise<Stored> {
  const [pair] = (await kv.range({ key, serializable: consistency === "local" })).kvs;
  const found = pair && parse(pair.value);
  const isOurs = found?.format === 1 && found.storeId === hex(identity.clusterId);
  return { upgrade: isOurs ? found : null, revision: pair?.mod_revision ?? 0 };
}

/** False if the record has changed since `revision`. */
export async function writeUpgrade({ kv }: Store, upgrade: Upgrade, revision: number): Promise<boolean> {
  const { succeeded } = await kv.txn({
    compare: [{ key, target: CompareTarget.MOD, result: CompareResult.EQUAL, mod_revision: revision }],
    success: [{ request_put: { key, value: utf8.encode(JSON.stringify(upgrade)) } }],
  });
  return succeeded;
}

function parse(value: Uint8Array): Upgrade | null {
  try {
    return JSON.parse(utf8.decode(value));
  } catch {
    return null;
  }
}
