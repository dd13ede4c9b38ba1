/** Where agents keep their own keys in the store. */

/** fleet's default; ends in a slash. */
export const registryPrefix = "/_coreos.com/fleet/";

/** Holds the digest of the token by which that machine's agent authenticates to the others (store/server/auth/store-pass.ts). */
export function agentTokenKey(machine: string): string {
  return `${registryPrefix}pass/${machine}`;
}
