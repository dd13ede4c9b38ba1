/** Decides whether the cluster key may be rotated. */
import { TrustError } from "./errors.ts";
import type { TrustState } from "./records.ts";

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
