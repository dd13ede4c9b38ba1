/**
 * A host's decision to hold the ingress address. Only a linearizable read starts a claim, and silence never ends one.
 *
 *     none ── a read names this host ─► held ── a read names another ─► handing over ── timeout ─► none
 *                                        └── the address is unset, or a later claim is announced ──► none
 */
import type { AddressRecord } from "../../../../spec/model/ingress.ts";

export interface Claim {
  readonly address: string;
  /** The revision of the record that named this host. 0 for an address that the previous agent left. */
  readonly term: number;
  /** Set during a handover, in which the host still accepts traffic but announces nothing. */
  readonly endsAt?: number;
}

export type ClaimEvent =
  | {
      readonly type: "read";
      readonly record: AddressRecord;
      readonly revision: number;
      readonly machine: string;
      /** False while the proxy is starting, or the host is unfit. */
      readonly mayStart: boolean;
      readonly now: number;
    }
  | { readonly type: "announced"; readonly term: number; readonly winsTie: boolean }
  | { readonly type: "time"; readonly now: number };

/** A cloud passes on no announcement, and sends traffic to the former holder until the address command has run. */
export const handoverMs = 10_000;

export function nextClaim(claim: Claim | null, event: ClaimEvent): Claim | null {
  switch (event.type) {
    case "read": {
      const { settings, holder } = event.record;
      const { address } = settings;
      const kept = claim?.address === address ? claim : null;
      if (holder?.id !== event.machine) return kept && { endsAt: event.now + handoverMs, ...kept };
      return address && (kept || event.mayStart) ? { address, term: event.revision } : null;
    }
    case "announced":
      return claim && (event.term === claim.term ? event.winsTie : event.term > claim.term) ? null : claim;
    case "time":
      return claim?.endsAt !== undefined && event.now >= claim.endsAt ? null : claim;
  }
}

/** `namedAt` is the revision at which this host's copy of the registry, which may be stale, names it as the holder. */
export function needsRead(claim: Claim | null, namedAt: number | null): boolean {
  return (claim && claim.endsAt === undefined ? claim.term : null) !== namedAt;
}
