/** What the leader cleans up in the records as time passes. */
import { certificateLifetimeMs } from "./identity.ts";
import type { CredentialRecord, HostRecord, TokenRecord, TrustState } from "./records.ts";

const dayMs = 86_400_000;
/** A joining server that is a member but cannot be reached for this long is removed. */
export const stalledJoinMs = 60_000;

export type Chore =
  | { readonly type: "remove-host"; readonly host: HostRecord; readonly reason: string }
  | { readonly type: "delete"; readonly kind: "tokens" | "revoked"; readonly key: string }
  | { readonly type: "retire-ca" }
  | { readonly type: "rotate-recovery-key" }
  | { readonly type: "rotate-ca" };

export interface HousekeepingFacts {
  readonly now: number;
  /** Of the trusted CAs, the current one first. */
  readonly pins: readonly string[];
  /** For each joining server that is already a member, by host ID: how long it has been unreachable. */
  readonly unreachableMs: ReadonlyMap<string, number>;
}

export function choresOf(state: TrustState, { now, pins, unreachableMs }: HousekeepingFacts): Chore[] {
  const chores: Chore[] = [];
  for (const host of state.hosts) {
    if (!host.joining) continue;
    if ((unreachableMs.get(host.id) ?? 0) >= stalledJoinMs)
      chores.push({ type: "remove-host", host, reason: "it became unreachable while joining" });
    else if (now > host.joining.since + dayMs && !unreachableMs.has(host.id))
      chores.push({ type: "remove-host", host, reason: "its agent did not start within a day of joining" });
  }
  // An expired token is kept for a day, so that the error can say that it expired.
  for (const { id, expires } of state.tokens)
    if (now > expires + dayMs) chores.push({ type: "delete", kind: "tokens", key: id });
  for (const { id, at } of state.revoked)
    if (now > at + certificateLifetimeMs + dayMs) chores.push({ type: "delete", kind: "revoked", key: id });
  if (state.authority.previous && usersOfOldCa(state, pins, now).length === 0)
    chores.push({ type: "retire-ca" });
  // In this order, the new CA's key is never encrypted with a key that the demoted server has known.
  const { isKeyExposed, isCaExposed, previous, previousKey } = state.authority;
  if (isKeyExposed && !previousKey) chores.push({ type: "rotate-recovery-key" });
  if (isCaExposed && !isKeyExposed && !previous) chores.push({ type: "rotate-ca" });
  return chores;
}

/** When the last certificate of the credentials that the CA with this pin signed expires; 0 if there is none. */
export function lastExpiry({ issuer, expires, earlier }: CredentialRecord, pin: string): number {
  return Math.max(issuer === pin ? expires : 0, earlier?.[pin] ?? 0);
}

/** What would stop working if only the current CA were trusted. */
export function usersOfOldCa(
  { hosts, credentials, tokens }: TrustState,
  [current, previous = ""]: readonly string[],
  now: number,
): string[] {
  const isOld = ({ issuer, expires, used }: TokenRecord): boolean =>
    issuer === previous && now < expires && !used;
  return [
    ...hosts.filter(({ issuer }) => issuer !== current).map(({ name }) => `host ${name}`),
    ...credentials
      .filter((each) => now < lastExpiry(each, previous))
      .map(({ name }) => `credentials ${name}`),
    ...tokens.filter(isOld).map(({ id }) => `token ${id}`),
  ];
}
