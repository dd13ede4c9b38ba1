/** What replicas reserve on each machine, and how evenly a service is spread. Part of the engine's placement model. */

import type { HeldReservation } from "./held-reservations.ts";
import type { Condition } from "./machine-table.ts";
import { type HostOffer, offers, type ReplicaNeeds } from "./replica.ts";

type Amounts = Record<"cpuMillis" | "memoryBytes", number>;

export interface Reserved extends Amounts {
  /** The part that replicas with a low priority have. */
  readonly low: Amounts;
  /** Holders of each exclusive resource, and replicas of each version with `perHost`. */
  readonly exclusive: Map<string, number>;
}

interface Host {
  readonly id: string;
  readonly condition: Condition;
  readonly metadata: Readonly<Record<string, string>> | null;
  readonly offer: HostOffer | null;
  readonly reserved: Reserved;
}

/** Every replica needs disk space, and a host that knows the cluster's format. */
const alwaysNeeded: readonly string[] = ["disk", "format"];

const missingFeature: Readonly<Record<string, string>> = {
  podman: "podman is not installed",
  overlay: "has no overlay network",
  systemd: "does not run systemd, which a program with a volume needs",
};

/** Set if the host has reported that it lacks something that the replica needs. */
export function featureObstacle(
  needs: ReplicaNeeds,
  offer: HostOffer | null | undefined,
): string | undefined {
  return offer?.missing?.find(
    ({ feature }) =>
      alwaysNeeded.includes(feature) || needs.features.includes(feature) || needs.uses.includes(feature),
  )?.reason;
}

/** Why a host could not run the replica even if it ran nothing else. */
export function offerObstacle(needs: ReplicaNeeds, offer: HostOffer | null | undefined): string | undefined {
  if (!offer) return "has not reported what it offers to replicas";
  const reported = featureObstacle(needs, offer);
  if (reported !== undefined) return reported;
  const missing = needs.features.find((feature) => !offers(offer, feature));
  if (missing !== undefined)
    return (
      missingFeature[missing] ??
      `does not ${/^(host|role|machine)|!=/.test(missing) ? "match" : "offer"} ${missing}`
    );
  return shortage(needs, offer.cpuMillis, offer.memoryBytes);
}

function shortage(needs: ReplicaNeeds, cpuMillis: number, memoryBytes: number): string | undefined {
  const mebibytes = (bytes: number): string => `${Math.floor(Math.max(0, bytes) / 2 ** 20)}M`;
  if (needs.cpuMillis > Math.max(0, cpuMillis))
    return `not enough CPU: needs ${needs.cpuMillis / 1000}, has ${Math.max(0, cpuMillis) / 1000} unreserved`;
  if (needs.memoryBytes > Math.max(0, memoryBytes))
    return `not enough memory: needs ${mebibytes(needs.memoryBytes)}, has ${mebibytes(memoryBytes)} unreserved`;
  return undefined;
}

export class Reservations {
  /** Replicas on each host, by version of a service. A rollout spreads the new version without regard to the old one. */
  readonly #groups = new Map<string, Map<Host, number>>();
  /** The units in each slot of a service, placed or not. */
  readonly #slots = new Map<string, Map<number, number>>();

  /** The placed units, by `slotKey`. */
  readonly #placed = new Map<string, number>();
  /** By service. */
  readonly #held = new Map<string, readonly HeldReservation[]>();

  /** Returns the reservations that the service held before. */
  hold(service: string, held: readonly HeldReservation[]): readonly HeldReservation[] {
    const before = this.#held.get(service) ?? [];
    if (held.length > 0) this.#held.set(service, held);
    else this.#held.delete(service);
    return before;
  }

  /** Why one more replica does not fit on a host. With `mayDisplace`, it may preempt replicas with a low priority. */
  obstacle(needs: ReplicaNeeds, host: Host, mayDisplace = true): string | undefined {
    const { offer, reserved } = host;
    const lacking = offerObstacle(needs, offer);
    if (lacking !== undefined) return lacking;
    if (needs.perHost && (reserved.exclusive.get(groupOf(needs)) ?? 0) >= needs.perHost)
      return `has reached max_replicas_per_node, ${needs.perHost}`;
    const taken = needs.exclusive.find((resource) => reserved.exclusive.has(resource));
    if (taken !== undefined) return `${taken} is in use by another replica`;
    const displaces = mayDisplace && !needs.lowPriority;
    const held = this.#heldAgainst(needs, host).filter(({ lowPriority }) => !(displaces && lowPriority));
    const free = (field: keyof Amounts): number =>
      held.reduce((left, each) => left - each[field], offer![field] - reserved[field]) +
      (displaces ? reserved.low[field] : 0);
    return shortage(needs, free("cpuMillis"), free("memoryBytes"));
  }

