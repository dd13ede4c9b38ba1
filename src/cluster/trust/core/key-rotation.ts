/** Decides whether the cluster key may be rotated, and what an admin has to know of the keys. */
import { TrustError } from "./errors.ts";
import type { AuthorityRecord, TrustState } from "./records.ts";

/** The encryption keys of all servers. Throws TrustError if a server could not learn the new key, or the last rotation is unfinished. */
export function recipientsOfNewKey({ authority, hosts }: TrustState): string[] {
  if (authority.previousKey !== undefined)
    throw new TrustError(
      "trust.conflict",
      "the last rotation of the recovery key is not finished; see agent ca status",
    );
  const servers = hosts.filter(({ role }) => role === "server");
  const lacking = servers.filter(({ encryptionKey }) => encryptionKey === undefined).map(({ name }) => name);
  if (lacking.length > 0)
    throw new TrustError(
      "trust.conflict",
      `cannot rotate the recovery key: these servers have not reported their encryption key: ${lacking.join(", ")}; start them, or remove them with agent machine remove NAME`,
    );
  return servers.map(({ encryptionKey }) => encryptionKey!);
}

/** Only a rotation by the leader leaves the key with no admin. */
export function hasUnsavedKey({ serverKeys, isKeyHandedOut }: AuthorityRecord): boolean {
  return serverKeys !== undefined && !isKeyHandedOut;
}

export function isExposed({ isKeyExposed, isCaExposed }: AuthorityRecord): boolean {
  return Boolean(isKeyExposed || isCaExposed);
}

const unsavedKey = {
  id: "recovery-key",
  problem: "the recovery key was replaced, and no new backup of the store can be restored without it",
  advice: "run agent recovery-key, and store its output beside the old key",
  command: "agent recovery-key",
};

const exposedKeys = {
  id: "exposed-keys",
  problem: "a demoted server has known a key that the cluster still trusts",
  advice: "replace the credentials and tokens that agent ca status lists, then run agent ca retire",
  command: "agent ca retire",
};

export function keyProblems(authority: AuthorityRecord): (typeof unsavedKey)[] {
  const trustsExposedKey = isExposed(authority) || authority.previous?.isExposed;
  return [...(hasUnsavedKey(authority) ? [unsavedKey] : []), ...(trustsExposedKey ? [exposedKeys] : [])];
}
