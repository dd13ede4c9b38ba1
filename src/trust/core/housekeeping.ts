/** What the leader cleans up in the records as time passes. */
import { certificateLifetimeMs } from "./identity.ts";
import type { HostRecord, TrustState } from "./records.ts";

const dayMs = 86_400_000;
/** A joining server that is a member but cannot be reached for this long is removed. */
export const stalledJoinMs = 60_000;

export type Chore =
  | { readonly type: "remove-host"; readonly host: HostRecord; readonly reason: string }
  | { readonly type: "delete"; readonly kind: "tokens" | "revoked"; readonly key: string }
  | { readonly type: "retire-ca" };

export interface HousekeepingFacts {
  readonly now: number;
  /** Pin of the current CA. */
  readonly issuer: string;
  /** For each joining server that is already a member, by host ID: how long it has been unreachable. */
  readonly unreachableMs: ReadonlyMap<string, number>;
}

export function choresOf(state: TrustState, { now, issuer, unreachableMs }: HousekeepingFacts): Chore[] {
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
  if (state.authority.previous && usersOfOldCa(state, issuer, now).length === 0)
    chores.push({ type: "retire-ca" });
  return chores;
}

/** What would stop working if only the CA with the pin `issuer` were trusted. */
export function usersOfOldCa(
  { hosts, credentials, tokens }: TrustState,
  issuer: string,
  now: number,
): string[] {
  const isOld = (record: { issuer: string; expires?: number }): boolean =>
    record.issuer !== issuer && now < (record.expires ?? Number.POSITIVE_INFINITY);
  return [
    ...hosts.filter(isOld).map(({ name }) => `host ${name}`),
    ...credentials.filter(isOld).map(({ name }) => `credentials ${name}`),
    ...tokens.filter((token) => isOld(token) && !token.used).map(({ id }) => `token ${id}`),
  ];
}
