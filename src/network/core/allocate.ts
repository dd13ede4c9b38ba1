/**
 * Choosing free subnets (flannel.md 3.2c): skip what overlaps any lease whatever its length, stop at the first hundred free
 * ones and take one of them by chance, so that hosts that start together rarely race for the same.
 *
 * A range is a row of equal slots, numbered from its first subnet; so both families are one calculation. In a dual-stack
 * network a host takes the same slot of both where it can: then two hosts can only want one IPv6 subnet if they want one
 * IPv4 subnet, and that the store decides, since the names of their keys begin alike.
 */

import type { NetworkConfig } from "./config.ts";
import { addressCount, Ipv4, overlaps, type Prefix } from "./ipv4.ts";
import { addressCount6, Ipv6, overlaps6, type Prefix6 } from "./ipv6.ts";
import type { Subnets } from "./lease.ts";
import type { SubnetRange } from "./subnet-range.ts";

/** How many free subnets are looked for before one is drawn, at first (flannel.md 3.2c). */
const candidatesMin = 100;

/** The first and the last slot of a range that a lease covers; may lie outside of the range. */
interface Taken {
  readonly first: number;
  readonly last: number;
}

/** How one host chooses. */
export interface Choice {
  /** Uniform below 2^32. */
  readonly random: number;
  /** Preferred while they are free and allowed. */
  readonly wish?: Subnets | null;
  /** How often it lost its choice to others. Each time it draws from twice as many: a thousand hosts may start at once. */
  readonly races?: number;
}

/** Free subnets, or null when all of a family are taken. */
export function allocate(
  config: NetworkConfig,
  leases: readonly Subnets[],
  { random, wish = null, races = 0 }: Choice,
): Subnets | null {
  const most = candidatesMin * 2 ** races;
  const draw = (from: readonly number[]): number => from[random % from.length]!;
  const leased4 = leases.map(({ subnet }) => subnet);
  const wished =
    wish && isAllowed(config, wish.subnet) && !leased4.some((each) => overlaps(each, wish.subnet))
      ? wish.subnet
      : null;
  const [taken4, count4] = [takenOf(config, leased4), slotCount(config)];
  const slots = wished ? [slotOf(config, wished.address)] : freeSlots(taken4, count4, most);
  if (slots.length === 0) return null;
  const { ipv6 } = config;
  if (!ipv6) return { subnet: subnetAt(config, draw(slots)), subnet6: null };
  const leased6 = leases.flatMap(({ subnet6 }) => subnet6 ?? []);
  const wish6 = wish?.subnet6;
  if (wish6 && isAllowed(ipv6, wish6) && !leased6.some((each) => overlaps6(each, wish6)))
    return { subnet: subnetAt(config, draw(slots)), subnet6: wish6 };
  const [taken6, count6] = [takenOf(ipv6, leased6), slotCount(ipv6)];
  const common = wished
    ? slots.filter((slot) => slot < count6 && !taken6.some((one) => covers(one, slot)))
    : freeSlots([...taken4, ...taken6], Math.min(count4, count6), most);
  if (common.length > 0) {
    const slot = draw(common);
    return { subnet: subnetAt(config, slot), subnet6: subnetAt6(ipv6, slot) };
  }
  const slots6 = freeSlots(taken6, count6, most);
  if (slots6.length === 0) return null;
  return { subnet: subnetAt(config, draw(slots)), subnet6: subnetAt6(ipv6, draw(slots6)) };
}

/** The first free slots below `count`, in order, `most` at most. One pass over the sorted leases, however large the range is. */
function freeSlots(taken: readonly Taken[], count: number, most: number): number[] {
  const free: number[] = [];
  let next = 0;
  const walkTo = (end: number): void => {
    for (; next < end && free.length < most; next++) free.push(next);
  };
  for (const { first, last } of taken.toSorted((left, right) => left.first - right.first)) {
    walkTo(Math.min(first, count));
    next = Math.max(next, last + 1);
  }
  walkTo(count);
  return free;
}

function covers({ first, last }: Taken, slot: number): boolean {
  return first <= slot && slot <= last;
}

/** How many addresses a subnet has. Those of IPv4 are numbers, and those of IPv6 bigints. */
function sizeOf({ subnetMin }: SubnetRange, length: number): bigint {
  return typeof subnetMin === "number" ? BigInt(addressCount(length)) : addressCount6(length);
}

/** Slots as numbers are exact up to 2^53, far beyond where the first hundred free ones are. */
function slotCount(range: SubnetRange): number {
  return slotOf(range, range.subnetMax) + 1;
}

/** Bigints divide towards zero; what is below the range has to stay below it. */
function slotOf(range: SubnetRange, address: number | bigint): number {
  const offset = BigInt(address) - BigInt(range.subnetMin);
  return offset < 0n ? -1 : Number(offset / sizeOf(range, range.subnetLength));
}

function subnetAt({ subnetMin, subnetLength }: NetworkConfig, slot: number): Prefix {
  return { address: Ipv4(subnetMin + slot * addressCount(subnetLength)), length: subnetLength };
}

function subnetAt6({ subnetMin, subnetLength }: SubnetRange<Ipv6>, slot: number): Prefix6 {
  return { address: Ipv6(subnetMin + BigInt(slot) * addressCount6(subnetLength)), length: subnetLength };
}

function takenOf(range: SubnetRange, subnets: readonly (Prefix | Prefix6)[]): Taken[] {
  return subnets.map(({ address, length }) => {
    const size = sizeOf(range, length);
    const first = BigInt(address) - (BigInt(address) % size);
    return { first: slotOf(range, first), last: slotOf(range, first + size - 1n) };
  });
}

/** Whether these subnets may be leased under this configuration: of the families that it has, and each allowed. */
export function isCompatible(config: NetworkConfig, { subnet, subnet6 }: Subnets): boolean {
  const { ipv6 } = config;
  if ((ipv6 === null) !== (subnet6 === null)) return false;
  return isAllowed(config, subnet) && (!ipv6 || !subnet6 || isAllowed(ipv6, subnet6));
}

/** Right length, aligned, within the range. */
export function isAllowed(range: SubnetRange, { address, length }: Prefix | Prefix6): boolean {
  return (
    length === range.subnetLength &&
    BigInt(address) % sizeOf(range, length) === 0n &&
    address >= range.subnetMin &&
    address <= range.subnetMax
  );
}
