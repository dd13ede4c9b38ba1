/** The key with which a primary identifies itself to its standby. The store has only its hash. */
import { hash, randomBytes } from "node:crypto";

export function newKey(): string {
  return randomBytes(32).toString("hex");
}

export function hashOfKey(key: string): string {
  return hash("sha256", key);
}
