/** Encrypts the values of secrets (docs/internals/format-trust.md). */
import { hkdfSync } from "node:crypto";
import { openEnvelope, sealEnvelope } from "../../../../host/envelope.ts";

const format = 1;

/** `label` is authenticated, so a stored value cannot be moved to another name or version. */
export function encrypt(clusterKey: string, label: string, value: Uint8Array): Buffer {
  return Buffer.concat([Buffer.of(format), sealEnvelope(keyOf(clusterKey), value, label)]);
}

/** Null if the record is damaged, or was written with another key or label. */
export function decrypt(clusterKey: string, label: string, record: Uint8Array): Buffer | null {
  return record[0] === format ? openEnvelope(keyOf(clusterKey), record.subarray(1), label) : null;
}

function keyOf(clusterKey: string): Buffer {
  return Buffer.from(hkdfSync("sha256", clusterKey, "", "argosy secrets 1", 32));
}
