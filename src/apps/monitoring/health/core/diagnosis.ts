/**
 * Names the faulty hosts, from what all hosts have measured.
 *
 * 1. A host is faulty if one of its disks is. If only some services use that disk, a broken link counts first.
 * 2. A link is broken if two hosts say so. One host's word is never enough to evict another.
 * 3. Each broken link needs a faulty end: the one with more failing links, then one that is already faulty, then the one that costs less.
 */
import type { DiskFault, DiskReport, HostChecks, LinkFault } from "../../../../units/core/host-checks.ts";
import { mostFrequent } from "./links.ts";

export interface HostEvidence {
  readonly id: string;
  readonly name: string;
  readonly address: string;
  readonly isServer: boolean;
  readonly isLeader: boolean;
  /** Absent if the host is silent, or runs no checks. */
  readonly checks: HostChecks | undefined;
  readonly wasFaulty: boolean;
}

export type Fault =
  | (Omit<DiskReport, "fault"> & { readonly kind: DiskFault; readonly peers?: never })
  | { readonly kind: LinkFault; readonly peers: readonly HostEvidence[]; readonly services?: never };

/** What `from` says about its link to `to`. */
interface Complaint {
  readonly from: HostEvidence;
  readonly to: HostEvidence;
  readonly fault: LinkFault;
}

/** By machine ID. `costOf` is the cost of evicting a host. */
export function diagnose(hosts: readonly HostEvidence[], costOf: (id: string) => number): Map<string, Fault> {
  const disks = hosts.flatMap(({ id, checks }): [string, Fault][] => {
    if (!checks?.disk) return [];
    const { fault: kind, ...disk } = checks.disk;
    return [[id, { kind, ...disk }]];
  });
  const faults = new Map(disks.filter(([, { services }]) => !services));
  const all = complaintsOf(hosts);
  const confirmed = new Set(all.filter((complaint) => isConfirmed(complaint, all, hosts)));
  for (;;) {
    const open = all.filter(({ from, to }) => !faults.has(from.id) && !faults.has(to.id));
    const suspects = new Set(
      open.filter((each) => confirmed.has(each)).flatMap((each) => endsOf(each, hosts)),
    );
    // A host with a faulty disk still measures its links correctly.
    const counted = all.filter(({ from, to }) => !faults.get(from.id)?.peers && !faults.get(to.id)?.peers);
    const ranked = [...suspects].map((host) => ({ host, fault: linkFaultOf(host, counted, confirmed) }));
    const [worst] = ranked.sort(
      (a, b) =>
        b.fault.peers.length - a.fault.peers.length ||
        Number(b.host.wasFaulty) - Number(a.host.wasFaulty) ||
        costOf(a.host.id) - costOf(b.host.id) ||
        (a.host.name < b.host.name ? 1 : -1),
    );
    if (!worst) return new Map([...disks, ...faults]);
    faults.set(worst.host.id, worst.fault);
  }
}

function complaintsOf(hosts: readonly HostEvidence[]): Complaint[] {
  return hosts.flatMap((from) =>
    (from.checks?.links ?? []).flatMap(({ peer, fault }) => {
      const to = hosts.find(({ address }) => address === peer);
      return to && to !== from ? { from, to, fault } : [];
    }),
  );
}

/** Rule 2. The fault may keep `to` from reporting. A third host must then show that it is neither dead nor booting. */
function isConfirmed(
  { from, to, fault }: Complaint,
  all: readonly Complaint[],
  hosts: readonly HostEvidence[],
): boolean {
  if (to.checks) return to.checks.links.some(({ peer }) => peer === from.address);
  if (fault === "down") return from.isLeader && witnessesOf(to, hosts).length > 0;
  return (
    fault !== "blocked" &&
    all.some((other) => other.to === to && other.from !== from && other.fault === fault)
  );
}

function witnessesOf({ address }: HostEvidence, hosts: readonly HostEvidence[]): HostEvidence[] {
  return hosts.filter(({ checks }) => checks?.reached.includes(address));
}

/** Evicting the leader brings a silent host back only if another server reaches it. */
function endsOf({ from, to }: Complaint, hosts: readonly HostEvidence[]): HostEvidence[] {
  const mayBeEither = to.checks || (from.isLeader && witnessesOf(to, hosts).some(({ isServer }) => isServer));
  return mayBeEither ? [from, to] : [to];
}

/** A host's own complaints about working peers count against it before they are confirmed, so that the first peer to confirm is not blamed. */
function linkFaultOf(
  host: HostEvidence,
  open: readonly Complaint[],
  confirmed: ReadonlySet<Complaint>,
): Extract<Fault, { kind: LinkFault }> {
  const own = open.filter((each) =>
    confirmed.has(each) ? each.from === host || each.to === host : each.from === host && each.to.checks,
  );
  return {
    kind: mostFrequent(own.map(({ fault }) => fault)),
    peers: [...new Set(own.map(({ from, to }) => (from === host ? to : from)))],
  };
}