  /** Why a replica with a low priority has to leave the host that it is on. */
  displacement(needs: ReplicaNeeds, { offer, reserved }: Host): string | undefined {
    if (!needs.lowPriority || !offer) return undefined;
    const isShort = (field: keyof Amounts): boolean => needs[field] > 0 && reserved[field] > offer[field];
    const resource = isShort("memoryBytes") ? "memory" : isShort("cpuMillis") ? "CPU" : undefined;
    return resource && `it has a low priority, and other replicas need its ${resource}`;
  }

  /** A unit without a slot, as in a trial, stands for any replica of its service. */
  #heldAgainst(needs: ReplicaNeeds, host: Host): HeldReservation[] {
    const counts = (service: string, { slot, version = 0 }: HeldReservation): boolean =>
      slot === null
        ? service !== needs.service && !this.hostsOf({ ...needs, service, version }).has(host)
        : !(service === needs.service && (needs.slot ?? slot) === slot) &&
          !this.#placed.has(slotKey(service, slot));
    return [...this.#held].flatMap(([service, held]) =>
      held.filter((each) => each.machine === host.id && counts(service, each)),
    );
  }

  countSlot(needs: ReplicaNeeds | null | undefined, by: 1 | -1): void {
    if (!needs?.slot) return;
    const slots = this.#slots.get(needs.service) ?? new Map<number, number>();
    count(slots, needs.slot, by);
    if (slots.size > 0) this.#slots.set(needs.service, slots);
    else this.#slots.delete(needs.service);
  }

  /** The number of replicas of the service, without spares and replacements. */
  slotsOf(needs: ReplicaNeeds): number {
    return this.#slots.get(needs.service)?.size ?? 0;
  }

  /** The number of replicas of this version on each host. */
  hostsOf(needs: ReplicaNeeds): ReadonlyMap<Host, number> {
    return this.#groups.get(groupOf(needs)) ?? new Map();
  }

  change(needs: ReplicaNeeds, host: Host, by: 1 | -1): void {
    host.reserved.cpuMillis += by * needs.cpuMillis;
    host.reserved.memoryBytes += by * needs.memoryBytes;
    if (needs.lowPriority) {
      host.reserved.low.cpuMillis += by * needs.cpuMillis;
      host.reserved.low.memoryBytes += by * needs.memoryBytes;
    }
    if (needs.slot) count(this.#placed, slotKey(needs.service, needs.slot), by);
    for (const resource of needs.exclusive) count(host.reserved.exclusive, resource, by);
    if (needs.perHost) count(host.reserved.exclusive, groupOf(needs), by);
    const group = this.#groups.get(groupOf(needs)) ?? new Map<Host, number>();
    count(group, host, by);
    if (group.size > 0) this.#groups.set(groupOf(needs), group);
    else this.#groups.delete(groupOf(needs));
  }

  /** The host in the zone with the fewest replicas of this version, then with the fewest itself. Ties go to the earlier one. */
  best<Candidate extends Host>(
    needs: ReplicaNeeds,
    hosts: Iterable<Candidate>,
    isEligible: (host: Candidate) => boolean,
  ): Candidate | undefined {
    const crowding = this.#crowding(needs);
    let best: Candidate | undefined;
    let least = Number.POSITIVE_INFINITY;
    for (const host of hosts) {
      const score = crowding(host);
      if (score >= least || !isEligible(host)) continue;
      if (score === 0) return host;
      [best, least] = [host, score];
    }
    return best;
  }

  #crowding(needs: ReplicaNeeds): (host: Host) => number {
    const { spread, avoid, prefer, spareFor } = needs;
    const group = this.#groups.get(groupOf(needs));
    const zones = new Map<string | undefined, number>();
    // A spare must not shun the zone of the replica that it replaces.
    for (const [host, n] of (spread !== null && group) || [])
      if (!spareFor || host.condition === "live") count(zones, host.metadata?.[spread!], n);
    return (host) => {
      const inZone = spread === null ? 0 : (zones.get(host.metadata?.[spread]) ?? 0);
      const recency = avoid.includes(host.id) ? avoid.length - avoid.indexOf(host.id) : 0;
      const isAway = prefer !== undefined && host.id !== prefer;
      return recency * 2 ** 40 + Number(isAway) * 2 ** 39 + inZone * 2 ** 20 + (group?.get(host) ?? 0);
    };
  }
}

function slotKey(service: string, slot: number): string {
  return `${service}/${slot}`;
}

export function groupOf({ service, version }: ReplicaNeeds): string {
  return `${service}/${version}`;
}

/** Adds to a counter, and drops it at zero. */
export function count<Key>(counts: Map<Key, number>, key: Key, by: number): void {
  const now = (counts.get(key) ?? 0) + by;
  if (now === 0) counts.delete(key);
  else counts.set(key, now);
}
